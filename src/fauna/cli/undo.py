"""List the latest commits, or undo one. An undo is shown first, and applied only if it still does what was shown.

  faunadb undo                                  list the latest commits; on a terminal, ask which one to undo
  faunadb undo --table shop.orders --since 2h   only those that changed this table in the last two hours
  faunadb undo 0:4711                           show what undoing this commit changes, and ask before applying it
  faunadb undo 0:4711 --on-conflict skip --yes  keep the values that have changed again since, and do not ask

An undo is a new commit, which can be undone in turn. Without a terminal, nothing is applied unless --yes is given.
The exit status is 1 if the undo was not applied, or with --dry-run could not be.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from dataclasses import asdict
from datetime import datetime
from typing import Final

from fauna.cli.connection_options import without_database
from fauna.cli.sql import add_connection
from fauna.cli.sql import words as words
from fauna.client.moments import typed_time
from fauna.client.row_lines import as_json, changed_columns, definition_lines, pairs, row_line
from fauna.client.tables import width
from fauna.client.undo import Commit, Restored, UndoPreview
from fauna.database import Database
from fauna.printable import printable

_NAMES_MAX: Final = 4


def configure(parser: argparse.ArgumentParser) -> None:
    add_connection(parser)
    add = parser.add_argument
    add("commit", nargs="?", metavar="ID", help="the commit to undo")
    add("--table", metavar="DB.TABLE", help="list only the commits that changed this table")
    add("--by", metavar="USER", help="list only the commits of this user")
    add("--since", type=_time, metavar="TIME", help="list only later commits: a UTC time, or an age such as 15m, 2h or 1d")
    add("--until", type=_time, metavar="TIME", help="list only earlier commits")
    add("--limit", "-n", type=int, default=20, metavar="N", help="number of commits to list, or of rows to show [20]")
    add("--on-conflict", choices=("skip", "overwrite"), help="keep (skip) or replace values that have changed again since")
    answer = parser.add_mutually_exclusive_group().add_argument
    answer("--yes", "-y", action="store_true", help="apply the undo without asking")
    answer("--dry-run", action="store_true", help="only show what the undo would change")
    add("--json", action="store_true", help="print one JSON document, and never ask")


def _time(text: str) -> datetime:
    try:
        return typed_time(text)
    except ValueError as problem:
        raise argparse.ArgumentTypeError(str(problem)) from None


def run(args: argparse.Namespace) -> int:
    if args.commit is None and args.yes:
        return _refuse("--yes needs the id of a commit; faunadb undo lists them", 2)
    if args.commit is not None and any((args.table, args.by, args.since, args.until)):
        return _refuse("--table, --by, --since and --until filter the list; a commit is always undone as a whole", 2)
    asks = sys.stdin.isatty() and sys.stdout.isatty() and not args.json
    link, database = without_database(args)
    with Database(link) as db:
        commit = args.commit
        if commit is None:
            found = db.commits(args.limit, database=database, table=args.table, user=args.by, since=args.since, until=args.until)
            print(as_json([asdict(each) for each in found], 1) if args.json else "\n".join(_listing(found)))
            commit = _answer("Id of the commit to undo (Enter for none): ") if asks and found else ""
        return _undo(db, commit, args, asks) if commit or args.commit is not None else 0


def _undo(db: Database, commit: str, args: argparse.Namespace, asks: bool) -> int:
    preview = db.preview_undo(commit, on_conflict=args.on_conflict, limit=args.limit)
    if not args.json:
        print("\n".join(_described(preview)), flush=True)
    obstacle = ""
    if preview.digest is None:
        obstacle = "values have changed again since; add --on-conflict skip to keep them, or --on-conflict overwrite"
    elif not (args.dry_run or args.yes):
        if not asks:
            obstacle = "nothing was changed; add --yes to apply the undo"
        elif _answer("Apply this undo? [y/N] ").lower() not in ("y", "yes"):
            obstacle = "nothing was changed"
    applies = not (obstacle or args.dry_run)
    made = db.undo(commit, on_conflict=args.on_conflict, expect=preview.digest) if applies else None
    if args.json:
        print(as_json({**asdict(preview), "applied": applies, "new_commit": made}, 1))
    elif applies:
        print(printable(f"Undone by commit {made}, which can be undone in turn." if made else "There was nothing to change."))
    return _refuse(obstacle, 1) if obstacle else 0


def _refuse(reason: str, status: int) -> int:
    print(f"faunadb undo: {reason}", file=sys.stderr)
    return status


def _answer(question: str) -> str:
    try:
        return input(question).strip()
    except EOFError:
        print()
        return ""


def _listing(commits: list[Commit]) -> Iterator[str]:
    if not commits:
        yield "There are no such commits."
        return
    rows = [("ID", "TIME (UTC)", "ACCOUNT", "STATEMENTS", "ROWS", "CHANGED")]
    for each in commits:
        names = [f"{one.database}.{one.name}" if one.name else one.database for one in each.changed]
        listed = ", ".join(names[:_NAMES_MAX]) + (f" and {len(names) - _NAMES_MAX} more" if names[_NAMES_MAX:] else "")
        rows.append((each.id, f"{each.time:%Y-%m-%d %H:%M:%S.%f}", each.user, each.statements, str(each.rows), listed))
    cells = [[printable(text) for text in row] for row in rows]
    widths = [max(map(width, column)) for column in zip(*cells, strict=True)]
    for row in cells:
        yield "  ".join([text + " " * (size - width(text)) for text, size in zip(row, widths, strict=True)]).rstrip()


def _described(preview: UndoPreview) -> Iterator[str]:
    yield printable(f"Undoing {preview.commit}:")
    for table in preview.tables:
        counts = {
            "to insert": table.inserts,
            "to update": table.updates,
            "to delete": table.deletes,
            "in conflict": table.conflicts,
        }
        listed = ", ".join([f"{count} {what}" for what, count in counts.items() if count]) or "no rows"
        yield printable(f"  {table.database}.{table.table}: {listed}")
    for each in preview.listed:
        yield from _lines(each)
    if (rest := preview.rows - sum([each.kind != "definition" for each in preview.listed])) > 0:
        yield f"{rest} of {preview.rows} rows are not shown."
    if preview.conflicts and preview.on_conflict:
        yield f"The later changes marked with ! will be {'kept' if preview.on_conflict == 'skip' else 'overwritten'}."


def _lines(each: Restored) -> Iterator[str]:
    name = f"{each.database}.{each.table}" if each.table else each.database
    if each.kind == "definition":
        kind = str((each.restored or each.current or {}).get("type", "")).lower()
        yield from definition_lines(f"{kind} {name}", *[one["sql"] if one else None for one in (each.current, each.restored)])
    elif each.kind != "conflict":
        yield row_line(name, each.key, each.current, each.restored)
    elif each.current is None or each.expected is None:
        yield printable(f"! {name}  {pairs(each.key or {})}  was {'inserted' if each.current else 'deleted'} since")
    else:
        columns = changed_columns(each.expected, each.current)
        now, then = ({name: row[name] for name in columns if name in row} for row in (each.current, each.restored or {}))
        wanted = f"; before the commit: {pairs(then)}" if then else ""
        yield printable(f"! {name}  {pairs(each.key or {})}  was changed since to {pairs(now)}{wanted}")
