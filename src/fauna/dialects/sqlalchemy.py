"""SQLAlchemy's dialect `faunadb`.

create_engine("faunadb:///./data")                      # embedded, in the directory ./data; ////srv/data is /srv/data
create_engine("faunadb:///./data?database=shop")        # without it the database is called `main`
create_engine("faunadb:///:memory:")                    # in memory, until the engine is disposed of
create_engine("faunadb://root:secret@127.0.0.1/shop")   # a server
create_async_engine(…)                                  # the same URLs
"""

from __future__ import annotations

import os.path
from functools import cached_property
from types import ModuleType
from typing import Any, Final

from sqlalchemy import event
from sqlalchemy.dialects.mysql.base import MySQLCompiler, MySQLDialect, MySQLExecutionContext
from sqlalchemy.engine import URL, Engine
from sqlalchemy.pool import AsyncAdaptedQueuePool, Pool

from fauna.client.dbapi import Connection, connect
from fauna.client.memory import NAME, is_memory, new_name
from fauna.client.stream_cursor import StreamCursor
from fauna.database import MAIN

_CHARSETS: Final = ("utf8mb4", "utf8")  # accepted from URLs written for other drivers; no other is supported
_CLOSED: Final = "the connection is closed"


class FaunaExecutionContext(MySQLExecutionContext):
    def create_server_side_cursor(self) -> Any:
        """Create the cursor for `stream_results` and `yield_per`."""
        return self._dbapi_connection.cursor(StreamCursor)


class FaunaCompiler(MySQLCompiler):
    def visit_frame_clause(self, frameclause: Any, **kw: Any) -> str:
        """Render window frame bounds as literals; all other values are bound."""
        return str(super().visit_frame_clause(frameclause, **{**kw, "literal_execute": True}))  # type: ignore[no-untyped-call]


class FaunaDialect(MySQLDialect):
    """SQLAlchemy's MySQL dialect over `fauna.connect`."""

    driver = "fauna"
    supports_statement_cache = True
    supports_sane_rowcount = True
    supports_sane_multi_rowcount = True
    supports_native_decimal = True
    default_paramstyle = "pyformat"
    supports_server_side_cursors = True
    execution_ctx_cls = FaunaExecutionContext
    statement_compiler = FaunaCompiler

    @classmethod
    def import_dbapi(cls) -> ModuleType:
        import fauna

        return fauna

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> type[FaunaDialect]:
        return AsyncFaunaDialect

    @classmethod
    def engine_created(cls, engine: Engine) -> None:
        event.listen(engine, "engine_disposed", _forget_memory)

    @cached_property
    def memory(self) -> SharedMemory:
        """Return the engine's own in-memory database."""
        return SharedMemory()

    def connect(self, *arguments: Any, **options: Any) -> Any:
        if options.get("path") != NAME:
            return super().connect(*arguments, **options)
        connection = super().connect(*arguments, **{**options, "path": self.memory.name})
        self.memory.keep(options)
        return connection

    def create_connect_args(self, url: URL) -> tuple[list[str], dict[str, Any]]:
        options = dict(url.query)
        if str(options.get("charset", "utf8mb4")).lower() in _CHARSETS:
            options.pop("charset", None)
        if url.host or url.username or url.port:
            return [], _of_server(url, options)
        return [], {"path": _path(url.database), "database": MAIN, "found_rows": True, **options}

    # ── driver-specific behaviour ──

    def get_isolation_level_values(self, dbapi_conn: Any) -> tuple[Any, ...]:
        return (*super().get_isolation_level_values(dbapi_conn), "AUTOCOMMIT")

    def set_isolation_level(self, dbapi_connection: Any, level: Any) -> None:
        dbapi_connection.autocommit = level == "AUTOCOMMIT"
        if level != "AUTOCOMMIT":
            super().set_isolation_level(dbapi_connection, level)

    def detect_autocommit_setting(self, dbapi_conn: Any) -> bool:
        return bool(dbapi_conn.autocommit)

    def do_ping(self, dbapi_connection: Any) -> bool:
        dbapi_connection.ping()
        return True

    def is_disconnect(self, e: Any, connection: Any, cursor: Any) -> bool:
        return _CLOSED in str(e) or super().is_disconnect(e, connection, cursor)

    def _detect_charset(self, connection: Any) -> str:
        return "utf8mb4"

    def _extract_error_code(self, exception: Any) -> int:
        return int(exception.args[0])


class AsyncFaunaDialect(FaunaDialect):
    """The dialect for create_async_engine, which obtains it from `get_async_dialect_cls`."""

    supports_statement_cache = True
    is_async = True
    has_terminate = True

    @classmethod
    def import_dbapi(cls) -> Any:
        from fauna.dialects.sqlalchemy_async import AsyncModule

        return AsyncModule()

    @classmethod
    def get_pool_class(cls, url: URL) -> type[Pool]:
        return AsyncAdaptedQueuePool

    def get_driver_connection(self, connection: Any) -> Any:
        return connection.driver_connection

    def do_terminate(self, dbapi_connection: Any) -> None:
        dbapi_connection.terminate()


class SharedMemory:
    """An extra connection that keeps an in-memory database alive until the engine is disposed of."""

    def __init__(self) -> None:
        self.name = new_name()
        self._anchor: Connection | None = None

    def keep(self, options: dict[str, Any]) -> None:
        if self._anchor is None:
            self._anchor = connect(**{**options, "path": self.name})

    def forget(self) -> None:
        anchor, self._anchor = self._anchor, None
        if anchor is not None:
            anchor.close()


def _forget_memory(engine: Engine) -> None:
    if isinstance(engine.dialect, FaunaDialect):
        engine.dialect.memory.forget()


def _path(given: str | None) -> str:
    """Resolve the path as SQLite's dialect does: relative to the working directory at engine creation, in memory if empty."""
    if not given or is_memory(given):
        return given or NAME
    return os.path.abspath(os.path.expanduser(given))


def _of_server(url: URL, options: dict[str, Any]) -> dict[str, Any]:
    """Return the connection arguments for a server. Query options are parsed as in any server URI."""
    return {
        "uri": URL.create("faunadb", query=options).render_as_string(),
        "host": url.host, "port": url.port, "user": url.username, "password": url.password, "database": url.database or None,
        "found_rows": True,
    }  # fmt: skip


dialect = FaunaDialect
