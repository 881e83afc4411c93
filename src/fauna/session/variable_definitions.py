"""The definitions of the system variables: one table of name, scope, default and kind; SHOW VARIABLES and @@x read it.

A value that is accepted takes effect.  A variable that FaunaDB cannot honour accepts only the value in force (`_only`: error
1235), or is reset to it with a warning where tools set it unasked (`_reset`).  The variables in `INERT` affect no result in
MariaDB either.  An unknown name is error 1193.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any, Final

from fauna.catalog.charsets import COLLATIONS_BY_ID, must_charset, must_collation
from fauna.catalog.retention import FOREVER, retention_of
from fauna.errors import error
from fauna.nodes import immutable
from fauna.plan.context import current
from fauna.session.audit import rules as audit_rules
from fauna.sql.convert.timestamp import canonical_zone_name, system_zone_name
from fauna.sql.functions.locales import locale_name
from fauna.sql.functions.regex import regex_flags
from fauna.sql.sql_modes import SQL_MODES, in_order
from fauna.sqltypes import UINT64_MAX

SERVER_VERSION: Final = "10.11.14-MariaDB-FaunaDB"
SQL_MODE_DEFAULT: Final = "STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION"
_COMBINED: Final = {
    "MYSQL323": ("MYSQL323", "HIGH_NOT_PRECEDENCE"),
    "MYSQL40": ("MYSQL40", "HIGH_NOT_PRECEDENCE"),
    "ANSI": ("REAL_AS_FLOAT", "PIPES_AS_CONCAT", "ANSI_QUOTES", "IGNORE_SPACE", "ANSI"),
    "TRADITIONAL": (
        "STRICT_TRANS_TABLES",
        "STRICT_ALL_TABLES",
        "NO_ZERO_IN_DATE",
        "NO_ZERO_DATE",
        "ERROR_FOR_DIVISION_BY_ZERO",
        "TRADITIONAL",
        "NO_AUTO_CREATE_USER",
        "NO_ENGINE_SUBSTITUTION",
    ),
}

_FT_OPERATORS: Final = '+ -><()~*:""&|'

_NOTES: Final = ("basic", "unusable_keys", "explain")

Value = Any
Check = Callable[[str, Value], Value]


@immutable
class Variable:
    """A system variable.  `scope` is 'both', 'global' or 'session'; `check` normalizes a value or raises error 1231 or 1232."""

    name: str
    default: Value
    scope: str = "both"
    check: Callable[[str, Value], Value] | None = None
    read_only: bool = False


def _integer(low: int, high: int) -> Callable[[str, Value], Value]:
    def check(name: str, value: Value) -> Value:
        if isinstance(value, str) and value.lstrip("-").isdigit():
            raise error("WRONG_TYPE_FOR_VAR", name)
        if not isinstance(value, int):
            raise error("WRONG_TYPE_FOR_VAR", name)
        if not low <= value <= high:
            current().warn("TRUNCATED_WRONG_VALUE", name, value)
        return min(max(int(value), low), high)

    return check


def _boolean(name: str, value: Value) -> Value:
    if isinstance(value, str) and value.upper() in ("ON", "OFF", "TRUE", "FALSE"):
        return value.upper() in ("ON", "TRUE")
    if isinstance(value, int) and value in (0, 1):
        return bool(value)
    raise error("WRONG_VALUE_FOR_VAR", name, value if value is not None else "NULL")


def _only(value_in_force: Value, check: Check) -> Check:
    def refusing(name: str, value: Value) -> Value:
        if check(name, value) != value_in_force:
            raise error("NOT_SUPPORTED_YET", f"{name}={shown(check(name, value))}")
        return value_in_force

    return refusing


def _reset(value_in_force: Value, check: Check) -> Check:
    def warning(name: str, value: Value) -> Value:
        if check(name, value) != value_in_force:
            current().warn("TRUNCATED_WRONG_VALUE", name, value)
        return value_in_force

    return warning


def _upper(name: str, value: Value) -> Value:
    return _text(name, value).upper()


def _lower(name: str, value: Value) -> Value:
    return _text(name, value).lower()


def _engine(name: str, value: Value) -> Value:
    from fauna.ddl.create_table import engine_name

    return None if value is None and name == "default_tmp_storage_engine" else engine_name(_text(name, value))


def _note_verbosity(name: str, value: Value) -> Value:
    """Accept names, or a number with one bit for each name; mariadb-dump sets 0."""
    if isinstance(value, int) and 0 <= value < 1 << len(_NOTES):
        return ",".join([kind for bit, kind in enumerate(_NOTES) if value >> bit & 1])
    if value is None:
        raise error("WRONG_VALUE_FOR_VAR", name, "NULL")
    given = set(_text(name, value).lower().split(",")) - {""}
    if not given <= {"all", *_NOTES}:
        raise error("WRONG_VALUE_FOR_VAR", name, value)
    return ",".join([kind for kind in _NOTES if kind in given or "all" in given])


def _real(name: str, value: Value) -> Value:
    if isinstance(value, (int, float)):
        return float(value)
    raise error("WRONG_TYPE_FOR_VAR", name)


def _duration(name: str, value: Value) -> Value:
    """Accept seconds, up to a year."""
    seconds = min(max(_real(name, value), 0.0), 31_536_000.0)
    if seconds != value:
        current().warn("TRUNCATED_WRONG_VALUE", name, f"{value:.15g}")
    return seconds


def _timestamp(name: str, value: Value) -> Value:
    """Accept seconds since 1970 within the TIMESTAMP range; 0 selects the clock."""
    seconds = _real(name, value)
    if not 0 <= seconds <= 2147483647:
        raise error("WRONG_VALUE_FOR_VAR", name, value)
    return seconds


def _text(name: str, value: Value) -> Value:
    return "" if value is None else str(value)


def _one_of(*choices: str) -> Callable[[str, Value], Value]:
    def check(name: str, value: Value) -> Value:
        if isinstance(value, int) and 0 <= value < len(choices):
            return choices[value]
        for choice in choices:
            if isinstance(value, str) and value.upper() == choice.upper():
                return choice
        raise error("WRONG_VALUE_FOR_VAR", name, value if value is not None else "NULL")

    return check


_AES_MODES: Final = [f"aes-{bits}-{mode}" for mode in ("ecb", "cbc", "ctr") for bits in (128, 192, 256)]
_SQL_MODE_MAX: Final = 1 << 16  # characters; all modes together have about 700
_MODES_NOT_SUPPORTED: Final = frozenset({
    "POSTGRESQL", "ORACLE", "MSSQL", "DB2", "MAXDB", "EMPTY_STRING_IS_NULL", "SIMULTANEOUS_ASSIGNMENT", "PAD_CHAR_TO_FULL_LENGTH",
    "IGNORE_BAD_TABLE_OPTIONS",
})  # fmt: skip


def sql_mode(name: str, value: Value) -> str:
    """Normalize a list of modes: expand combination modes, and use MySQL's order."""
    if isinstance(value, int):
        if value >> len(SQL_MODES):
            raise error("WRONG_VALUE_FOR_VAR", "sql_mode", value)
        value = ",".join([m for i, m in enumerate(SQL_MODES) if value >> i & 1])
    if not isinstance(value, str):
        raise error("WRONG_VALUE_FOR_VAR", "sql_mode", "NULL")
    if len(value) > _SQL_MODE_MAX:
        raise error("WRONG_VALUE_FOR_VAR", "sql_mode", value[:200])
    return _normalized_modes(value)


@lru_cache(maxsize=64)
def _normalized_modes(value: str) -> str:
    modes: set[str] = set()
    for part in value.split(","):
        mode = part.strip().upper()
        if not mode:
            continue
        if mode not in SQL_MODES:
            raise error("WRONG_VALUE_FOR_VAR", "sql_mode", part.strip())
        if mode in _MODES_NOT_SUPPORTED:
            raise error("NOT_SUPPORTED_YET", f"sql_mode={mode}")
        modes.update(_COMBINED.get(mode, (mode,)))
    return in_order(modes)


def _charset(name: str, value: Value) -> Value:
    if value is None:
        if name == "character_set_results":
            return None
        raise error("WRONG_VALUE_FOR_VAR", name, "NULL")
    return must_charset(COLLATIONS_BY_ID[value].charset if value in COLLATIONS_BY_ID else str(value)).name


def _client_charset(name: str, value: Value) -> Value:
    """Accept only a character set that encodes ASCII unchanged, as statements require."""
    charset = _charset(name, value)
    if charset in _NOT_FOR_CLIENTS:
        raise error("WRONG_VALUE_FOR_VAR", name, charset)
    return charset


_NOT_FOR_CLIENTS: Final = frozenset({"ucs2", "utf16", "utf16le", "utf32"})


def _tracked(name: str, value: Value) -> Value:
    """Accept variable names, or * for all."""
    if value is None:
        raise error("WRONG_VALUE_FOR_VAR", name, "NULL")
    names = [part.strip().lower() for part in str(value).split(",")]
    for each in names:
        if each and each != "*" and each not in VARIABLES:
            raise error("UNKNOWN_SYSTEM_VARIABLE", each)
    return "*" if "*" in names else ",".join(sorted(set(names) - {""}))


def _collation(name: str, value: Value) -> Value:
    if value is None:
        raise error("WRONG_VALUE_FOR_VAR", name, "NULL")
    return must_collation(COLLATIONS_BY_ID[value].name if value in COLLATIONS_BY_ID else str(value)).name


def _time_zone(name: str, value: Value) -> Value:
    text = str(value)
    return "SYSTEM" if text.upper() == "SYSTEM" else canonical_zone_name(text)


_TRACKED: Final = "autocommit,character_set_client,character_set_connection,character_set_results,time_zone"
_ISOLATIONS = ("READ-UNCOMMITTED", "READ-COMMITTED", "REPEATABLE-READ", "SERIALIZABLE")


def _isolation(name: str, value: Value) -> Value:
    return _one_of(*_ISOLATIONS)(name, value.replace(" ", "-") if isinstance(value, str) else value)


_ROWS: Final[tuple[Variable, ...]] = (
    Variable("auto_increment_increment", 1, check=_integer(1, 65535)),
    Variable("auto_increment_offset", 1, check=_integer(1, 65535)),
    Variable("autocommit", True, check=_boolean),
    Variable("big_tables", False, check=_boolean),
    Variable("block_encryption_mode", "aes-128-ecb", check=_one_of(*_AES_MODES)),
    Variable("character_set_client", "utf8mb4", check=_client_charset),
    Variable("character_set_connection", "utf8mb4", check=_charset),
    Variable("character_set_database", "utf8mb4", check=_charset),
    Variable("character_set_filesystem", "binary", check=_only("binary", _charset)),
    Variable("character_set_results", "utf8mb4", check=_charset),
    Variable("character_set_server", "utf8mb4", check=_charset),
    Variable("character_set_system", "utf8mb3", "global", read_only=True),
    Variable("check_constraint_checks", True, check=_only(True, _boolean)),
    Variable("collation_connection", "utf8mb4_general_ci", check=_collation),
    Variable("collation_database", "utf8mb4_general_ci", check=_collation),
    Variable("collation_server", "utf8mb4_general_ci", check=_collation),
    Variable("completion_type", "NO_CHAIN", check=_one_of("NO_CHAIN", "CHAIN", "RELEASE")),
    Variable("connect_timeout", 10, "global", _integer(2, 31536000)),
    Variable("default_storage_engine", "InnoDB", check=_engine),
    Variable("default_tmp_storage_engine", None, check=_engine),
    Variable("default_regex_flags", "", check=regex_flags),
    Variable("default_week_format", 0, check=_integer(0, 7)),
    Variable("div_precision_increment", 4, check=_integer(0, 38)),
    Variable("eq_range_index_dive_limit", 200, check=_integer(0, UINT64_MAX)),
    Variable("explicit_defaults_for_timestamp", True, check=_only(True, _boolean)),
    Variable("event_scheduler", "OFF", "global", _one_of("OFF", "ON")),
    Variable("foreign_key_checks", True, check=_boolean),
    Variable("ft_boolean_syntax", _FT_OPERATORS, "global", _one_of(_FT_OPERATORS)),
    Variable("ft_query_expansion_limit", 20, "global", read_only=True),
    Variable("ft_stopword_file", "(built-in)", "global", read_only=True),
    Variable("history_retention", FOREVER, "global", lambda _, value: retention_of(str(value))),
    Variable("ft_min_word_len", 4, "global", read_only=True),  # MyISAM's
    Variable("ft_max_word_len", 84, "global", read_only=True),
    Variable("general_log", False, "global", _only(False, _boolean)),
    Variable("gather_rows_max", 10_000_000, check=_integer(1, (1 << 63) - 1)),
    Variable("group_concat_max_len", 1048576, check=_integer(4, UINT64_MAX)),
    Variable("have_openssl", "YES", "global", read_only=True),
    Variable("have_ssl", "YES", "global", read_only=True),
    Variable("have_profiling", "NO", "global", read_only=True),
    Variable("have_query_cache", "NO", "global", read_only=True),
    Variable("hostname", "localhost", "global", read_only=True),
    Variable("idle_readonly_transaction_timeout", 0, check=_only(0, _integer(0, 31536000))),
    Variable("idle_transaction_timeout", 0, check=_integer(0, 31536000)),
    Variable("idle_write_transaction_timeout", 0, check=_only(0, _integer(0, 31536000))),
    Variable("init_connect", "", "global", _only("", _text)),
    Variable("innodb_autoinc_lock_mode", 2, "global", read_only=True),
    Variable("innodb_file_per_table", True, "global", _boolean),
    Variable("innodb_flush_log_at_trx_commit", 1, "global", _integer(1, 1)),
    Variable("innodb_ft_enable_stopword", True, check=_boolean),
    Variable("innodb_ft_min_token_size", 3, "global", read_only=True),
    Variable("innodb_ft_max_token_size", 84, "global", read_only=True),
    Variable("innodb_stats_auto_recalc", True, "global", _boolean),
    Variable("innodb_stats_persistent", True, "global", read_only=True),
    Variable("innodb_ft_server_stopword_table", None, "global"),
    Variable("innodb_ft_user_stopword_table", None),
    Variable("innodb_large_prefix", "ON", "global", read_only=True),
    Variable("innodb_lock_wait_timeout", 50, check=_integer(0, 100000000)),
    Variable("innodb_optimize_fulltext_only", False, "global", _boolean),
    Variable("innodb_page_size", 16384, "global", read_only=True),
    Variable("innodb_read_only", False, "global", read_only=True),
    Variable("innodb_snapshot_isolation", True, check=_boolean),
    Variable("innodb_strict_mode", True, check=_boolean),
    Variable("innodb_version", "10.11.14", "global", read_only=True),
    Variable("interactive_timeout", 28800, check=_integer(1, 31536000)),
    Variable("join_cache_level", 2, check=_integer(0, 8)),
    Variable("join_buffer_size", 262144, check=_integer(128, UINT64_MAX)),
    Variable("last_insert_id", 0, "session", _integer(0, UINT64_MAX)),
    Variable("identity", 0, "session", _integer(0, UINT64_MAX)),
    Variable("insert_id", 0, "session", _integer(0, UINT64_MAX)),
    Variable("lc_messages", "en_US", check=_reset("en_US", locale_name)),
    Variable("lc_time_names", "en_US", check=locale_name),
    Variable("license", "Apache-2.0", "global", read_only=True),
    Variable("local_infile", True, "global", _boolean),
    Variable("lock_wait_timeout", 86400, check=_integer(0, 31536000)),
    Variable("log_bin", False, "global", read_only=True),
    Variable("log_bin_trust_function_creators", False, "global", _boolean),
    Variable("binlog_format", "ROW", check=_one_of("MIXED", "STATEMENT", "ROW")),
    Variable("gtid_mode", "OFF", "global", read_only=True),
    Variable("log_warnings", 2, check=_integer(0, 9)),
    Variable("long_query_time", 10.0, check=_duration),
    Variable("low_priority_updates", False, check=_boolean),
    Variable("lower_case_file_system", False, "global", read_only=True),
    Variable("lower_case_table_names", 0, "global", read_only=True),
    Variable("mask_secrets", True, "session", _boolean),
    Variable("max_allowed_packet", 16777216, check=_integer(1024, 1073741824)),
    Variable("max_connections", 1200, "global", _integer(10, 100000)),
    Variable("max_error_count", 64, check=_integer(0, 65535)),
    Variable("max_execution_time", 0, check=_integer(0, UINT64_MAX)),
    Variable("max_heap_table_size", 16777216, check=_integer(16384, UINT64_MAX)),
    Variable("max_join_size", UINT64_MAX, check=_integer(1, UINT64_MAX)),
    Variable("max_length_for_sort_data", 1024, check=_integer(4, 8388608)),
    Variable("max_password_errors", 4294967295, "global", _integer(1, 4294967295)),
    Variable("max_prepared_stmt_count", 16382, "global", _integer(0, 4294967295)),
    Variable("max_sp_recursion_depth", 0, check=_integer(0, 255)),
    Variable("max_recursive_iterations", 1000, check=_integer(0, 4294967295)),
    Variable("max_sort_length", 1024, check=_integer(64, 8388608)),
    Variable("max_statement_time", 0.0, check=_duration),
    Variable("max_user_connections", 0, check=_only(0, _integer(0, 2147483647))),
    Variable("net_buffer_length", 16384, check=_integer(1024, 1048576)),
    Variable("net_read_timeout", 30, check=_integer(1, 31536000)),
    Variable("net_retry_count", 10, check=_integer(1, 4294967295)),
    Variable("net_write_timeout", 60, check=_integer(1, 31536000)),
    Variable("ngram_token_size", 2, "global", read_only=True),
    Variable("note_verbosity", "basic,explain", check=_note_verbosity),
    Variable("old_alter_table", False, check=_boolean),
    Variable("old_mode", "UTF8_IS_UTF8MB3", check=_only("UTF8_IS_UTF8MB3", _upper)),
    Variable("old_passwords", False, check=_only(False, _boolean)),
    Variable("optimizer_prune_level", 2, check=_integer(0, 2)),
    Variable("optimizer_search_depth", 62, check=_integer(0, 62)),
    Variable("optimizer_switch", "index_merge=on", check=_text),
    Variable("optimizer_trace", "enabled=off", check=_only("enabled=off", _lower)),
    Variable("optimizer_use_condition_selectivity", 4, check=_integer(1, 5)),
    Variable("performance_schema", False, "global", read_only=True),
    Variable("port", 3306, "global", read_only=True),
    Variable("https_port", 0, "global", read_only=True),
    Variable("ssl_cert", "", "global", read_only=True),
    Variable("profiling", False, check=_reset(False, _boolean)),
    Variable("protocol_version", 10, "global", read_only=True),
    Variable("pseudo_thread_id", 0, "session", _integer(0, UINT64_MAX)),
    Variable("query_cache_size", 0, "global", _integer(0, UINT64_MAX)),
    Variable("query_cache_type", "OFF", check=_one_of("OFF", "ON", "DEMAND")),
    Variable("query_cache_limit", 1048576, "global", _integer(0, UINT64_MAX)),
    Variable("rand_seed1", 0, "session", _only(0, _integer(0, UINT64_MAX))),
    Variable("rand_seed2", 0, "session", _only(0, _integer(0, UINT64_MAX))),
    Variable("plan_all_statements", False, check=_boolean),  # of a cluster: no statement passes through
    Variable("query_node", False, "global", read_only=True),  # this server is a cluster's query node
    Variable("read_buffer_size", 131072, check=_integer(8192, UINT64_MAX)),
    Variable("single_shard_snapshots", False, check=_boolean),  # of a cluster: a snapshot covers the first shard that is read
    Variable("read_from", "primary", check=_one_of("primary", "replica")),  # of a cluster
    Variable("read_only", False, "global", _boolean),
    Variable("server_id", 1, "global", _integer(1, 4294967295)),
    Variable("server_audit_logging", False, "global", _boolean),
    Variable("server_audit_events", "CONNECT,QUERY_DDL,QUERY_DCL", "global", audit_rules.events),
    Variable("server_audit_excl_users", "", "global", _text),
    Variable("server_audit_incl_users", "", "global", _text),
    Variable("server_audit_incl_tables", "", "global", audit_rules.table_patterns),
    Variable("server_audit_query_log_limit", 1024, "global", _integer(0, 65536)),
    Variable("session_track_schema", True, check=_boolean),
    Variable("session_track_state_change", False, check=_boolean),
    Variable("session_track_system_variables", _TRACKED, check=_tracked),
    Variable("session_track_transaction_info", "OFF", check=_only("OFF", _one_of("OFF", "STATE", "CHARACTERISTICS"))),
    Variable("show_compatibility_56", False, check=_boolean),
    Variable("skip_networking", False, "global", read_only=True),
    Variable("skip_name_resolve", True, "global", read_only=True),
    Variable("socket", "", "global", read_only=True),
    Variable("sort_buffer_size", 2097152, check=_integer(1024, UINT64_MAX)),
    Variable("sql_auto_is_null", False, check=_only(False, _boolean)),
    Variable("sql_big_selects", True, check=_boolean),
    Variable("sql_buffer_result", False, check=_boolean),
    Variable("sql_log_bin", True, "session", _boolean),
    Variable("sql_log_off", False, check=_boolean),
    Variable("sql_mode", SQL_MODE_DEFAULT, check=sql_mode),
    Variable("sql_notes", True, check=_boolean),
    Variable("sql_quote_show_create", True, check=_boolean),
    Variable("sql_safe_updates", False, check=_boolean),
    Variable("sql_select_limit", UINT64_MAX, check=_integer(0, UINT64_MAX)),
    Variable("sql_warnings", False, check=_boolean),
    Variable("storage_engine", "InnoDB", check=_engine),
    Variable("standard_compliant_cte", True, check=_only(True, _boolean)),
    Variable("system_time_zone", system_zone_name(), "global", read_only=True),
    Variable("system_versioning_alter_history", "ERROR", check=_text),
    Variable("system_versioning_asof", "DEFAULT", check=_text),  # in UTC: see session.as_of
    Variable("table_definition_cache", 400, "global", _integer(400, 2097152)),
    Variable("table_open_cache", 2000, "global", _integer(1, 1048576)),
    Variable("thread_cache_size", 256, "global", _integer(0, 16384)),
    Variable("thread_handling", "one-thread-per-connection", "global", read_only=True),
    Variable("time_zone", "SYSTEM", check=_time_zone),
    Variable("timestamp", 0.0, "session", _timestamp),
    Variable("tmp_table_size", 16777216, check=_integer(1024, UINT64_MAX)),
    Variable("tmpdir", "/tmp", "global", read_only=True),
    Variable("transaction_alloc_block_size", 8192, check=_integer(1024, 131072)),
    Variable("transaction_isolation", "REPEATABLE-READ", check=_isolation),
    Variable("transaction_read_only", False, check=_boolean),
    Variable("tx_isolation", "REPEATABLE-READ", check=_isolation),
    Variable("tx_read_only", False, check=_boolean),
    Variable("unique_checks", True, check=_boolean),
    Variable("updatable_views_with_limit", "YES", check=_only("YES", _one_of("NO", "YES"))),
    Variable("use_stat_tables", "PREFERABLY_FOR_QUERIES", check=_text),
    Variable("version", SERVER_VERSION, "global", read_only=True),
    Variable("version_comment", "FaunaDB", "global", read_only=True),
    Variable("version_compile_machine", "x86_64", "global", read_only=True),
    Variable("version_compile_os", "Linux", "global", read_only=True),
    Variable("version_ssl_library", "OpenSSL", "global", read_only=True),
    Variable("wait_timeout", 28800, check=_integer(1, 31536000)),
    Variable("warning_count", 0, "session", read_only=True),
    Variable("error_count", 0, "session", read_only=True),
    Variable("in_transaction", 0, "session", read_only=True),
    Variable("last_commit", "", "session", read_only=True),
    Variable("wsrep_on", False, check=_only(False, _boolean)),
    Variable("expensive_subquery_limit", 100, check=_integer(0, UINT64_MAX)),
    Variable("sql_if_exists", False, check=_boolean),
    Variable("character_sets_dir", "", "global", read_only=True),
    Variable("datadir", "", "global", read_only=True),
    Variable("basedir", "", "global", read_only=True),
    Variable("require_secure_transport", False, "global", read_only=True),
    # Monitoring tools read and set these; they have no effect.
    Variable("innodb_buffer_pool_size", 134217728, "global", read_only=True),
    Variable("concurrent_insert", "AUTO", "global", read_only=True),
    Variable("innodb_log_buffer_size", 16777216, "global", read_only=True),
    Variable("key_cache_block_size", 1024, "global", read_only=True),
    Variable("log_error", "", "global", read_only=True),
    Variable("log_output", "FILE", "global", read_only=True),
    Variable("open_files_limit", 0, "global", read_only=True),
    Variable("slow_launch_time", 2, "global", _integer(0, 31536000)),
    Variable("innodb_log_file_size", 100663296, "global", read_only=True),
    Variable("key_buffer_size", 0, "global", read_only=True),
    Variable("log_slow_filter", "", check=_reset("", _text)),
    Variable("log_slow_verbosity", "", check=_reset("", _text)),
    Variable("read_rnd_buffer_size", 262144, check=_integer(1, UINT64_MAX)),
    Variable("slow_query_log", False, check=_boolean),
    Variable("thread_stack", 299008, "global", read_only=True),
    Variable("userstat", False, "global", read_only=True),
    Variable("net_buffer_size", 16384, check=_integer(1024, 1048576)),
)
VARIABLES: Final[Mapping[str, Variable]] = {v.name: v for v in _ROWS}
INERT: Final[Mapping[str, tuple[str, ...]]] = {
    "tunes MariaDB's optimizer, memory or storage, never a result": tuple("""
        big_tables eq_range_index_dive_limit expensive_subquery_limit innodb_file_per_table innodb_optimize_fulltext_only
        innodb_strict_mode join_buffer_size low_priority_updates max_heap_table_size max_sort_length net_buffer_length
        net_buffer_size net_retry_count optimizer_prune_level optimizer_search_depth optimizer_switch query_cache_limit
        query_cache_size query_cache_type read_buffer_size read_rnd_buffer_size slow_launch_time sort_buffer_size
        sql_buffer_result table_definition_cache table_open_cache thread_cache_size tmp_table_size transaction_alloc_block_size
        use_stat_tables max_length_for_sort_data old_alter_table join_cache_level optimizer_use_condition_selectivity""".split()),
    "concerns a log that is off: the binary or the general log": (
        "binlog_format", "log_bin_trust_function_creators", "log_warnings", "server_id", "sql_log_bin", "sql_log_off",
    ),
    "permits what is always allowed, or allows skipping a check that is always made": (
        "show_compatibility_56", "system_versioning_alter_history", "unique_checks",
    ),
}  # fmt: skip
"""Variables that accept any value because no result depends on them, by reason."""
# Alternative names of variables.
SYNONYMS: Final = {
    "tx_isolation": "transaction_isolation",
    "tx_read_only": "transaction_read_only",
    "identity": "last_insert_id",
    "storage_engine": "default_storage_engine",
}
_BY_NAME: Final = {name: VARIABLES[SYNONYMS.get(name, name)] for name in VARIABLES}


def must_variable(name: str) -> Variable:
    """Return the variable of that name; raise error 1193 if it is unknown."""
    found = _BY_NAME.get(name) or _BY_NAME.get(name.lower())
    if found is None:
        _, dot, rest = name.rpartition(".")
        if dot and rest.lower() in VARIABLES:
            raise error("VARIABLE_IS_NOT_STRUCT", rest)
        raise error("UNKNOWN_SYSTEM_VARIABLE", name)
    return found


def shown(value: Value) -> str:
    """Format a value as SHOW VARIABLES prints it."""
    if isinstance(value, bool):
        return "ON" if value else "OFF"
    if isinstance(value, float):
        return f"{value:.6f}"
    return "" if value is None else str(value)
