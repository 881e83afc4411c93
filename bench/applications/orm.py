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


def _connect(server: Server, turn: int) -> None:
    for _ in range(STATEMENTS):
        with server.connect(database="orm") as connection:
            query(connection, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")


def measure(servers: Pair, rounds: int) -> list[Cost]:
    def cost_of(name: str, template: str) -> Cost:
        return compare_statements(servers, "orm", name, partial(_text, template), STATEMENTS, rounds)

    load(servers, "orm", _tables())
    reads = [cost_of(*each) for each in statements("orm_reads.sql").items()]
    writes = [cost_of(*each) for each in statements("orm_writes.sql").items()]
    return [
        mean("ORM, mean", reads + writes),
        mean("ORM, mean of reads", reads),
        mean("ORM, mean of writes", writes),
        worst("ORM, worst", reads + writes),
        cost_of("first run of a statement", _FIRST_TIME),
        compare(servers, "new connection with its SET statements", _connect, STATEMENTS, rounds),
    ]
