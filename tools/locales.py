"""Record the names of months and days and the number format of every locale from a running private MariaDB server.

    python tools/locales.py --port 3306

Writes src/fauna/sql/functions/locales.json, read by fauna.sql.functions.locales, in the order of the locales' numbers.
The password of root is taken from MYSQL_PWD.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import re
from pathlib import Path
from typing import Any

import pymysql

OUT = Path(__file__).parent.parent / "src/fauna/sql/functions/locales.json"
UNKNOWN_LOCALE = 1649
MONTHS = [f"2024-{month:02d}-01" for month in range(1, 13)]
DAYS = [f"2024-01-{day:02d}" for day in range(1, 8)]  # starting on a Monday


def names(cursor: Any, dates: list[str], specifier: str) -> list[str]:
    cursor.execute("SELECT " + ", ".join(f"DATE_FORMAT('{date}', '%{specifier}')" for date in dates))
    return list(cursor.fetchone())


def recorded(cursor: Any) -> dict[str, Any]:
    """Return the session's locale.  groups: the sizes of the digit groups from the right; the last one repeats."""
    cursor.execute("SELECT @@lc_time_names, FORMAT(111111111111.5, 1, @@lc_time_names)")
    name, number = cursor.fetchone()
    whole, point = number[:-2], number[-2]
    separator = whole.strip("1")[:1]
    groups = [len(group) for group in reversed(re.findall("1+", whole))][:2] if separator else []
    return {
        "name": name, "months": names(cursor, MONTHS, "M"), "short_months": names(cursor, MONTHS, "b"),
        "days": names(cursor, DAYS, "W"), "short_days": names(cursor, DAYS, "a"),
        "point": point, "separator": separator, "groups": groups,
    }  # fmt: skip


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, required=True)
    port = parser.parse_args().port
    cursor = pymysql.connect(host="127.0.0.1", port=port, user="root", password=os.environ.get("MYSQL_PWD", "")).cursor()
    lines = []
    for number in itertools.count():
        try:
            cursor.execute(f"SET lc_time_names = {number}")
        except pymysql.Error as failure:
            if failure.args[0] != UNKNOWN_LOCALE:
                raise
            break
        lines.append(json.dumps(recorded(cursor), ensure_ascii=False, separators=(",", ":")))
    OUT.write_text("[\n" + ",\n".join(lines) + "\n]\n", "utf-8")


if __name__ == "__main__":
    main()
