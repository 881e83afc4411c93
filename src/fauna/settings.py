"""The table of settings: name, default, unit, limits and help text, as the fields of `Settings`.

    flags  >  environment (FAUNADB_…)  >  faunadb.toml (or --config FILE)  >  default

This table generates the flags of `faunadb serve`, docs/reference/settings.md (`python -m fauna.settings` prints it, and a
test checks that it is current) and some rows of SHOW VARIABLES. An unknown key is an error that suggests the closest known
one. An invalid or out-of-range value is an error that names its source. Nothing is guessed or ignored.

Session variables (`SET …`) are defined in `fauna.session`.
"""

from __future__ import annotations

import ipaddress
import math
import os
import re
import stat
from collections.abc import Callable, Mapping
from dataclasses import field, fields, replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from fauna import deferred
from fauna.encryption.key_source import KeySource
from fauna.errors import StartError
from fauna.nodes import immutable

Value = int | float | str | bool | Path

VERSION: Final = "0.1.0"

ENV_PREFIX: Final = "FAUNADB_"
CONFIG_FILE: Final = "faunadb.toml"
# FAUNADB_ environment variables that are not server settings.
_ENV_OTHER: Final = frozenset(
    {"FAUNADB_CONFIG", "FAUNADB_PASSWORD", "FAUNADB_PASSWORD_FILE", "FAUNADB_HISTORY", "FAUNADB_NEW_ENCRYPT_KEY"}
    | {"FAUNADB_CLUSTER_CHAIN"}
)
# The secrets that `load` reads from the file in the setting NAME_file.
_PASSWORDS: Final = ("root_password", "backup_passphrase")
_PASSWORD_BYTES_MAX: Final = 4096
_HOST_NAME: Final = deferred.pattern(r"(?=.{1,253}$)[\w-]{1,63}(\.[\w-]{1,63})*", re.ASCII)
# Variables that Kubernetes adds to every container's environment when a service is called "faunadb".
_ENV_KUBERNETES: Final = deferred.pattern(r"FAUNADB_(SERVICE_(HOST|PORT)|PORT_\d+_(TCP|UDP))")
_SIZE_SUFFIXES: Final = {"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40}
KEYS: Final = ("encrypt_key_file", "encrypt_key_command", "encrypt_key")
"""The settings that supply the key of an encrypted data directory. At most one may be given."""
_KIND_NAMES: Final = {int: "a whole number", float: "a number", bool: "on or off", str: "text", Path: "a path"}

MIB: Final = 1 << 20
GIB: Final = 1 << 30
DAY_S: Final = 86_400


class SettingsError(StartError):
    """A setting is unknown, unreadable or out of bounds; the message says which and where it came from."""


def _setting(
    default: Value,
    unit: str,
    text: str,
    *,
    low: float | None = None,
    high: float | None = None,
    choices: tuple[str, ...] = (),
    variable: str = "",
    secret: bool = False,
) -> Any:
    metadata = {
        "unit": unit, "help": text, "low": low, "high": high, "choices": choices, "variable": variable, "secret": secret,
    }  # fmt: skip
    return field(default=default, repr=not secret, metadata=metadata)


@immutable
class Settings:
    """The settings a server or an embedded database runs with; made by `load()` or directly in tests."""

    # where the data is, and where the server listens
    data: Path = _setting(  # noqa: RUF009 (it is dataclasses.field with our columns)
        Path("faunadb-data"), "directory", "data directory; the server creates it if necessary", variable="datadir"
    )
    host: str = _setting("127.0.0.1", "address", "address to listen on; anything but loopback requires TLS")
    port: int = _setting(3306, "port", "port for the MySQL protocol; 0 picks a free one", low=0, high=65_535, variable="port")
    socket: str = _setting("", "file", "Unix socket on which to serve the MySQL protocol too", variable="socket")
    http: bool = _setting(True, "on/off", "serve HTTPS on http_port in addition to the MySQL protocol")
    http_port: int = _setting(8443, "port", "port for HTTPS; 0 picks a free one", low=0, high=65_535)
    advertise_address: str = _setting(
        "", "host[:port]", "address at which clients reach this process, if it differs from the listening address. "
        "A query node registers it with the cluster, and the self-signed certificate includes its host name",
    )  # fmt: skip
    init_sql: str = _setting(
        "", "directory", "directory whose .sql files are run, in order of name, before a new database accepts clients"
    )
    shards: int = _setting(
        0, "shards", "number of shards of a new data directory; "
        "0: one shard if the directory is new, otherwise as many as it has",
        low=0, high=1024,
    )  # fmt: skip
    chain: bool = _setting(
        True,
        "on/off",
        "record every commit in a hash-linked log, which history and proofs need; cannot be changed for an existing directory",
    )

    history_retention: str = _setting(
        "", "time", "how long history is kept where neither a table nor its database says, such as '90 days' or 'forever'; "
        "it is stored in the database, and empty leaves it as it is",
    )  # fmt: skip
    retention_interval: int = _setting(
        600, "seconds", "how often history that is older than its retention is removed; 0 means only by CALL fauna.prune()",
        low=0, high=365 * DAY_S,
    )  # fmt: skip

    # connections
    max_connections: int = _setting(
        1200, "connections", "maximum number of connected clients; further ones get error 1040",
        low=1, high=100_000, variable="max_connections",
    )  # fmt: skip
    http_connections_max: int = _setting(
        256, "connections", "maximum number of HTTPS connections; further ones are dropped", low=1, high=100_000
    )
    api_requests_per_s: int = _setting(
        200,
        "requests",
        "requests per second that one account may send to /api, with bursts of five times as many; 0: no limit",
        low=0,
        high=1_000_000,
    )
    change_streams_max: int = _setting(
        32,
        "streams",
        "maximum number of HTTPS change streams, each of which uses a thread; further ones get error 1040",
        low=1,
        high=1024,
    )
    max_allowed_packet: int = _setting(
        64 * MIB, "bytes", "largest packet or statement; a larger one gets error 1153",
        low=1024, high=GIB, variable="max_allowed_packet",
    )  # fmt: skip
    max_statement_memory: int = _setting(
        512 * MIB, "bytes", "memory limit for the functions and aggregates of one statement (error 1041); 0 means no limit",
        low=0, high=1024 * GIB,
    )  # fmt: skip
    online_ddl_min_rows: int = _setting(
        5000,
        "rows",
        "a schema change copies a table with at least this many rows in batches, so that clients can keep writing",
        low=0,
        high=1 << 40,
    )
    connect_timeout: int = _setting(
        10, "seconds", "how long a client may take to log in", low=2, high=DAY_S, variable="connect_timeout"
    )
    wait_timeout: int = _setting(
        28_800, "seconds", "idle time after which a connection is closed", low=1, high=365 * DAY_S, variable="wait_timeout"
    )
    interactive_timeout: int = _setting(
        28_800, "seconds", "idle time after which an interactive client's connection is closed",
        low=1, high=365 * DAY_S, variable="interactive_timeout",
    )  # fmt: skip
    innodb_ft_min_token_size: int = _setting(
        3, "characters", "shortest word that newly created FULLTEXT keys index", low=0, high=16,
        variable="innodb_ft_min_token_size",
    )  # fmt: skip
    innodb_ft_max_token_size: int = _setting(
        84,
        "characters",
        "longest word that newly created FULLTEXT keys index",
        low=10,
        high=84,
        variable="innodb_ft_max_token_size",
    )
    ngram_token_size: int = _setting(
        2, "characters", "n-gram length of FULLTEXT keys WITH PARSER ngram", low=1, high=10, variable="ngram_token_size"
    )
    net_read_timeout: int = _setting(
        30, "seconds", "timeout for a client that stalls while sending a packet", low=1, high=DAY_S, variable="net_read_timeout"
    )
    net_write_timeout: int = _setting(
        60, "seconds", "how long a client may leave a result unread", low=1, high=DAY_S, variable="net_write_timeout"
    )

    # statements and transactions
    lock_wait_timeout: int = _setting(
        50, "seconds", "how long a statement waits for a row lock before error 1205",
        low=1, high=DAY_S, variable="innodb_lock_wait_timeout",
    )  # fmt: skip
    innodb_snapshot_isolation: bool = _setting(
        True, "on/off", "prevent lost updates at REPEATABLE READ: writing a row is error 1213 if the transaction has read "
        "it without a lock and another has since changed a column that it read; off: allow the write, as MySQL does",
        variable="innodb_snapshot_isolation",
    )  # fmt: skip
    max_statement_time: float = _setting(
        0.0, "seconds", "how long a statement may run before error 1969; 0 means no limit",
        low=0, high=31_536_000, variable="max_statement_time",
    )  # fmt: skip
    innodb_stats_auto_recalc: bool = _setting(
        True, "on/off", "gather the planner's statistics in the background; off: only ANALYZE TABLE gathers them",
        variable="innodb_stats_auto_recalc",
    )  # fmt: skip
    plan_cache_size: int = _setting(2000, "plans", "maximum number of cached query plans", low=16, high=1_000_000)
    max_prepared_stmt_count: int = _setting(
        16_382, "statements", "maximum number of open prepared statements, over all connections",
        low=0, high=1_048_576, variable="max_prepared_stmt_count",
    )  # fmt: skip

    # threads and the engine
    worker_threads: int = _setting(
        32, "threads", "number of threads for statements that run long or wait for a lock", low=1, high=1024
    )
    reader_connections_max: int = _setting(
        64,
        "connections",
        "size of each shard's pool of internal read connections, which use 2 MiB of cache each. Readers beyond this number "
        "get a temporary connection with a 128 KiB cache",
        low=2,
        high=4096,
    )

    # backup
    archive_target: str = _setting(
        "",
        "path or URL",
        "backup directory or s3:// URL that the server updates automatically (docs/guide/backup.md); empty: no automatic backup",
    )
    archive_interval: int = _setting(
        0, "seconds", "how often the server updates the automatic backup; 0: every second, or every minute on a query node",
        low=0, high=365 * DAY_S,
    )  # fmt: skip
    archive_retention: int = _setting(
        0, "days", "how long the automatic backup keeps the files of earlier times; 0: every moment stays restorable",
        low=0, high=36_500,
    )  # fmt: skip
    restore_if_empty: bool = _setting(
        False, "on/off", "let `faunadb serve` restore the backup in archive_target, if there is one, into an empty data directory"
    )
    backup_key_file: str = _setting("", "file", "default key file for encrypting backups, with at least 32 random bytes")
    backup_passphrase: str = _setting("", "text", "default passphrase for encrypting backups", secret=True)
    backup_passphrase_file: str = _setting("", "file", "file whose first line is the default passphrase for encrypting backups")

    # encryption at rest
    encrypt: bool = _setting(
        False,
        "on/off",
        "encrypt all files of the data directory; implied by encrypt_key_file, encrypt_key_command or encrypt_key",
    )
    encrypt_key_file: str = _setting("", "file", "file that contains the data directory's encryption key")
    encrypt_key_command: str = _setting(
        "", "command", "command, run without a shell, that prints the data directory's encryption key"
    )
    encrypt_key: str = _setting("", "text", "the data directory's encryption key itself", secret=True)

    # security
    argon2_memory: int = _setting(
        19_456, "KiB", "memory used to hash one value of a HASHED column; more memory makes guessing passwords costlier. "
        "The default is OWASP's minimum for 2 passes. Up to half of the processors compute hashes at once",
        low=8192, high=262_144,
    )  # fmt: skip
    argon2_passes: int = _setting(
        2, "passes", "number of Argon2 passes over the memory; more passes make hashing slower", low=1, high=16
    )
    argon2_lanes: int = _setting(1, "lanes", "Argon2 lanes: the number of threads that could compute one hash", low=1, high=16)
    tls_cert: str = _setting(
        "", "file", "server certificate in PEM format; empty: a self-signed one is generated in the data directory"
    )
    tls_key: str = _setting("", "file", "private key of the server certificate (tls_cert), in PEM format")
    tls_names: str = _setting(
        "", "names", "host names and IP addresses of the self-signed certificate besides localhost, separated by commas"
    )
    tls_ca: str = _setting(
        "",
        "file",
        "certificate authority that verifies client certificates, in PEM format; empty: clients are not asked for a certificate",
    )
    require_secure_transport: bool = _setting(
        False, "on/off", "refuse clients without TLS; always on when listening on a non-loopback address",
        variable="require_secure_transport",
    )  # fmt: skip
    default_authentication_plugin: str = _setting(
        "caching_sha2_password", "plugin", "authentication plugin for new accounts, which determines how passwords are stored",
        choices=("caching_sha2_password", "mysql_native_password"),
    )  # fmt: skip
    root_password: str = _setting(
        "", "text", "root's password for a new data directory; empty: one is generated and printed once", secret=True
    )
    root_password_file: str = _setting("", "file", "file whose first line is root's password for a new data directory")

    event_scheduler: str = _setting(
        "OFF", "OFF or ON", "whether events run (CREATE EVENT)", choices=("OFF", "ON"), variable="event_scheduler",
    )  # fmt: skip

    # audit
    server_audit_logging: bool = _setting(
        False, "on/off", "record logins and statements in fauna.audit (docs/guide/audit.md)", variable="server_audit_logging"
    )
    server_audit_events: str = _setting(
        "CONNECT,QUERY_DDL,QUERY_DCL", "events", "event types to audit: CONNECT, QUERY, TABLE, QUERY_DDL, QUERY_DML, "
        "QUERY_DML_NO_SELECT, QUERY_DCL; empty: all",
        variable="server_audit_events",
    )  # fmt: skip
    server_audit_incl_users: str = _setting(
        "", "users", "audit only the statements of these users; empty: all users", variable="server_audit_incl_users"
    )
    server_audit_excl_users: str = _setting(
        "", "users", "do not audit the statements of these users; ignored if server_audit_incl_users is set",
        variable="server_audit_excl_users",
    )  # fmt: skip
    server_audit_incl_tables: str = _setting(
        "", "tables", "audit only reads and writes of these tables, such as shop.users, shop.*; empty: all tables",
        variable="server_audit_incl_tables",
    )  # fmt: skip
    server_audit_query_log_limit: int = _setting(
        1024, "characters", "maximum length of the statement text in an audit record", low=0, high=65_536,
        variable="server_audit_query_log_limit",
    )  # fmt: skip
    audit_retention: str = _setting(
        "90 days", "time", "how long audit records are kept, such as '1 year' (as in SYSTEM_VERSIONING_RETENTION); empty: forever"
    )

    # keys
    master_key_file: str = _setting(
        "", "file", "file with the master key of ENCRYPTED columns: at least 32 random bytes, on a different disk from the data"
    )
    master_key: str = _setting("", "text", "the master key itself, at least 32 characters long", secret=True)
    master_key_command: str = _setting("", "command", "command, run without a shell, that prints the master key")

    # checkpoints of the chain
    checkpoint_interval: int = _setting(
        3600, "seconds", "how often a checkpoint (a signed hash of the commit history) is sent to checkpoint_target; "
        "0 means never",
        low=0, high=365 * DAY_S,
    )  # fmt: skip
    checkpoint_target: str = _setting(
        "",
        "path or URL",
        "where to send checkpoints (signed hashes of the commit history): a directory, a file "
        "(one line each), or an https:// or s3:// URL; empty: none",
    )
    checkpoint_ca: str = _setting(
        "",
        "file",
        "certificate authority of the HTTPS server that receives checkpoints, in PEM format; empty: use the system's authorities",
    )

    # the log
    log_level: str = _setting(
        "info", "level", "lowest severity that is logged to standard error", choices=("debug", "info", "warning", "error")
    )
    log_format: str = _setting("text", "format", "format of the log; json writes one object per line", choices=("text", "json"))
    slow_query_log: bool = _setting(
        False, "on/off", "log each statement that takes at least long_query_time, without its literals", variable="slow_query_log"
    )
    long_query_time: float = _setting(
        10.0, "seconds", "duration from which a statement counts as slow", low=0, high=31_536_000, variable="long_query_time"
    )

    @property
    def key(self) -> KeySource:
        """Return the source of the data directory's key."""
        return KeySource(self.encrypt_key_file, self.encrypt_key_command, self.encrypt_key)

    @property
    def loopback(self) -> bool:
        """Return whether `host` is reachable only from this machine."""
        return _is_loopback(self.host)

    @property
    def advertised(self) -> tuple[str, int | None] | None:
        """Return the host of `advertise_address` and its port if it has one, or None if it is not set."""
        return split_address(self.advertise_address, "advertise_address") if self.advertise_address else None

    @property
    def certificate_names(self) -> tuple[str, ...]:
        """Return the names that were chosen for the self-signed certificate."""
        names = [name.strip() for name in self.tls_names.split(",") if name.strip()]
        for name in names:
            if not is_host(name.removeprefix("*.")):
                raise SettingsError(
                    f"tls_names: {name!r} is neither a host name nor an IP address",
                    "give only the name, without a port or a prefix such as https://",
                )
        advertised = self.advertised
        return (*names, advertised[0]) if advertised is not None else tuple(names)

    def checked(self) -> Settings:
        """Return the settings with implied values filled in; raise SettingsError if they contradict each other."""
        if bool(self.tls_cert) != bool(self.tls_key):
            raise SettingsError(
                "tls_cert and tls_key must be given together", "give both, or neither for a self-signed certificate"
            )
        if self.certificate_names and self.tls_names and self.tls_cert:
            raise SettingsError("tls_names applies only to the self-signed certificate", "remove tls_names or tls_cert")
        self._check_key()
        if self.backup_key_file and self.backup_passphrase:
            raise SettingsError("backup_key_file and backup_passphrase are mutually exclusive", "set only one of them")
        if self.restore_if_empty and not self.archive_target:
            raise SettingsError("restore_if_empty needs a backup to restore", "set archive_target")
        if self.checkpoint_target or self.checkpoint_ca:
            self._check_checkpoints()
        if not self.loopback and not self.require_secure_transport:
            # Passwords and rows must never cross a network unencrypted.
            return replace(self, require_secure_transport=True)
        return self

    def _check_key(self) -> None:
        given = [name for name in KEYS if getattr(self, name)]
        if len(given) > 1:
            raise SettingsError(f"{' and '.join(given)} are mutually exclusive", "set only one of them")
        if self.encrypt and not given:
            raise SettingsError("encrypt needs a key", f"set {', '.join(KEYS[:-1])}, or FAUNADB_ENCRYPT_KEY")

    def _check_checkpoints(self) -> None:
        problem = problem_of_target(self.checkpoint_target)
        if problem:
            raise SettingsError(f"checkpoint_target: {problem}")
        if self.checkpoint_ca and not self.checkpoint_target.startswith("https://"):
            raise SettingsError(
                "checkpoint_ca applies only to a checkpoint_target that begins with https://", "remove checkpoint_ca"
            )


def problem_of_target(target: str) -> str:
    """Return why `target` is not a valid `checkpoint_target`, or "" if it is valid. Nothing is opened."""
    if "://" not in target:
        return ""
    if target.startswith("s3://"):
        from fauna.stores.bucket_url import BadLocation, parse_url

        try:
            parse_url(target)
        except BadLocation as problem:
            return str(problem)
        return ""
    try:
        parts = urlsplit(target)
        parts.port  # noqa: B018 (it raises when the port is none)
    except ValueError as problem:
        return f"{target!r} is not a URL: {problem}"
    if parts.scheme not in ("http", "https") or not parts.hostname:
        return f"{target!r} must be a path, or begin with https:// and a host, or with s3://"
    if not (target.isascii() and target.isprintable()) or " " in target:
        return f"{target!r} contains characters that are not allowed in a URL: percent-encode them (%XX)"
    if parts.username is not None or parts.password is not None:
        return "a URL with a password in it is not supported: it would be shown with the settings"
    if parts.scheme == "http" and not _is_loopback(parts.hostname):
        return f"{target!r} is not encrypted: use https:// (http:// is allowed only for this machine)"
    return ""


def is_host(text: str) -> bool:
    """Return whether the text is a host name, or an IP address other than the wildcard."""
    try:
        return not ipaddress.ip_address(text).is_unspecified
    except ValueError:
        return _HOST_NAME.fullmatch(text) is not None


def split_address(text: str, source: str) -> tuple[str, int | None]:
    """Split `host`, `host:port` or `[IPv6]:port`; raise SettingsError, which names `source`, for anything else."""
    found = re.fullmatch(r"(\[.*\]|[^:]*):([0-9]{1,5})", text)
    host, port = (found[1].strip("[]"), int(found[2])) if found else (text.strip("[]"), None)
    if not is_host(host) or port is not None and not 0 < port < 65_536:
        raise SettingsError(f"{source}: {text!r} is not an address that others can connect to", "give HOST or HOST:PORT")
    return host, port


def password_from(variable: str) -> str:
    """Return the password in an environment variable, or in the file that VARIABLE_FILE names; "" if neither is set."""
    return _password(os.environ.get(variable, ""), os.environ.get(f"{variable}_FILE", ""), variable, f"{variable}_FILE")


def _password(text: str, file: str, name: str, file_name: str) -> str:
    """Return `text`, or else the first line of `file`. A file that yields no password is an error, never a default."""
    if not file:
        return text
    if text:
        raise SettingsError(f"{name} and {file_name} are mutually exclusive", "set only one of them")
    try:
        with Path(file).expanduser().open("rb") as opened:
            line = opened.readline(_PASSWORD_BYTES_MAX + 3).rstrip(b"\r\n")
        found = line.decode("utf-8-sig")
    except OSError as problem:
        hint = "provide the secret, and let this user read it"
        raise SettingsError(f"{file_name}: cannot read '{file}': {problem.strerror}", hint) from None
    except UnicodeDecodeError:
        found = ""
    if not found or len(line) > _PASSWORD_BYTES_MAX:
        raise SettingsError(
            f"{file_name}: the first line of '{file}' must hold the password, as text of at most {_PASSWORD_BYTES_MAX} bytes"
        )
    return found


def _is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


@immutable
class Setting:
    """The description of one setting.

    kind      int, float, bool, str or Path
    low, high inclusive bounds of a number
    variable  its name in SHOW VARIABLES, or '' if it is not listed there
    secret    accepted only from the environment, and never printed
    """

    name: str
    default: Value
    unit: str
    help: str
    kind: type
    low: float | None = None
    high: float | None = None
    choices: tuple[str, ...] = ()
    variable: str = ""
    secret: bool = False

    @property
    def flag(self) -> str:
        return "" if self.secret else "--" + self.name.replace("_", "-")

    @property
    def environment(self) -> str:
        return ENV_PREFIX + self.name.upper()

    def parse(self, given: object, source: str) -> Value:
        """Parse a value from a flag, the environment or a file. Errors name `source`."""
        value = _PARSERS[self.kind](self, given, source)
        if self.choices and value not in self.choices:
            raise SettingsError(f"{source}: {given!r} is not one of {', '.join(self.choices)}")
        if isinstance(value, (int, float)) and not isinstance(value, bool):
            self._check_bounds(value, source)
        return value

    def _check_bounds(self, value: float, source: str) -> None:
        if (self.low is not None and value < self.low) or (self.high is not None and value > self.high):
            raise SettingsError(f"{source}: {value} is out of range; it must be from {self.low:.0f} to {self.high:.0f}")


def _bad(setting: Setting, given: object, source: str) -> SettingsError:
    hint = ""
    if setting.name == "port" and str(given).startswith("tcp://"):
        hint = "Kubernetes sets this variable for a service called faunadb; use enableServiceLinks: false"
    return SettingsError(f"{source}: expected {_KIND_NAMES[setting.kind]}, got {given!r}", hint)


def _parse_int(setting: Setting, given: object, source: str) -> int:
    if isinstance(given, int) and not isinstance(given, bool):
        return given
    text = str(given).strip().lower() if isinstance(given, str) else ""
    factor = 1
    if setting.unit == "bytes" and text[-1:] in _SIZE_SUFFIXES:  # 64M, as in my.cnf
        factor, text = _SIZE_SUFFIXES[text[-1]], text[:-1]
    try:
        return int(text) * factor
    except ValueError:
        raise _bad(setting, given, source) from None


def _parse_float(setting: Setting, given: object, source: str) -> float:
    if isinstance(given, bool) or not isinstance(given, (int, float, str)):
        raise _bad(setting, given, source)
    try:
        value = float(given)
    except ValueError:
        raise _bad(setting, given, source) from None
    if math.isnan(value):  # it would pass every bounds check
        raise _bad(setting, given, source)
    return value


def _parse_bool(setting: Setting, given: object, source: str) -> bool:
    if isinstance(given, bool):
        return given
    word = str(given).strip().lower()
    if word in ("1", "on", "true", "yes"):
        return True
    if word in ("0", "off", "false", "no"):
        return False
    raise _bad(setting, given, source)


def _parse_str(setting: Setting, given: object, source: str) -> str:
    if not isinstance(given, str):
        raise _bad(setting, given, source)
    return given


def _parse_path(setting: Setting, given: object, source: str) -> Path:
    if not isinstance(given, (str, Path)) or not str(given):
        raise _bad(setting, given, source)
    return Path(given).expanduser()


_PARSERS: Final[dict[type, Callable[[Setting, object, str], Value]]] = {
    int: _parse_int, float: _parse_float, bool: _parse_bool, str: _parse_str, Path: _parse_path,
}  # fmt: skip


def _kind_of(default: Value) -> type:
    return Path if isinstance(default, Path) else type(default)


SETTINGS: Final[tuple[Setting, ...]] = tuple(
    Setting(f.name, f.default, kind=_kind_of(f.default), **f.metadata)  # type: ignore[arg-type]
    for f in fields(Settings)
)
BY_NAME: Final[Mapping[str, Setting]] = {setting.name: setting for setting in SETTINGS}


def load(
    flags: Mapping[str, object] | None = None,
    *,
    environment: Mapping[str, str] | None = None,
    config: Path | None = None,
) -> Settings:
    """Return the effective settings: `flags` (None means not given) override the environment, the file and the defaults.

    `config` names the file. It defaults to FAUNADB_CONFIG, then to faunadb.toml in the working directory if that exists.
    """
    environment = os.environ if environment is None else environment
    values = _from_file(_config_path(config, environment))
    values |= _from_environment(environment)
    values |= _from_flags(flags or {})
    for name in _PASSWORDS:
        values[name] = _password(str(values.get(name, "")), str(values.get(f"{name}_file", "")), name, f"{name}_file")
    return Settings(**values).checked()  # type: ignore[arg-type]


def with_key(data: Path, flags: Mapping[str, object], environment: Mapping[str, str] | None = None) -> Settings:
    """Return default settings for opening a directory without a server, plus any key from the flags or the environment."""
    found = _from_flags({name: flags.get(name) for name in KEYS})
    if not found:
        environment = os.environ if environment is None else environment
        names = [BY_NAME[name].environment for name in KEYS]
        found = _from_environment({name: environment[name] for name in names if name in environment})
    return Settings(data=data, **found).checked()  # type: ignore[arg-type]


def must_get(name: str, source: str) -> Setting:
    """Return the setting called `name`, or raise an error that suggests the closest known one."""
    setting = BY_NAME.get(name.replace("-", "_"))
    if setting is None:
        import difflib  # loaded on demand, to keep a server small

        near = difflib.get_close_matches(name.replace("-", "_"), BY_NAME, n=1)
        hint = f"did you mean {near[0]!r}?" if near else "see faunadb serve --help"
        raise SettingsError(f"{source}: unknown setting {name!r}", hint)
    return setting


def _config_path(config: Path | None, environment: Mapping[str, str]) -> Path | None:
    if config is None and environment.get("FAUNADB_CONFIG"):
        config = Path(environment["FAUNADB_CONFIG"])
    if config is not None:
        if not config.is_file():
            raise SettingsError(f"configuration file {str(config)!r} does not exist")
        return config
    default = Path(CONFIG_FILE)
    try:
        return default if stat.S_ISREG(default.stat().st_mode) else None
    except FileNotFoundError:
        return None
    except OSError as problem:
        raise SettingsError(
            f"cannot read the working directory {os.getcwd()}: {problem.strerror}",
            "give this user access to it, or start in another directory",
        ) from None


def _from_file(path: Path | None) -> dict[str, Value]:
    if path is None:
        return {}
    import tomllib  # loaded on demand, to keep a server small

    try:
        given = tomllib.loads(path.read_text(encoding="utf-8"))
    except (OSError, UnicodeDecodeError, tomllib.TOMLDecodeError) as problem:
        raise SettingsError(f"{path}: {problem}") from None
    values: dict[str, Value] = {}
    for key, value in given.items():
        setting = must_get(key, str(path))
        if setting.secret:
            raise SettingsError(f"{path}: {key} is not allowed in a configuration file", f"set {setting.environment} instead")
        values[setting.name] = setting.parse(value, f"{path}: {key}")
    return values


def _from_environment(environment: Mapping[str, str]) -> dict[str, Value]:
    values: dict[str, Value] = {}
    for key in sorted(setting_variables(environment)):
        setting = must_get(key.removeprefix(ENV_PREFIX).lower(), key)
        values[setting.name] = setting.parse(environment[key], key)
    return values


def setting_variables(environment: Mapping[str, str]) -> set[str]:
    """Return the names of the environment variables that are meant as server settings."""
    return {key for key in environment if key.startswith(ENV_PREFIX) and key not in _ENV_OTHER and not _ENV_KUBERNETES.match(key)}


def _from_flags(flags: Mapping[str, object]) -> dict[str, Value]:
    values: dict[str, Value] = {}
    for name, value in flags.items():
        if value is not None:
            setting = must_get(name, "command line")
            values[setting.name] = setting.parse(value, setting.flag or setting.environment)
    return values


def variables(settings: Settings) -> dict[str, int | float | str | bool]:
    """Return the settings that SHOW VARIABLES lists, by their MySQL names."""
    values = {setting.variable: getattr(settings, setting.name) for setting in SETTINGS if setting.variable}
    return {name: str(value) if isinstance(value, Path) else value for name, value in values.items()}


def reference() -> str:
    """Return the text of docs/reference/settings.md."""
    lines = [
        "# Settings",
        "",
        "Written by `python -m fauna.settings`; do not edit. Flags win over the environment, the environment wins over",
        f"`{CONFIG_FILE}` (or `--config FILE`, or `FAUNADB_CONFIG`), and that wins over the default.",
        "",
        "| setting | flag | environment | default | unit | limits | in SHOW VARIABLES | what it does |",
        "|---|---|---|---|---|---|---|---|",
    ]
    lines += [_reference_row(setting) for setting in SETTINGS]
    return "\n".join(lines) + "\n"


def _reference_row(setting: Setting) -> str:
    limits = ", ".join(setting.choices)
    if setting.low is not None and setting.high is not None:
        limits = f"{setting.low:.0f} … {setting.high:.0f}"
    default = ("on" if setting.default else "off") if setting.kind is bool else str(setting.default)
    cells = (
        f"`{setting.name}`", f"`{setting.flag}`" if setting.flag else "", f"`{setting.environment}`",
        f"`{default}`" if default else "", setting.unit, limits,
        f"`{setting.variable}`" if setting.variable else "", setting.help,
    )  # fmt: skip
    return "| " + " | ".join(cells) + " |"


if __name__ == "__main__":
    print(reference(), end="")
