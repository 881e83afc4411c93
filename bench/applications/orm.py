"""A blog's statements in the styles of Django, Laravel and Rails, with different values each time."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import datetime, timedelta
from functools import partial
from random import Random
from typing import Any, Final

from bench.applications.measuring import Cost, Pair, compare, compare_statements, load, mean, query, statements, worst
from tests.harness import Server

USERS: Final = range(1, 2_001)
POSTS: Final = range(1, 10_001)
COMMENTS: Final = range(1, 30_001)
TAGS: Final = range(1, 101)
STATEMENTS: Final = 60  # of each kind in a round
_FIRST_TIME: Final = (
    "SELECT `posts`.`id`, `posts`.`title`, `users`.`name` AS `name{number}` FROM `posts` "
    "INNER JOIN `users` ON (`posts`.`user_id` = `users`.`id`) WHERE `posts`.`id` = {post} LIMIT 21"
)
_TRIGGER: Final = (
    "CREATE TABLE changes (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, post_id BIGINT UNSIGNED, views INT)",
    "CREATE TRIGGER noted AFTER UPDATE ON posts FOR EACH ROW INSERT INTO changes (post_id, views) VALUES (NEW.id, NEW.views)",
)


def _time(hours: int) -> datetime:
    return datetime(2024, 1, 1) + timedelta(hours=hours)


def _tables() -> Iterator[tuple[str, list[tuple[Any, ...]]]]:
    dice = Random(1)
    settings = [json.dumps({"language": "en", "theme": f"theme{tag}", "topics": [1, tag]}) for tag in TAGS]
    yield "users", [(n, f"user{n}@example.org", f"Name {n}", n % 9 > 0, 100, dice.choice(settings), _time(n)) for n in USERS]
    posts = [(n, dice.choice(USERS), f"post-{n}", f"Title {n}", dice.randbytes(200).hex()) for n in POSTS]
    yield (
        "posts",
        [(*post, "published" if post[0] % 10 else "draft", dice.randrange(999), _time(post[0]), None) for post in posts],
    )
    yield "comments", [(n, dice.choice(POSTS), dice.choice(USERS), dice.randbytes(50).hex(), _time(n)) for n in COMMENTS]
    yield "tags", [(n, f"tag{n}") for n in TAGS]
    yield "post_tags", [(n, tag) for n in POSTS for tag in dice.sample(TAGS, 2)]
    yield "sessions", [(f"key{n}", dice.randbytes(100).hex(), _time(n + 1_000)) for n in USERS]


def _text(template: str, number: int) -> str:
    dice, time = Random(number), _time(number)
    values = {"user": dice.choice(USERS), "post": dice.choice(POSTS), "tag": dice.choice(TAGS), "number": number, "time": time}
    if "{posts}" in template:
        values["posts"] = ", ".join(map(str, dice.sample(POSTS, 20)))
    if "{comments}" in template:
        values["comments"] = ", ".join(f"({dice.choice(POSTS)}, {dice.choice(USERS)}, 'Text {n}', '{time}')" for n in range(50))
    return template.format_map(values)


def _unseen(template: str, number: int) -> str:
    """Return a statement with white space of its own, for which no plan is cached."""
    word, rest = _text(template, number).split(" ", 1)
    return word + f"{number:010b}".replace("0", " ").replace("1", "\t") + rest


def _connect(texts: list[str], server: Server, turn: int) -> None:
    for number in range(STATEMENTS):
        with server.connect(database="orm") as connection:  # PyMySQL sends SET NAMES
            for text in ("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", *texts):
                query(connection, _text(text, number))


def _cost_of(servers: Pair, rounds: int, name: str, template: str) -> Cost:
    return compare_statements(servers, "orm", name, partial(_text, template), STATEMENTS, rounds)


def _costs_of(servers: Pair, rounds: int, file: str) -> list[Cost]:
    return [_cost_of(servers, rounds, *each) for each in statements(file).items()]


def measure(servers: Pair, rounds: int) -> list[Cost]:
    load(servers, "orm", _tables())
    reads, writes = _costs_of(servers, rounds, "orm_reads.sql"), _costs_of(servers, rounds, "orm_writes.sql")
    return [
        mean("ORM, mean", reads + writes),
        mean("ORM, mean of reads", reads),
        mean("ORM, mean of writes", writes),
        worst("ORM, worst", reads + writes),
    ]


def measure_writes(servers: Pair, rounds: int) -> Cost:
    load(servers, "orm", _tables())
    return mean("ORM, mean of writes", _costs_of(servers, rounds, "orm_writes.sql"))


def measure_overheads(servers: Pair, rounds: int) -> list[Cost]:
    load(servers, "orm", _tables())
    reads = statements("orm_reads.sql")
    single = {name: text for name, text in (reads | statements("orm_writes.sql")).items() if ";" not in text}
    unseen = [
        compare_statements(servers, "orm", f"first run: {name}", partial(_unseen, text), STATEMENTS // 3, rounds)
        for name, text in single.items()
    ]
    for server in servers:
        for sql in _TRIGGER:
            server.query(sql, database="orm")
    five = list(reads.values())[:5]
    return [
        _cost_of(servers, rounds, "first run of a statement", _FIRST_TIME),
        mean("first run, mean of the ORM's statements", unseen),
        compare(servers, "new connection with its SET statements", partial(_connect, []), STATEMENTS, rounds),
        compare(servers, "new connection with five queries", partial(_connect, five), STATEMENTS, rounds),
        _cost_of(servers, rounds, "UPDATE with a trigger", "UPDATE `posts` SET `views` = `views` + 1 WHERE `id` = {post}"),
    ]
