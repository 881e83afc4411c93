"""POST /api/import: an uploaded file goes through the importer of `faunadb import`, in a session of the account."""

from __future__ import annotations

import tempfile
import zipfile
from functools import partial
from pathlib import Path
from typing import Any, Final, cast

import msgspec

from fauna.client.compressed_files import reading, unpacked
from fauna.errors import FaunaError, SqlError, error
from fauna.link.exceptions import Error, from_sql_error
from fauna.link.interface import Answer, Link
from fauna.web.api.calls import Call
from fauna.web.api.documents import Imported, ImportOptions
from fauna.web.api.pages import Runner
from fauna.web.messages import HttpError, bad_request

EXPANSION_MAX: Final = 4  # a compressed file may hold this many times max_allowed_packet


async def import_file(call: Call) -> Imported:
    """Import a CSV or JSON file or a workbook into a new or existing table, completely or not at all."""
    if call.request.headers.get("content-type", "").lower().startswith("multipart/"):
        raise bad_request("the body must be the file itself, not a multipart form")
    size_max = EXPANSION_MAX * call.services.settings.max_allowed_packet
    work = partial(_import, call.request.content, call.given, size_max)
    if call.given.session is None:
        async with call.services.sessions.temporary(call.login, call.request) as session:
            return await session.call(work, call.ending, interrupts=False)
    await call.confirm_login()
    session = call.services.sessions.find(call.login, call.given.session)
    session.must_be_new(call.given.sequence)
    return await session.call(work, call.ending, interrupts=False)


def _import(content: bytes, given: ImportOptions, size_max: int, runner: Runner) -> Imported:
    # The importer is large, and most servers never need it.
    from fauna.importing.files.columns import Conventions
    from fauna.importing.files.file_type import kind_of
    from fauna.importing.table import TableOptions, import_table

    types = [each.rpartition("=") for each in given.type]
    if not all(name and sql_type for name, _, sql_type in types):
        raise bad_request("the parameter 'type' must be COLUMN=TYPE")
    options = TableOptions(
        given.encoding, given.delimiter, given.header_line or given.header,
        Conventions(given.decimal, given.dates, first_year=given.first_year),
        {name.strip(): sql_type.strip() for name, _, sql_type in types}, skip_bad=given.skip_bad, add=given.add,
        sheet=given.sheet, key=tuple(name.strip() for name in given.primary_key.split(",") if name.strip()),
        skipped=frozenset(given.skip_lines), sums=given.sums, formulas=given.formulas, rows=given.rows,
        quotes=False if given.no_quotes else True if given.delimiter else None, rounds=given.round, backslashes=given.backslashes,
    )  # fmt: skip

    def progress(done: float, what: str) -> None:
        if runner.stopping:
            raise error("QUERY_INTERRUPTED")

    if runner.connection.state().in_transaction:
        raise SqlError(1179, "25000", "an import cannot run in a transaction; commit or roll back first")
    with tempfile.NamedTemporaryFile(prefix="faunadb-import-") as file:
        file.write(content)
        file.flush()
        try:
            if _is_larger(Path(file.name), given.name, size_max):
                message = f"{given.name} has more than {size_max} bytes when decompressed; import it with `faunadb import`"
                raise HttpError(413, error("UNKNOWN_ERROR", message))
            if kind_of(Path(file.name), given.name) != "table":
                advice = "import it with `faunadb import`, or if it is CSV, give the file a name that ends in .csv"
                raise bad_request(f"{given.name} is a SQL dump or a database; {advice}")
            link = cast(Link, _ImportLink(runner))
            report = import_table(link, Path(file.name), given.name, (given.database, given.table), options, progress)
        except Error as problem:
            cause = problem.__cause__ if isinstance(problem.__cause__, Error) else problem  # the server's refusal of a row
            raise SqlError(cause.errno or 1105, cause.sqlstate, problem.message) from None
        except SqlError, HttpError:
            raise
        except (FaunaError, UnicodeError) as problem:
            raise bad_request(str(problem)) from None
    return msgspec.convert(report.as_json(), Imported)


def _is_larger(path: Path, name: str, size_max: int) -> bool:
    """Return whether a file is larger than this once it is decompressed."""
    from fauna.importing.files.workbook import is_workbook

    with path.open("rb") as file, reading(name):
        if file.read(2) == b"PK" and zipfile.is_zipfile(file):
            with zipfile.ZipFile(file) as archive:
                members = archive.infolist()
            size = sum(member.file_size for member in members)
            if size > size_max or is_workbook(path):
                return size > size_max
        file.seek(0)
        content = unpacked(file, name)
        while size_max >= 0 and (piece := content.read(1 << 20)):
            size_max -= len(piece)
    return size_max < 0


class _ImportLink:
    """The part of a link that the importer of tables uses. Values are text."""

    open = True

    def __init__(self, runner: Runner) -> None:
        self._runner = runner

    def run(self, sql: str, params: Any = None) -> Answer:
        if self._runner.stopping and sql.startswith(("COMMIT", "RENAME")):  # the last moment at which nothing is imported
            raise error("QUERY_INTERRUPTED")
        try:
            rows = [tuple(row) for row in self._runner.rows(sql, params or ())]
        except SqlError as problem:
            raise from_sql_error(problem) from None
        return Answer(None, rows, 0, 0, 0)

    @property
    def in_transaction(self) -> bool:
        return self._runner.connection.state().in_transaction
