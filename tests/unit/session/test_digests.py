"""Digest texts, latency histograms and the bound on the number of digests."""

from __future__ import annotations

import random

import pytest

from fauna.metrics.latency import BUCKETS, count_below, percentile_us, start_of
from fauna.native.library import Histogram
from fauna.parser.digest_text import UNREADABLE, digest_text, savepoint_digest_text, without_literals
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.session.status.digests import DIGESTS_MAX, Digests


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("select  a -- why\n from `t 1` where b = -1.5e3 and c = x'41';", "select a from `t 1` where b = -? and c = ?"),
        ("SELECT 1 FROM t WHERE a IN (1, -2, 'x') AND b IN (c, 3)", "SELECT ? FROM t WHERE a IN (...) AND b IN (c, ?)"),
        ("INSERT INTO t (a) VALUES (1),(NULL), (3) ON DUPLICATE KEY UPDATE a = VALUES(a)",
         "INSERT INTO t (a) VALUES (...) ON DUPLICATE KEY UPDATE a = VALUES(a)"),
        ("/*!40101 SET @a = 'secret' */", "SET @a = ?"),
        ("RELEASE SAVEPOINT `s140_x7`", "RELEASE SAVEPOINT ?"),
        ("rollback to savepoint trans2", "rollback to savepoint ?"),
        ("SELECT 'secret", "SELECT"),
        ("/* secret */", "(not valid SQL)"),
    ],
)  # fmt: skip
def test_digest_text(text: str, shown: str) -> None:
    assert digest_text(text, 0) == shown


def test_plain_text_has_the_digest_that_the_lexer_gives_it() -> None:
    dice = random.Random(1)
    pieces = [*"'`\\\"._-*<=(), \n\t0159aexbnN$@", "`a1`", "'s 1'", "''", "12", "1.5", "t1", " ", " ", "0x", "--", "/*", "*/"]
    for _ in range(20_000):
        text, flags = "".join(dice.choices(pieces, k=dice.randrange(1, 7))), dice.choice([0, ANSI_QUOTES, NO_BACKSLASH_ESCAPES])
        assert digest_text(text, flags) == (without_literals(text, flags) or UNREADABLE), text


@pytest.mark.parametrize("words", ["SAVEPOINT", "release savepoint", "ROLLBACK TO", "ROLLBACK WORK TO SAVEPOINT"])
@pytest.mark.parametrize("name", ["s1", "`s140_x7`", "savepoint"])
def test_a_savepoint_name_needs_no_lexer(words: str, name: str) -> None:
    text = f"{words} {name}"
    assert savepoint_digest_text(text) == digest_text(text, 0) == Digests().find(None, text, text, 0, 0.0).text
    assert savepoint_digest_text(f"{words} /**/ {name}") is None


def test_a_long_list_has_one_digest_wherever_it_is_cut() -> None:
    for shift in range(24):
        assert digest_text(" " * shift + "INSERT t VALUES " + "(-12, 'secret', NULL), " * 500, 0) == "INSERT t VALUES (...)"
    for shift in range(12):
        assert digest_text(" " * shift + "DO a IN (" + "'secret', " * 500, 0) == "DO a IN (...)"


def test_buckets_adjoin_and_percentiles_are_close() -> None:
    def bucket_of(duration_us):
        histogram = Histogram()
        histogram.add(duration_us, 1, 0.0)
        return histogram.buckets.index(1)

    assert all(bucket_of(start_of(each)) == each == bucket_of(start_of(each + 1) - 1) for each in range(BUCKETS))
    assert bucket_of(1 << 60) == BUCKETS - 1
    chance, latencies = random.Random(1), Histogram()
    durations = sorted(int(chance.lognormvariate(7, 2)) for _ in range(1000))
    for each in durations:
        latencies.add(each, 1, 0.0)
    for percent in (50, 95, 99):
        assert percentile_us(latencies.buckets, percent) == pytest.approx(durations[10 * percent - 1], rel=0.13)
    assert count_below(latencies.buckets, 1024) == sum(each < 1024 for each in durations)


def test_old_digests_are_dropped_and_totals_stay() -> None:
    digests = Digests()
    for number in range(2 * DIGESTS_MAX):
        for text in ("SELECT hot", f"SELECT column{number}"):
            digests.find("d", "", text, 0, number).latencies.add(5, 1, number)
    rows = list(digests.rows())
    assert len(rows) <= DIGESTS_MAX
    assert rows[0][2:4] == ("SELECT hot", 2 * DIGESTS_MAX)
    assert sum(digests.by_kind["select"].buckets) == 4 * DIGESTS_MAX
