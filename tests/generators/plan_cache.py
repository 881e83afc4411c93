"""Plan cache generator: a cached plan must answer exactly as a statement that is planned from scratch.

Each golden script runs on two in-process databases.  Before every query or write, one of them caches the plan of a *twin*: the
same text with other literals and comments, planned by the same session or by another one.  The other database runs the statement
behind an empty executable comment, which bypasses normalization and the cache.  Rows, column names, types, warnings and errors
must be equal.

    python -m tests.generators.plan_cache --seed 7 [NAME …]
"""

from __future__ import annotations

import argparse
import contextlib
import random
import re
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from fauna.errors import SqlError
from fauna.parser import lexer, parse
from fauna.parser.normalize import normalize
from fauna.result import Result
from fauna.scheduler.blocking_calls import BlockingCalls
from fauna.session.client_info import ClientInfo
from fauna.session.digest_plans import MustPlanRowsTogether, insert_plans, plan_of
from fauna.session.instance.instance import Instance
from fauna.session.session import CACHED, Session
from fauna.sql.bind.context import ListOutOfPlace
from tests.generators.shrinking import shrink
from tests.golden import script

SHRINK_ATTEMPTS_MAX = 20
UNCACHED = "/*! */ "
CLOCK = "SET timestamp = 1700000000"
_SESSION_STATE = re.compile(r"(USE|SET(?! +(@\w|PASSWORD|GLOBAL|DEFAULT|STATEMENT)))\b", re.I)
# Their results differ between two runs.
_UNREPEATABLE = re.compile(
    r"\b(RAND|UUID|UUID_SHORT|SYS_GUID|RANDOM_BYTES|SYSDATE|ENCRYPT|\w+_LOCK|SLEEP|BENCHMARK|SYSTEM_TIME|information_schema"
    r"|performance_schema|mysql|fauna)\b",
    re.I,
)
_COMMENTS = ("/* {} */", "/*{}'*/", " -- {}\n", "# {} ),(\n", "/* ({}), */")


@dataclass(frozen=True)
class Step:
    """A statement; `twin` is planned before it, in the other session if `elsewhere`."""

    sql: str
    twin: str | None = None
    elsewhere: bool = False

    def __str__(self) -> str:
        planned = f"-- plan first{' in another session' if self.elsewhere else ''}: {self.twin!r}\n" if self.twin else ""
        return f"{planned}{self.sql};"


def _other_literal(source: str, kind: str, rng: random.Random) -> str:
    """Write a literal that is shorter, longer, or equal but spelled differently."""
    if kind == lexer.INTEGER:
        digits = rng.choice([1, 1, max(len(source) - 1, 1), len(source), len(source) + 1, 9])
        return rng.choice([str(rng.randrange(10 ** (digits - 1), 10**digits)), "0", "1", "0" + source])
    if kind == lexer.DECIMAL:
        return re.sub(r"\d", rng.choice("019"), source)
    if kind == lexer.FLOAT:
        return rng.choice(["1e0", "0e0", "9.87654321e30", source.swapcase()])
    if kind == lexer.STRING:
        quote, body = source[0], source[1:-1]
        return quote + rng.choice(["", "1", "é", body + body, body.swapcase(), body + ".123456", "x" * 300]) + quote
    if kind in (lexer.HEX, lexer.BIT):
        digits = rng.choice(["01", "10" * 8, "11" * 40])
        return f"{source[:2]}{digits}'" if source.endswith("'") else source[:2] + digits
    return source


def vary(sql: str, rng: random.Random, flags: int = 0) -> Step:
    """Insert comments and minus signs into a statement, and derive its twin."""
    tokens = lexer.tokenize(sql, flags)
    comments, changed, negated = rng.choice([0, 0, 0.1, 0.5]), rng.choice([0.3, 1, 1]), rng.choice([0, 0, 0, 0.3])
    mine, twin, end, before = [], [], 0, ""
    for token in tokens:
        gap, source = sql[end : token.start], sql[token.start : token.end]
        mine.append(gap)
        twin.append(gap)
        if (gap or not before or "," in (before, token.key)) and rng.random() < comments:
            comment = rng.choice(_COMMENTS)
            mine.append(comment.format(1))
            twin.append(rng.choice([comment, *_COMMENTS]).format(22))
        number = token.kind in (lexer.INTEGER, lexer.DECIMAL, lexer.FLOAT)
        sign = "-" if number and before in (",", "=", "THEN", "ELSE", "SELECT") and rng.random() < negated else ""
        other = token.literal_index is not None and rng.random() < changed
        mine.append(sign + source)
        twin.append(sign + (_other_literal(source, token.kind, rng) if other else source))
        end, before = token.end, token.key or "literal"
    return Step("".join(mine), "".join(twin), rng.random() < 0.5)


def steps_of(name: str, seed: int) -> list[Step]:
    """Turn a golden script into steps; the varied form of a query is followed by the query itself."""
    rng, steps = random.Random(f"{name}:{seed}"), []
    for sql in (statement.sql for statement in script.load(name).statements):
        try:
            cached = "/*" not in sql and type(parse(sql)) in CACHED and not _UNREPEATABLE.search(sql)
        except SqlError:
            cached = False
        if cached:
            steps.append(vary(sql, rng))
        elif not re.search(r"\b(SLEEP|BENCHMARK|KILL|EVENT|GLOBAL|XA|WHILE NOW)\b", sql, re.I):
            steps.append(Step(sql))
    return steps


def answer(session: Session, sql: str) -> object:
    try:
        result = BlockingCalls().result(partial(session.execute, sql, inline=False))
        if not isinstance(result, Result):
            return "LOAD DATA"
        rows = list(result.rows)
        more = result
        while more.then is not None:
            more = more.then(inline=False)
            list(more.rows)
        if more.durable is not None:
            more.durable.wait()
    except SqlError as problem:
        # A syntax error quotes the text; of several values that do not fit their columns, either may be named.
        return problem.errno, problem.message if problem.errno != 1064 and " at row " not in problem.message else ""
    warnings = {row[1] for row in session.execute("SHOW WARNINGS", inline=False).rows} if result.warnings else set()
    columns = [(c.name, c.sql_type, c.form) for c in result.columns or ()]
    return columns, rows, result.affected_rows, result.insert_id, warnings


def _contrast(actual: object, expected: object) -> str:
    """Show the innermost parts that differ."""
    if isinstance(actual, list | tuple) and isinstance(expected, list | tuple) and len(actual) == len(expected):
        return next(_contrast(one, other) for one, other in zip(actual, expected, strict=True) if one != other)
    return f"cached:   {actual!r}\nuncached: {expected!r}"


def _cache_plan(session: Session, twin: str) -> None:
    """Plan the twin without running it; one that cannot be planned leaves the cache empty."""
    normalized = normalize(twin, session.current_scope().flags)
    with contextlib.suppress(SqlError, MustPlanRowsTogether, ListOutOfPlace, UnicodeEncodeError):
        if normalized is not None and (normalized.rows > 1 or normalized.more):
            insert_plans(session, normalized)
        elif normalized is not None:
            plan_of(session, normalized, None)


class Databases:
    """The database under test and the reference."""

    def __init__(self, directory: Path) -> None:
        self.tested, self.reference = Instance.open(directory / "tested"), Instance.open(directory / "reference")
        for node in (self.tested, self.reference):
            node.statistics.close()  # statistics that arrive at different moments would order the rows differently

    def close(self) -> None:
        self.tested.close()
        self.reference.close()

    @contextlib.contextmanager
    def _sessions(self) -> Iterator[list[Session]]:
        nodes = [(self.tested, 1), (self.tested, 2), (self.reference, 1)]
        sessions = [Session(node, ClientInfo(number, "root", "localhost", None)) for node, number in nodes]
        try:
            for session in (sessions[0], sessions[2]):
                answer(session, "DROP DATABASE IF EXISTS golden")
                answer(session, "CREATE DATABASE golden")
            for session in sessions:
                answer(session, "USE golden")
                answer(session, CLOCK)
            yield sessions
        finally:
            for session in sessions:
                session.close()

    def first_difference(self, steps: Sequence[Step]) -> tuple[int, str] | None:
        """Run the steps in a fresh schema; return the position of the first differing answer, and both answers."""
        with self._sessions() as (own, other, reference):
            for position, step in enumerate(steps):
                if step.twin is None:
                    for session in (own, reference, other) if _SESSION_STATE.match(step.sql) else (own, reference):
                        answer(session, step.sql)
                    continue
                self.tested.plans.clear()
                _cache_plan(other if step.elsewhere else own, step.twin)
                actual, expected = answer(own, step.sql), answer(reference, UNCACHED + step.sql)
                if actual != expected:
                    return position, _contrast(actual, expected)
        return None

    def check(self, name: str, seed: int) -> str | None:
        """Return a shrunk script that shows a difference, if this golden script has one."""
        steps = steps_of(name, seed)
        found = self.first_difference(steps)
        if found is None:
            return None
        last = steps[found[0]]

        def fails(fewer: list[Step]) -> bool:
            return self.first_difference([*fewer, last]) == (len(fewer), found[1])

        setup = [] if fails([]) else shrink(steps[: found[0]], fails, attempts_max=SHRINK_ATTEMPTS_MAX)
        return "\n".join([f"-- {name}, seed {seed}", *map(str, [*setup, last]), found[1]])


def script_names() -> list[str]:
    """Scripts with several clients wait for locks, which one thread cannot do."""
    return [name for name in script.names() if len(script.load(name).sessions) == 1]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("name", nargs="*", help="part of the names of scripts; default: all")
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    names = [name for name in script_names() if not args.name or any(part in name for part in args.name)]
    with tempfile.TemporaryDirectory() as directory, contextlib.closing(Databases(Path(directory))) as databases:
        failed = 0
        for name in names:
            report = databases.check(name, args.seed)
            failed += report is not None
            print(report or f"ok {name}", flush=True)
    print(f"{len(names)} scripts, {failed} with a difference")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
