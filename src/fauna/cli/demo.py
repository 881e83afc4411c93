"""Run the blog, shop, inventory and ledger scenarios and report the results.

By default they run on a fresh embedded server in a temporary directory, which is removed afterwards. With --uri they run on
an existing server, where they drop and recreate the databases demo_blog, demo_shop, demo_inventory and demo_ledger.

With --console, the command opens the web console on a temporary shop database with sample history, until Ctrl-C.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from fauna.cli.console import add_browser, browser


def configure(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("scenario", nargs="*", metavar="SCENARIO", help="scenarios to run: blog, shop, inventory or ledger [all]")
    parser.add_argument("--uri", help="run the scenarios on this server, given as mysql://user:password@host:port")
    parser.add_argument("--json", action="store_true", help="print one JSON document instead of text")
    parser.add_argument(
        "--console", action="store_true", help="open the web console on a sample shop database instead of running scenarios"
    )
    add_browser(parser)


def run(args: argparse.Namespace) -> int:
    if args.console:
        return _console(args)
    if args.port is not None or args.no_browser:
        print("faunadb demo: --port and --no-browser apply only with --console", file=sys.stderr)
        return 2
    from fauna import database
    from fauna.demo.runner import SCENARIOS, fresh_server, run_all

    known = [name for name, _, _ in SCENARIOS]
    unknown = sorted(set(args.scenario) - set(known))
    if unknown:
        print(f"faunadb demo: unknown scenario '{unknown[0]}'; choose from {', '.join(known)}", file=sys.stderr)
        return 2

    say: Callable[[str], None] = (lambda line: None) if args.json else (lambda line: print(line, flush=True))
    if args.uri:
        results = run_all(lambda name: database.connect(args.uri, database=name), say, args.scenario)
    else:
        with fresh_server(say) as connect:
            results = run_all(connect, say, args.scenario)
    if args.json:
        print(json.dumps({"scenarios": results}, ensure_ascii=False, indent=1))
    else:
        print("\n".join(summary(results)))
    return 0


def _console(args: argparse.Namespace) -> int:
    if args.scenario or args.uri or args.json:
        print("faunadb demo: --console takes no scenario, --uri or --json; see faunadb console", file=sys.stderr)
        return 2
    from fauna.demo.console import fill
    from fauna.demo.runner import SHARDS
    from fauna.server.local_console import serve_directory, take_port
    from fauna.settings import Settings

    with closing(take_port(args.port or 0)) as port, TemporaryDirectory(prefix="faunadb-demo-") as directory:
        serve_directory(Settings(data=Path(directory), shards=SHARDS, log_level="warning"), port, browser(args), fill)
    return 0


def summary(results: list[dict[str, Any]]) -> list[str]:
    """Return the lines of a readable summary of the results."""
    lines = ["", "Summary"]
    for result in results:
        facts = {name: value for name, value in result.items() if name not in ("scenario", "checks", "seconds")}
        lines.append(f"  {result['scenario']:<10} {result['checks']} checks passed, {result['seconds']:.2f} s")
        lines += [f"  {'':<10} {name}: {value}" for name, value in facts.items()]
    lines.append(f"All {sum(result['checks'] for result in results)} checks passed.")
    return lines
