"""Differential test of the pass-through allow-list: whatever a query node passes through must equal its planned result.

python -m tests.generators.one_answer --seed 1 --statements 200000 --definitions 2000

Each seed takes a collation, a sql_mode and a table, and makes a statement for each of the list's entries.  These run for several
rounds, each with new constants and new rows, so that later rounds use cached verdicts, plans and prepared statements.  Only the
executions that have passed through are counted.  A generated column is compared with the same column of a temporary
table, which the query node computes.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from random import Random
from typing import Any

import mysql.connector
import pymysql
from pymysql.constants import FIELD_TYPE

from fauna.sql.pass_through import allow_list
from fauna.sql.pass_through.operands import CHARSETS
from fauna.sql.runtime.collation import is_supported
from tests.generators import one_answer_grammar as grammar
from tests.generators.one_answer_grammar import Grammar, Statement
from tests.harness import Server
from tests.router.cluster import sharded_cluster

DATABASE = "one_answer"
_MODES = ("DEFAULT", "DEFAULT", "''", "'TRADITIONAL,ONLY_FULL_GROUP_BY'")
_USUAL_COLLATIONS = ("utf8mb4_general_ci", "utf8mb4_unicode_ci", "utf8mb4_bin", "latin1_swedish_ci", "utf8mb3_general_ci")
_OF_STATEMENTS = allow_list.EVERYWHERE | allow_list.IN_STATEMENTS | allow_list.IN_QUERIES
_OF_DEFINITIONS = allow_list.EVERYWHERE | allow_list.IN_DEFINITIONS
_AROUND_WRITES = 3  # BEGIN, the SELECT and ROLLBACK pass through too
_ROUNDS_PER_WRITE = 3  # a write costs several times as much as a query
_OUT_OF_RANGE = "error 1690"
_LETTERS = {
    FIELD_TYPE.LONG: "i", FIELD_TYPE.LONGLONG: "i", FIELD_TYPE.NEWDECIMAL: "m", FIELD_TYPE.DOUBLE: "f", FIELD_TYPE.DATE: "D",
    FIELD_TYPE.DATETIME: "T", FIELD_TYPE.VAR_STRING: "s",
}  # fmt: skip
_GENERATED_TYPES = ("VARCHAR(200)", "BIGINT", "DECIMAL(40,4)", "DOUBLE", "DATETIME(3)", "JSON", "VARBINARY(200)", "POINT")
_NAMES = ", ".join(["id", *[each[0] for each in grammar.COLUMNS]])


class Session:
    """A text and a binary connection to a query node, with the same settings."""

    def __init__(self, node: Server, *, is_planned: bool) -> None:
        address = {"host": node.host, "port": node.port, "user": node.user, "password": node.password}
        self._text = pymysql.connect(**address, autocommit=True, ssl_disabled=True, conv={}, read_timeout=120)
        self._binary = mysql.connector.connect(
            **address, autocommit=True, ssl_disabled=True, use_pure=True, collation="utf8mb4_general_ci"
        )
        self._passed = [0, 0]
        self._prepared: dict[str, tuple[Any, str]] = {}  # by template, a cursor and the very text that it has prepared
        self.last_type = 0
        self.set(f"SET plan_all_statements = {is_planned}")

    def close(self) -> None:
        self._text.close()
        self._binary.close()

    def forget_prepared(self) -> None:
        while self._prepared:
            self._prepared.popitem()[1][0].close()

    def set(self, sql: str) -> None:
        self.rows(sql)
        self.rows(sql, is_binary=True)

    def rows(self, sql: str, *, is_binary: bool = False) -> list:
        with (self._binary if is_binary else self._text).cursor() as cursor:
            cursor.execute(sql)
            return list(cursor.fetchall()) if cursor.description else []

    def passed(self, *, is_binary: bool) -> int:
        """Return the number of statements that have passed through since the last call."""
        [[_, count]] = self.rows("SHOW STATUS LIKE 'Fauna_passed_through_statements'", is_binary=is_binary)
        before, self._passed[is_binary] = self._passed[is_binary], int(count)
        return int(count) - before

    def answer(self, statement: Statement, *, is_binary: bool) -> str:
        """Run a statement.  A write's answer includes the assigned column of all rows, and it is rolled back."""
        if is_binary:
            text, parameters = statement.prepared
            cursor, text = self._prepared.setdefault(statement.template, (self._binary.cursor(prepared=True), text))
        else:
            cursor, text, parameters = self._text.cursor(), statement.text, None
        if statement.is_write:
            self.rows("BEGIN", is_binary=is_binary)
        try:
            cursor.execute(text, parameters)
            answer = f"{cursor.rowcount} affected" if statement.is_write else self._result(cursor)
        except (pymysql.MySQLError, mysql.connector.Error) as problem:
            answer = f"error {problem.args[0]}"
        except ValueError:  # the driver's conversion of a zero date
            answer = "not readable"
        if is_binary and answer.startswith(("error", "not readable")):  # the cursor is left in the middle of a result
            self._prepared.pop(statement.template)[0].close()
        if statement.is_write:
            with self._binary.cursor(raw=True) if is_binary else self._text.cursor() as cursor:
                cursor.execute(f"SELECT id, {statement.column} FROM t ORDER BY id")
                answer += "".join([f"\n{row}" for row in cursor.fetchall()])
            self.rows("ROLLBACK", is_binary=is_binary)
        return answer

    def _result(self, cursor) -> str:
        self.last_type = cursor.description[-1][1]
        # mysql.connector's fetchall waits forever if an error follows a row.
        rows = [repr(tuple(map(_value, row))) for row in iter(cursor.fetchone, None)]
        return "\n".join(sorted(rows))


def _value(cell: object) -> object:
    """Drop the sign of a DOUBLE's zero, which the binary protocol shows and no comparison does."""
    return cell + 0.0 if isinstance(cell, float) else cell


def _difference(sql: object, passed: str, planned: str) -> str | None:
    """An overflow on one side is no difference, because SQL leaves open which operands and rows are evaluated."""
    if passed == planned or passed.startswith(_OUT_OF_RANGE) or planned.startswith(_OUT_OF_RANGE):
        return None
    only = [
        [row for row in one.split("\n") if row not in other.split("\n")][:2]
        for one, other in ((passed, planned), (planned, passed))
    ]
    return f"{sql}\n  MariaDB: {only[0]}\n  planned: {only[1]}"


class Comparison:
    """The comparison of both routes on a query node.

    covered  by entry, how many of its statements have passed through
    count    how many executions have
    """

    def __init__(self, node: Server, shards: int = 1, rounds: int = 10) -> None:
        self.covered: Counter[str] = Counter()
        self.count = 0
        self._shards = shards
        self._rounds = rounds
        self._routed, self._planned = Session(node, is_planned=False), Session(node, is_planned=True)
        self._writer = Session(node, is_planned=False)  # in the default sql_mode, which stores zero dates
        shown = self._planned.rows("SHOW COLLATION")
        self._collations = sorted([name for name, charset, *_ in shown if charset in CHARSETS and is_supported(name)])

    def close(self) -> None:
        self._planned.rows(f"DROP DATABASE IF EXISTS {DATABASE}")
        for session in (self._routed, self._planned, self._writer):
            session.close()

    def _begin(self, dice: Random, modes: tuple[str, ...]) -> tuple[str, str]:
        collation, mode = dice.choice(dice.choice([_USUAL_COLLATIONS, self._collations])), dice.choice(modes)
        self._planned.rows(f"CREATE OR REPLACE DATABASE {DATABASE}")
        for session in (self._routed, self._planned):
            session.forget_prepared()
            session.set(f"USE {DATABASE}")
        self._writer.rows(f"USE {DATABASE}")
        self._writer.rows(grammar.create_table(dice, collation) + " SINGLE" * (self._shards > 1))
        for session in (self._routed, self._planned):
            session.set(f"SET sql_mode = {mode}")
        self._fill(dice, collation)
        return collation, mode

    def _fill(self, dice: Random, collation: str) -> None:
        self._writer.rows("DELETE FROM t")
        self._writer.rows(grammar.insert_rows(dice, collation))

    def _passed(self) -> int:
        return self._routed.passed(is_binary=False) + self._routed.passed(is_binary=True)

    def statements(self, seed: int, entries: list[str] | None = None) -> Iterator[str]:
        """Try each entry, or only those named, and yield the first difference of each."""
        dice = Random(seed)
        setting, made = self._begin(dice, _MODES), Grammar(dice)
        makers = [(name, make) for name, make in makers_of(made).items() if entries is None or name in entries]
        dice.shuffle(makers)

        def compared(statement: Statement, routed: str, *, is_binary: bool) -> str | None:
            sql = f"seed {seed} {setting}: {statement.prepared if is_binary else statement.text}"
            return _difference(sql, routed, self._planned.answer(statement, is_binary=is_binary))

        passing = []
        self._passed()
        for name, make in makers:
            statement, is_binary = make(), dice.random() < 0.25
            if statement.is_write and self._shards > 1:
                continue
            # With several shards, only a query whose plan is cached passes through.
            answers = [self._routed.answer(statement, is_binary=is_binary) for _ in range(1 if self._shards == 1 else 3)]
            if self._routed.passed(is_binary=is_binary) <= _AROUND_WRITES * statement.is_write:
                continue
            self.count += 1
            if found := next(filter(None, [compared(statement, each, is_binary=is_binary) for each in set(answers)]), None):
                yield found
                continue
            self.covered[name] += 1
            passing.append((statement, is_binary))
            shown = re.fullmatch(r"SELECT id, (.*) FROM t", statement.text)
            if shown and not is_binary and not answers[-1].startswith("error") and self._routed.last_type in _LETTERS:
                made.learn(_LETTERS[self._routed.last_type], shown[1])
        for number in range(1, self._rounds):
            self._fill(dice, setting[0])
            due = [each for each in passing if number % _ROUNDS_PER_WRITE == 0 or not each[0].is_write]
            around = _AROUND_WRITES * sum(statement.is_write for statement, _ in due)
            for earlier, is_binary in due:
                statement = earlier.redrawn(dice)
                if found := compared(statement, self._routed.answer(statement, is_binary=is_binary), is_binary=is_binary):
                    passing.remove((earlier, is_binary))
                    yield found
            self.count += self._passed() - around

    def definitions(self, seed: int, entries: list[str] | None = None) -> Iterator[str]:
        """Do the same for generated columns, of each type that the cluster accepts for the expression."""
        dice = Random(seed)
        (collation, _), made = self._begin(dice, ("''",)), Grammar(dice)
        columns = grammar.definition(collation)
        for name, make in definition_makers_of(made).items():
            if entries is not None and name not in entries:
                continue
            expression, kept = make().text, dice.choice(["STORED", "VIRTUAL"])
            for column in [
                f", x {kind} AS ({expression}) {kept}" for kind in dice.sample(_GENERATED_TYPES, len(_GENERATED_TYPES))
            ]:
                on_server = self._generated(f"TABLE g {columns.replace('{}', column)}")
                if on_server is not None:
                    on_node = self._generated(f"TEMPORARY TABLE g {columns.replace('{}', column)}") or "refused"
                    self.count += 1
                    if found := _difference(f"seed {seed} {collation}{column}", on_server, on_node):
                        yield found
                    else:
                        self.covered[name] += 1
                    break

    def _generated(self, table: str) -> str | None:
        session = self._routed
        try:
            session.rows(f"CREATE {table}")
        except pymysql.MySQLError:
            return None
        try:
            session.rows(f"INSERT INTO g ({_NAMES}) SELECT * FROM t")
            return "\n".join(map(repr, session.rows("SELECT id, x FROM g ORDER BY id")))
        except pymysql.MySQLError as problem:
            return f"error {problem.args[0]}"
        finally:
            session.rows("DROP TABLE g")


def makers_of(made: Grammar) -> dict[str, Callable[[], Statement]]:
    """Return a maker of statements for each entry of the allow-list, by a name for the entry."""
    makers = {name: partial(made.of_entry, name, entry) for name, entry in _OF_STATEMENTS.items() if name not in grammar.VARYING}
    makers |= {f"compare {values} {turn}": partial(made.search, values) for values in allow_list.COMPARED for turn in range(4)}
    makers |= {f"key {letter}": partial(made.shape, letter) for letter in sorted(allow_list.KEYS | {"c"})}
    for is_constant, stores in ((True, allow_list.CONSTANT_STORES), (False, allow_list.STORES)):
        for source, targets in stores.items():
            if not is_constant or source in grammar.CONSTANTS:
                name = f"store {'constant ' * is_constant}{source} in "
                makers |= {name + each: partial(made.store, source, each, is_constant=is_constant) for each in targets}
    return makers


def definition_makers_of(made: Grammar) -> dict[str, Callable[[], Statement]]:
    makers = {f"generated {name}": partial(made.generated, name, entry) for name, entry in _OF_DEFINITIONS.items()}
    compared = allow_list.COMPARED_IN_DEFINITIONS
    return makers | {f"generated compare {each}": partial(made.generated, "compare", None, each) for each in compared}


def differences(comparison: Comparison, first_seed: int, statements: int, definitions: int) -> Iterator[str]:
    """Yield the differences among so many statements that pass through, and so many generated columns."""
    seed = first_seed
    for run, count in ((comparison.statements, statements), (comparison.definitions, definitions)):
        end = comparison.count + count
        while comparison.count < end:
            yield from run(seed)
            print(f"seed {seed}: {comparison.count} executions of {comparison.covered.total()} statements", file=sys.stderr)
            seed += 1


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare statements that pass through with planned ones.")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--statements", type=int, default=5000)
    parser.add_argument("--definitions", type=int, default=0)
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=30)
    options, count = parser.parse_args(), 0
    with (
        sharded_cluster(options.shards) as cluster,
        closing(Comparison(cluster.node, options.shards, options.rounds)) as comparison,
    ):
        for difference in differences(comparison, options.seed, options.statements, options.definitions):
            print(difference, flush=True)
            count += 1
        made = Grammar(Random())
        names = [*(makers_of(made) if options.statements else ()), *(definition_makers_of(made) if options.definitions else ())]
        print(f"{comparison.count} compared, {count} different; not covered: {sorted(set(names) - set(comparison.covered))}")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
