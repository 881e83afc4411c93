"""The compatibility table of the documentation, from the golden scripts and the known differences.

python -m tests.golden.compatibility > docs/reference/compatibility.md
"""

from __future__ import annotations

from collections import defaultdict

from tests.golden import run, script

HEAD = """# What agrees with MariaDB, and what does not

Written by `python -m tests.golden.compatibility` from the golden scripts in `tests/golden/sql`; a test checks that it is
current. Each statement there was answered by MariaDB 10.11, and FaunaDB must give the same rows, column types, warnings and
errors, except where a difference is noted below.

Which privileges a statement takes is compared on both servers by `tests/oracle/test_privileges.py`; [what differs](../guide/accounts.md#where-it-differs).
"""

PROGRAMS = """
## Programs

Run as they are, on both servers, with the same outcome:

| program | what was done with it | test |
|---|---|---|
| Adminer 4.8 | accounts made, changed, renamed and dropped; tables, rows, search, dump and import | `tests/apps/test_adminer.py` |
| phpMyAdmin 5.2 | accounts with privileges on the server, a database, a table and a column; passwords; copied and dropped; its other pages; rows, a dump loaded again | `tests/apps/test_phpmyadmin.py` |
| WordPress 6.1 | installed and used with `GRANT ALL PRIVILEGES ON blog.*`: posts, pictures, comments, search, settings, every page | `tests/apps/test_wordpress.py` |
| Django 5.2 | migrations, the ORM, its commands, test databases with the usual grants | `tests/drivers/test_django.py` |
"""


def markdown() -> str:
    differences = run.all_known_differences()
    lines = [HEAD, "| area | scripts | statements | noted differences |", "|---|---:|---:|---:|"]
    areas: dict[str, list[int]] = defaultdict(lambda: [0, 0, 0])
    for name in script.names():
        area = areas[name.split("/")[0]]
        area[0] += 1
        area[1] += len(script.load(name).statements)
    for difference in differences:
        areas[difference["script"].split("/")[0]][2] += 1
    lines += [f"| {name.replace('_', ' ')} | {a[0]} | {a[1]} | {a[2]} |" for name, a in sorted(areas.items())]
    lines += [PROGRAMS.rstrip(), "", "## The differences", "", "| statement | here | why |", "|---|---|---|"]
    lines += [f"| {_code(d['statement'])} | {_code(d['faunadb'].split(chr(10))[0])} | {d['reason']} |" for d in differences]
    return "\n".join(lines) + "\n"


def _code(text: str) -> str:
    """As code in a cell of a table."""
    short = " ".join(text.split())
    short = short if len(short) <= 90 else short[:87] + "..."
    return "`` " + short.replace("|", "\\|") + " ``"


if __name__ == "__main__":
    print(markdown(), end="")
