"""The errors that a client can see, with MySQL's numbers and SQLSTATEs.

    FaunaError
    ├── SqlError            the statement failed; the connection stays open
    │   ├── RetryableError  the transaction may succeed if it is retried (1205, 1213)
    │   └── FatalError      the connection is closed afterwards (1040, 1045, 1153, 1158, 1927 …)
    └── StartError          the server or the embedded database cannot open its data directory
        └── InUse           another process has it open

Deterministic errors (a syntax error, a duplicate key) recur on every attempt; `retryable` marks those that may not. Messages
copy MariaDB's, because ORMs parse them. The numbers are those of the MariaDB Knowledge Base, "MariaDB Error Codes".
"""

from __future__ import annotations

from typing import Final

REPAIR_ADVICE: Final = "Stop the database and run `faunadb repair --data DIR`, or restore a backup"
"""The remedy for damaged data, as messages give it."""


class FaunaError(Exception):
    """Base of all errors raised on purpose."""


class StartError(FaunaError):
    """The data directory cannot be opened: in use, newer, damaged or not writable.  `hint` says what to do."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message if not hint else f"{message} ({hint})")
        self.message = message
        self.hint = hint


class InUse(StartError):
    """Another process has the data directory open."""


class SqlError(FaunaError):
    """The failure of a statement.

    errno      MySQL's error number
    sqlstate   five characters
    message    the error text, in MariaDB's words
    retryable  the transaction may succeed if it is retried
    tables     (database, name) of the tables that the message names after its first parenthesis; they must be hidden from
               accounts that may not see them
    in_row     the number of the VALUES row that could not be parsed or bound; 0 for other errors
    catchable  a routine's handler may catch it
    """

    retryable: bool = False
    catchable: bool = True
    in_row: int = 0
    tables: tuple[tuple[str, str], ...] = ()

    def __init__(self, errno: int, sqlstate: str, message: str) -> None:
        super().__init__(f"{errno} ({sqlstate}): {message}")
        self.errno = errno
        self.sqlstate = sqlstate
        self.message = message


class RetryableError(SqlError):
    retryable = True


class FatalError(SqlError):
    """An error after which the server closes the connection."""


# name -> (errno, SQLSTATE, MariaDB's text).  One row per condition; raise with `error("NAME", …)`.
CONDITIONS: Final[dict[str, tuple[int, str, str]]] = {
    "CANT_CREATE_TABLE": (1005, "HY000", 'Can\'t create table `{}`.`{}` (errno: {} "{}")'),
    "DB_CREATE_EXISTS": (1007, "HY000", "Can't create database '{}'; database exists"),
    "DB_DROP_EXISTS": (1008, "HY000", "Can't drop database '{}'; database doesn't exist"),
    "CHECKREAD": (1020, "HY000", "Record has changed since last read in table '{}'"),
    "DISK_FULL": (1021, "HY000", "Disk full ({}); the change was rolled back. Free some space and try again"),
    "DISK_FULL_IN_TRANSACTION": (
        1021,
        "HY000",
        "Disk full ({}); the whole transaction was rolled back. Free some space and run it again",
    ),
    "GET_ERRNO": (1030, "HY000", 'Got error {} "{}" from storage engine {}'),
    "CON_COUNT": (1040, "08004", "Too many connections"),
    "OUT_OF_RESOURCES": (1041, "HY000", "Out of memory: {}"),
    "HANDSHAKE": (1043, "08S01", "Bad handshake"),
    "DBACCESS_DENIED": (1044, "42000", "Access denied for user '{}'@'{}' to database '{}'"),
    "ACCESS_DENIED": (1045, "28000", "Access denied for user '{}'@'{}' (using password: {})"),
    "NO_DB": (1046, "3D000", "No database selected"),
    "UNKNOWN_COM": (1047, "08S01", "Unknown command"),
    "BAD_NULL": (1048, "23000", "Column '{}' cannot be null"),
    "BAD_DB": (1049, "42000", "Unknown database '{}'"),
    "TABLE_EXISTS": (1050, "42S01", "Table '{}' already exists"),
    "BAD_TABLE": (1051, "42S02", "Unknown table '{}'"),
    "NON_UNIQ": (1052, "23000", "Column '{}' in {} is ambiguous"),
    "BAD_FIELD": (1054, "42S22", "Unknown column '{}' in '{}'"),
    "WRONG_FIELD_WITH_GROUP": (1055, "42000", "'{}' isn't in GROUP BY"),
    "WRONG_GROUP_FIELD": (1056, "42000", "Can't group on '{}'"),
    "WRONG_VALUE_COUNT": (1058, "21S01", "Column count doesn't match value count"),
    "TOO_LONG_IDENT": (1059, "42000", "Identifier name '{}' is too long"),
    "DUP_FIELDNAME": (1060, "42S21", "Duplicate column name '{}'"),
    "DUP_KEYNAME": (1061, "42000", "Duplicate key name '{}'"),
    "DUP_ENTRY": (1062, "23000", "Duplicate entry '{}' for key '{}'"),
    "WRONG_FIELD_SPEC": (1063, "42000", "Incorrect column specifier for column '{}'"),
    "PARSE": (
        1064,
        "42000",
        "You have an error in your SQL syntax; check the manual that corresponds to your "
        "FaunaDB server version for the right syntax to use near '{}' at line {}",
    ),
    "EMPTY_QUERY": (1065, "42000", "Query was empty"),
    "NONUNIQ_TABLE": (1066, "42000", "Not unique table/alias: '{}'"),
    "INVALID_DEFAULT": (1067, "42000", "Invalid default value for '{}'"),
    "MULTIPLE_PRI_KEY": (1068, "42000", "Multiple primary key defined"),
    "KEY_COLUMN_DOES_NOT_EXIST": (1072, "42000", "Key column '{}' doesn't exist in table"),
    "TOO_BIG_FIELDLENGTH": (1074, "42000", "Column length too big for column '{}' (max = {}); use BLOB or TEXT instead"),
    "WRONG_AUTO_KEY": (
        1075,
        "42000",
        "Incorrect table definition; there can be only one auto column and it must be defined as a key",
    ),
    "CANT_REMOVE_ALL_FIELDS": (1090, "42000", "You can't delete all columns with ALTER TABLE; use DROP TABLE instead"),
    "NO_SUCH_THREAD": (1094, "HY000", "Unknown thread id: {}"),
    "NO_TABLES_USED": (1096, "HY000", "No tables used"),
    "WRONG_DB_NAME": (1102, "42000", "Incorrect database name '{}'"),
    "WRONG_TABLE_NAME": (1103, "42000", "Incorrect table name '{}'"),
    "UNKNOWN_ERROR": (1105, "HY000", "{}"),
    "TOO_MANY_HASHES": (
        1104,
        "42000",
        "More than {1} rows match the other conditions and need a comparison with the HASHED column {0}; each "
        "comparison takes as long as a login: {2}",
    ),
    "HASH_NEEDS_ROOM": (
        1246,
        "HY000",
        "The HASHED column '{0}' was declared with {1} characters, but was created with {2}, because it stores the "
        "hash, not the text",
    ),
    "PLAIN_PASSWORD": (
        1105,
        "HY000",
        "Column '{}' stores passwords in plain text; declare it HASHED to store a hash that can still be compared",
    ),
    "SECRET_IN_PLAIN": (
        1105,
        "HY000",
        "Column '{}' is not ENCRYPTED, but receives the values of the ENCRYPTED column '{}' in plain text",
    ),
    "WAS_PLAIN": (
        1105,
        "HY000",
        "The earlier values of column '{}' are still in the history of the table and in backups, as they were written",
    ),
    "HASH_GIVEN": (
        1366,
        "22007",
        "The value for the HASHED column {} is already a hash; a hash is stored unchanged only under the sql_mode "
        "NO_AUTO_VALUE_ON_ZERO, which dumps set",
    ),
    "MASK_GIVEN": (
        1366,
        "22007",
        "The value for column {} is not real data but the mask that accounts without the DECRYPT privilege see",
    ),
    "NULL_MASK_GIVEN": (
        1366,
        "22007",
        "NULL would erase column {}, whose values appear as NULL without the DECRYPT privilege; leave the column out of the "
        "statement, or clear it with DEFAULT",
    ),
    "UNKNOWN_TABLE": (1109, "42S02", "Unknown table '{}' in {}"),
    "FIELD_SPECIFIED_TWICE": (1110, "42000", "Column '{}' specified twice"),
    "INVALID_GROUP_FUNC_USE": (1111, "HY000", "Invalid use of group function"),
    "TABLE_MUST_HAVE_COLUMNS": (1113, "42000", "A table must have at least 1 column"),
    "UNKNOWN_CHARACTER_SET": (1115, "42000", "Unknown character set: '{}'"),
    "TOO_MANY_TABLES": (1116, "HY000", "Too many tables; FaunaDB can only use 64 tables in a join"),
    "TOO_MANY_FIELDS": (1117, "42000", "Too many columns"),
    "WRONG_VALUE_COUNT_ON_ROW": (1136, "21S01", "Column count doesn't match value count at row {}"),
    "REGEXP": (1139, "42000", "Regex error '{}'"),
    "MIX_OF_GROUP_FUNC_AND_FIELDS": (
        1140,
        "42000",
        "Mixing of GROUP columns (MIN(),MAX(),COUNT(),...) with no GROUP columns is illegal if there is no GROUP BY clause",
    ),
    "TABLEACCESS_DENIED": (1142, "42000", "{} command denied to user '{}'@'{}' for table `{}`.`{}`"),
    "COLUMNACCESS_DENIED": (1143, "42000", "{} command denied to user '{}'@'{}' for column '{}' in table '{}'"),
    "NO_SUCH_TABLE": (1146, "42S02", "Table '{}.{}' doesn't exist"),
    "TOO_LONG_STRING": (1162, "42000", "Result string is longer than 'max_allowed_packet' bytes"),
    "SERVER_SHUTDOWN": (1053, "08S01", "Server shutdown in progress"),
    "REQUEST_TOO_LARGE": (
        1153,
        "HY000",
        "A row takes {:,} bytes in the query node's request to a data node, whose 'max_allowed_packet' is {:,}. "
        "Write less at once, or raise that setting on the data nodes",
    ),
    "NET_PACKET_TOO_LARGE": (1153, "08S01", "Got a packet bigger than 'max_allowed_packet' bytes"),
    "NET_READ_ERROR": (1158, "08S01", "Got an error reading communication packets"),
    "NET_READ_INTERRUPTED": (1159, "08S01", "Got timeout reading communication packets"),
    "RECORD_TOO_LARGE": (
        1153,
        "08S01",
        "A record of the file is longer than {} bytes: check that its line terminators and quotes match the statement",
    ),
    "NET_PACKETS_OUT_OF_ORDER": (1156, "08S01", "Got packets out of order"),
    "WRONG_COLUMN_NAME": (1166, "42000", "Incorrect column name '{:.100}'"),
    "BLOB_KEY_WITHOUT_LENGTH": (1170, "42000", "BLOB/TEXT column '{}' used in key specification without a key length"),
    "TOO_MANY_ROWS": (1172, "42000", "Result consisted of more than one row"),
    "KEY_DOES_NOT_EXIST": (1176, "42000", "Key '{}' doesn't exist in table '{}'"),
    "UNKNOWN_SYSTEM_VARIABLE": (1193, "HY000", "Unknown system variable '{}'"),
    "CRASHED_ON_USAGE": (1194, "HY000", f"A page of the database file is damaged ({{}}). {REPAIR_ADVICE}"),
    "LOCK_WAIT_TIMEOUT": (1205, "HY000", "Lock wait timeout exceeded; try restarting transaction"),
    "UNRESOLVED_TABLE_LOCK": (3568, "HY000", "Unresolved table name `{}` in locking clause."),
    "STMT_HAS_NO_OPEN_CURSOR": (1421, "HY000", "The statement ({}) has no open cursor"),
    "WRONG_ARGUMENTS": (1210, "HY000", "Incorrect arguments to {}"),
    "SNAPSHOT_CONFLICT": (
        1213,
        "40001",
        "Deadlock found when trying to get lock; try restarting transaction. A row has changed since this transaction's "
        "snapshot; with innodb_snapshot_isolation=OFF its latest version is used instead",
    ),
    "LOCK_DEADLOCK": (1213, "40001", "Deadlock found when trying to get lock; try restarting transaction"),
    "FUNCTION_NOT_DEFINED": (1128, "HY000", "Function '{}' is not defined"),
    "FT_MATCHING_KEY_NOT_FOUND": (1191, "HY000", "Can't find FULLTEXT index matching the column list"),
    "SPATIAL_CANT_HAVE_NULL": (1252, "42000", "All parts of a SPATIAL index must be NOT NULL"),
    "BAD_FT_COLUMN": (1283, "HY000", "Column '{}' cannot be part of FULLTEXT index"),
    "INNODB_NO_FT_TEMP_TABLE": (1796, "HY000", "Cannot create FULLTEXT index on temporary InnoDB table"),
    "WRONG_FK_DEF": (1239, "42000", "Incorrect foreign key definition for '{}': {}"),
    "ROW_IS_REFERENCED": (1451, "23000", "Cannot delete or update a parent row: a foreign key constraint fails ({})"),
    "NO_REFERENCED_ROW": (1452, "23000", "Cannot add or update a child row: a foreign key constraint fails ({})"),
    "WRONG_NUMBER_OF_COLUMNS_IN_SELECT": (1222, "21000", "The used SELECT statements have a different number of columns"),
    "SPECIFIC_ACCESS_DENIED": (1227, "42000", "Access denied; you need (at least one of) the {} privilege(s) for this operation"),
    "LOCAL_VARIABLE": (1228, "HY000", "Variable '{}' is a SESSION variable and can't be used with SET GLOBAL"),
    "GLOBAL_VARIABLE": (1229, "HY000", "Variable '{}' is a GLOBAL variable and should be set with SET GLOBAL"),
    "WRONG_RETENTION": (
        1231,
        "42000",
        "SYSTEM_VERSIONING_RETENTION can't be set to '{}': write '90 days' (or seconds, minutes, "
        "hours, weeks, months, years), or 'forever'",
    ),
    "WRONG_VALUE_FOR_VAR": (1231, "42000", "Variable '{}' can't be set to the value of '{}'"),
    "WRONG_TYPE_FOR_VAR": (1232, "42000", "Incorrect argument type to variable '{}'"),
    "CANT_USE_OPTION_HERE": (1234, "42000", "Incorrect usage/placement of '{}'"),
    "WRONG_SPVAR_TYPE_IN_LIMIT": (1691, "HY000", "A variable of a non-integer based type in LIMIT clause"),
    "TABLE_NOT_LOCKED": (1100, "HY000", "Table '{}' was not locked with LOCK TABLES"),
    "TOO_BIG_SELECT": (
        1104,
        "42000",
        "The SELECT would examine more than MAX_JOIN_SIZE rows; check your WHERE and use SET SQL_BIG_SELECTS=1 or "
        "SET MAX_JOIN_SIZE=# if the SELECT is okay",
    ),
    "TOO_MANY_GATHERED_ROWS": (
        1104,
        "42000",
        "The query would gather more than {} rows of a table from the shards; add a condition, join on the shard key or raise "
        "gather_rows_max (table {})",
    ),
    "UPDATE_WITHOUT_KEY_IN_SAFE_MODE": (
        1175,
        "HY000",
        "You are using safe update mode and you tried to update a table without a WHERE that uses a KEY column",
    ),
    "LOCK_OR_ACTIVE_TRANSACTION": (
        1192,
        "HY000",
        "Can't execute the given command because you have active locked tables or an active transaction",
    ),
    "CANT_UPDATE_WITH_READLOCK": (1223, "HY000", "Can't execute the query because you have a conflicting read lock"),
    "TABLE_NOT_LOCKED_FOR_WRITE": (1099, "HY000", "Table '{}' was locked with a READ lock and can't be updated"),
    "VERS_NOT_VERSIONED": (4124, "HY000", "Table `{}` is not system-versioned"),
    "CANNOT_FIND_MASTER_KEY": (
        3185,
        "HY000",
        "Can't find master key: ENCRYPTED columns need one; set master_key_file, master_key_command or "
        "FAUNADB_MASTER_KEY, and start the server again",
    ),
    "ANOTHER_MASTER_KEY": (
        3185,
        "HY000",
        "Can't find master key: the configured key is {}, but the encrypted columns were written with {}",
    ),
    "ENCRYPTED_VALUE_DAMAGED": (
        1105,
        "HY000",
        "{} cannot be decrypted: the stored value was altered or belongs elsewhere; run faunadb verify",
    ),
    "NOT_SUPPORTED_YET": (1235, "42000", "This version of FaunaDB doesn't yet support '{}'"),
    "INCORRECT_GLOBAL_LOCAL_VAR": (1238, "HY000", "Variable '{}' is a {} variable"),
    "OPERAND_COLUMNS": (1241, "21000", "Operand should contain {} column(s)"),
    "SUBQUERY_NO_1_ROW": (1242, "21000", "Subquery returns more than 1 row"),
    "UNKNOWN_STMT_HANDLER": (1243, "HY000", "Unknown prepared statement handler ({}) given to {}"),
    "NOT_SUPPORTED_AUTH_MODE": (
        1251,
        "08004",
        "Client does not support authentication protocol requested by server; consider upgrading MariaDB client",
    ),
    "ILLEGAL_REFERENCE": (1247, "42S22", "Reference '{}' not supported ({})"),
    "DERIVED_MUST_HAVE_ALIAS": (1248, "42000", "Every derived table must have its own alias"),
    "TABLENAME_NOT_ALLOWED_HERE": (1250, "42000", "Table '{}' from one of the SELECTs cannot be used in {}"),
    "WRONG_FIELD_TERMINATORS": (1083, "42000", "Field separator argument is not what is expected; check the manual"),
    "BLOBS_AND_NO_TERMINATED": (1084, "42000", "You can't use fixed rowlength with BLOBs; please use 'fields terminated by'"),
    "LOAD_FROM_FIXED_SIZE_ROWS_TO_VAR": (1409, "HY000", "Can't load value from file with fixed size rows to variable"),
    "WARN_NON_ASCII_SEPARATOR": (1638, "HY000", "Non-ASCII separator arguments are not fully supported"),
    "WARN_TOO_FEW_RECORDS": (1261, "01000", "Row {} doesn't contain data for all columns"),
    "WARN_TOO_MANY_RECORDS": (1262, "01000", "Row {} was truncated; it contained more data than there were input columns"),
    "WARN_NULL_TO_NOTNULL": (1263, "22004", "Column set to default value; NULL supplied to NOT NULL column '{}' at row {}"),
    "WARN_DATA_OUT_OF_RANGE": (1264, "22003", "Out of range value for column '{}' at row {}"),
    "WARN_DATA_TRUNCATED": (1265, "01000", "Data truncated for column '{}' at row {}"),
    "CANT_AGGREGATE_3_COLLATIONS": (1270, "HY000", "Illegal mix of collations ({},{}), ({},{}), ({},{}) for operation '{}'"),
    "CANT_AGGREGATE_N_COLLATIONS": (1271, "HY000", "Illegal mix of collations for operation '{}'"),
    "INVALID_JSON_TEXT_IN_PARAM": (3141, "22032", "Invalid JSON text in argument {} to function {}"),
    "MISSING_JSON_VALUE": (3966, "22035", "No value was found by '{}' on the specified path."),
    "MULTIPLE_JSON_VALUES": (3967, "22034", "More than one value was found by '{}' on the specified path."),
    "CANT_AGGREGATE_COLLATIONS": (1267, "HY000", "Illegal mix of collations ({},{}) and ({},{}) for operation '{}'"),
    "VARIABLE_IS_NOT_STRUCT": (1272, "HY000", "Variable '{}' is not a variable component (can't be used as XXXX.variable_name)"),
    "UNKNOWN_COLLATION": (1273, "HY000", "Unknown collation: '{}'"),
    "COLLATION_CHARSET_MISMATCH": (1253, "42000", "COLLATION '{}' is not valid for CHARACTER SET '{}'"),
    "SP_FETCH_NO_DATA": (1329, "02000", "No data - zero rows fetched, selected, or processed"),
    "KEY_NOT_FOUND": (1032, "HY000", "Can't find record in '{}'"),
    "NO_SUCH_ROW": (1032, "HY000", "Table '{}' has no history of a row with the key {}"),
    "NO_ROW_KEY": (1032, "HY000", "Table '{}' has no encryption keys for row {}: the row never existed, or has been shredded"),
    "WRONG_POSITION": (1236, "HY000", "Incorrect position in the change stream: '{}' ({})"),
    "UNKNOWN_STORAGE_ENGINE": (1286, "42000", "Unknown storage engine '{}'"),
    "TRUNCATED_WRONG_VALUE": (1292, "22007", "Truncated incorrect {} value: '{}'"),
    "INCORRECT_VALUE": (1292, "22007", "Incorrect {} value: '{}' for column `{}`.`{}`.`{}` at row {}"),
    "READ_SEVERAL_COMMITS": (
        1020,
        "HY000",
        "The query cannot read one committed state, because {}; run it again, or use REPEATABLE READ",
    ),
    "ROWS_HAVE_CHANGED": (1020, "HY000", "Record has changed since transaction '{}': {}"),
    "CANNOT_UNDO": (1235, "42000", "Transaction '{}' cannot be undone: {}"),
    "NO_SUCH_TRANSACTION": (1397, "XAE04", "XAER_NOTA: Unknown transaction '{}'; fauna.transactions lists them"),
    "NO_LEDGER": (1429, "HY000", "No ledger of shard {} has the history up to {} UTC ({})"),
    "LEDGER_LOST": (1429, "HY000", "The ledger of {} has failed ({}); repeat the statement"),
    "IN_HISTORY_GAP": (1525, "HY000", "The table's rows are not known, because its history has a gap {}"),
    "HISTORY_GAP": (1525, "HY000", "Row versions may be missing or inexact, because the history has a gap {}"),
    "PAST_VALUE_UNFIT": (1525, "HY000", "An old value of column '{}' does not fit its later type; read it with AS OF"),
    "FUNCTION_OF_PRESENT": (
        1525,
        "HY000",
        "FOR SYSTEM_TIME does not reach into the function {}.{}, which reads tables or has been redefined since; "
        "query its tables directly, or set system_versioning_asof",
    ),
    "RANGE_INCOMPLETE": (1525, "HY000", "A range of this table's history cannot start before {} UTC, because {}"),
    "HISTORY_NOT_FOLLOWED": (
        1142,
        "42000",
        "The row policies of '{}.{}' cannot be applied to that time, because its rows have since been given another placement",
    ),
    "ALREADY_UNDONE": (1020, "HY000", "Transaction '{}' has already been undone{}"),
    "PROOF_DISCLOSES": (
        1143,
        "42000",
        "The proof would disclose a column of table '{}' that has been dropped, hashed or encrypted; prove the block instead",
    ),
    "WRONG_SYSTEM_TIME": (1525, "HY000", "Incorrect SYSTEM_TIME value: '{}' ({})"),
    "WRONG_VALUE": (1292, "22007", "Incorrect {} value: '{}'"),
    "INVALID_ON_UPDATE": (1294, "HY000", "Invalid ON UPDATE clause for '{}' column"),
    "UNKNOWN_EXPLAIN_FORMAT": (1791, "HY000", "Unknown {} format name: '{}'"),
    "UNSUPPORTED_PS": (1295, "HY000", "This command is not supported in the prepared statement protocol yet"),
    "UNKNOWN_TIME_ZONE": (1298, "HY000", "Unknown or incorrect time zone: '{}'"),
    "CANNOT_CONVERT_CHARACTER": (1977, "HY000", "Cannot convert '{}' character 0x{} to '{}'"),
    "INVALID_CHARACTER_STRING": (1300, "HY000", "Invalid {} character string: '{}'"),
    "WRONG_NAME_FOR_POLICY": (1103, "42000", "Incorrect policy name '{}'"),
    "POLICY_COLUMN_CANNOT_DROP": (
        1828,
        "HY000",
        "Cannot drop or rename column '{}': needed by row policy '{}'. Change or drop the policy first",
    ),
    "POLICY_CHANGES_MEANING": (
        1828,
        "HY000",
        "The statement could change what '{}' refers to in row policy '{}' of table '{}.{}'; change the policy first",
    ),
    "POLICY_RECURSION": (1462, "HY000", "Infinite recursion detected in policy for table '{}'"),
    "POLICY_HOLDS": (1142, "42000", "{} affects all rows, but this account is subject to row policies on table `{}`.`{}`"),
    "POLICY_INVALID": (1356, "HY000", "Row policy '{}' of table '{}.{}' cannot be applied: {}"),
    "POLICY_INCOMPLETE": (
        1356,
        "HY000",
        "A row policy cannot be applied, because its result would be cut by {}; raise that limit",
    ),
    "POLICY_REFUSES_ROW": (1369, "44000", "New row violates row-level security policy for table '{}.{}'"),
    "POLICY_REFUSES_CHANGE": (
        1369,
        "44000",
        "A row with the same key cannot be changed under the row-level security policy for table '{}.{}'",
    ),
    "SP_DOES_NOT_EXIST": (1305, "42000", "{} {} does not exist"),
    "QUERY_INTERRUPTED": (1317, "70100", "Query execution was interrupted"),
    "NONUPDATEABLE_COLUMN": (1348, "HY000", "Column '{}' is not updatable"),
    "VIEW_NONUPD_CHECK": (1368, "HY000", "CHECK OPTION on non-updatable view `{}`.`{}`"),
    "VIEW_CHECK_FAILED": (1369, "44000", "CHECK OPTION failed `{}`.`{}`"),
    "VIEW_MULTIUPDATE": (1393, "HY000", "Can not modify more than one base table through a join view '{}.{}'"),
    "VIEW_NO_INSERT_FIELD_LIST": (1394, "HY000", "Can not insert into join view '{}.{}' without fields list"),
    "VIEW_DELETE_MERGE_VIEW": (1395, "HY000", "Can not delete from join view '{}.{}'"),
    "NO_DEFAULT_FOR_VIEW_FIELD": (1423, "HY000", "Field of view '{}.{}' underlying table doesn't have a default value"),
    "UPDATE_TABLE_USED": (
        1093,
        "HY000",
        "Table '{}' is specified twice, both as a target for '{}' and as a separate source for data",
    ),
    "VIEW_PREVENT_UPDATE": (1443, "HY000", "The definition of table '{}' prevents operation {} on table '{}'"),
    "MULTI_UPDATE_KEY_CONFLICT": (
        1706,
        "HY000",
        "Primary key/partition key update is not allowed since the table is updated both as '{}' and '{}'",
    ),
    "CHECK_CONSTRAINT_NOT_FOUND": (3821, "HY000", "Check constraint '{}' is not found in the table."),
    "INVISIBLE_WITHOUT_DEFAULT": (4108, "HY000", "Invisible column `{}` must have a default value"),
    "UNKNOWN_ALTER_ALGORITHM": (1800, "HY000", "Unknown ALGORITHM '{}'"),
    "UNKNOWN_ALTER_LOCK": (1801, "HY000", "Unknown LOCK type '{}'"),
    "NON_INSERTABLE_TABLE": (1471, "HY000", "The target table {} of the {} is not insertable-into"),
    "NON_UPDATABLE_TABLE": (1288, "HY000", "The target table {} of the {} is not updatable"),
    "WRONG_OBJECT": (1347, "HY000", "'{}.{}' is not of type '{}'"),
    "VIEW_INVALID": (
        1356,
        "HY000",
        "View '{}.{}' references invalid table(s) or column(s) or function(s) or definer/invoker of view lack rights to use them",
    ),
    "FK_DEPTH_EXCEEDED": (3008, "HY000", "Foreign key cascade delete/update exceeds max depth of {}"),
    "NO_DEFAULT_FOR_FIELD": (1364, "HY000", "Field '{}' doesn't have a default value"),
    "DIVISION_BY_ZERO": (1365, "22012", "Division by 0"),
    "INCORRECT_FIELD_VALUE": (1366, "22007", "Incorrect {} value: '{}' for column `{}`.`{}`.`{}` at row {}"),
    "XAER_NOTA": (1397, "XAE04", "XAER_NOTA: Unknown XID"),
    "XAER_INVAL": (1398, "XAE05", "XAER_INVAL: Invalid arguments (or unsupported command)"),
    "XAER_RMFAIL": (1399, "XAE07", "XAER_RMFAIL: The command cannot be executed when global transaction is in the  {} state"),
    "XAER_OUTSIDE": (1400, "XAE09", "XAER_OUTSIDE: Some work is done outside global transaction"),
    "TABLE_DEF_CHANGED": (1412, "HY000", "Table definition has changed, please retry transaction"),
    "XA_RBROLLBACK": (1402, "XA100", "XA_RBROLLBACK: Transaction branch was rolled back"),
    "XA_RBTIMEOUT": (1613, "XA106", "XA_RBTIMEOUT: Transaction branch was rolled back: took too long"),
    "XA_RBDEADLOCK": (1614, "XA102", "XA_RBDEADLOCK: Transaction branch was rolled back: deadlock was detected"),
    "XAER_DUPID": (1440, "XAE08", "XAER_DUPID: The XID already exists"),
    "DATA_TOO_LONG": (1406, "22001", "Data too long for column '{}' at row {}"),
    "TRUNCATED_WRONG_VALUE_FOR_TYPE": (1411, "HY000", "Incorrect {} value: '{}' for function {}"),
    "TOO_BIG_SCALE": (1425, "42000", "Too big scale specified for '{}'. Maximum is {}"),
    "TOO_BIG_PRECISION": (1426, "42000", "Too big precision specified for '{}'. Maximum is {}"),
    "M_BIGGER_THAN_D": (1427, "42000", "For float(M,D), double(M,D) or decimal(M,D), M must be >= D (column '{}')"),
    "TOO_BIG_DISPLAYWIDTH": (1439, "42000", "Display width out of range for '{}' (max = {})"),
    "PS_MANY_PARAM": (1390, "HY000", "Prepared statement contains too many placeholders"),
    "TOO_DEEP_FOR_ENGINE": (1436, "HY000", "The statement is nested too deeply: use fewer levels of subqueries and views"),
    "STACK_OVERRUN_NEED_MORE": (1436, "HY000", "The statement is nested too deeply: FaunaDB allows {} levels"),
    "DATETIME_FUNCTION_OVERFLOW": (1441, "22008", "Datetime function: {} field overflow"),
    "CUT_VALUE_GROUP_CONCAT": (1260, "HY000", "Row {} was cut by {}"),
    "WRONG_TEMPORAL_LITERAL": (1525, "HY000", "Incorrect {} value: '{}'"),
    "ILLEGAL_VALUE_FOR_TYPE": (1367, "22007", "Illegal {} '{}' value found during parsing"),
    "DUP_QUERY_NAME": (4004, "HY000", "Duplicate query name `{}` in WITH clause"),
    "RECURSIVE_WITHOUT_ANCHORS": (4005, "HY000", "No anchors for recursive WITH element '{}'"),
    "NOT_STANDARD_COMPLIANT_RECURSIVE": (
        4008,
        "HY000",
        "Restrictions imposed on recursive definitions are violated for table '{}'",
    ),
    "WRONG_WINDOW_SPEC_NAME": (4009, "HY000", "Window specification with name '{}' is not defined"),
    "INVALID_NTILE_ARGUMENT": (4024, "HY000", "Argument of NTILE must be greater than 0"),
    "WRONG_PLACEMENT_OF_WINDOW_FUNCTION": (4015, "HY000", "Window function is allowed only in SELECT list and ORDER BY clause"),
    "DUP_WINDOW_NAME": (4010, "HY000", "Multiple window specifications with the same name '{}'"),
    "WINDOW_REDEFINES_PARTITION": (
        4011,
        "HY000",
        "Window specification referencing another one '{}' cannot contain partition list",
    ),
    "WINDOW_REDEFINES_ORDER": (4012, "HY000", "Referenced window specification '{}' already contains order list"),
    "WINDOW_INHERITS_FRAME": (4013, "HY000", "Referenced window specification '{}' cannot contain window frame"),
    "BAD_WINDOW_FRAME": (4014, "HY000", "Unacceptable combination of window frame bound specifications"),
    "WINDOW_FUNCTION_IN_WINDOW_SPEC": (4016, "HY000", "Window function is not allowed in window specification"),
    "RANGE_FRAME_NEEDS_ONE_KEY": (4019, "HY000", "RANGE-type frame requires ORDER BY clause with single sort key"),
    "WRONG_TYPE_FOR_ROWS_FRAME": (4020, "HY000", "Integer is required for ROWS-type frame"),
    "WRONG_TYPE_FOR_RANGE_FRAME": (4021, "HY000", "Numeric datatype is required for RANGE-type frame"),
    "FRAME_EXCLUSION": (4022, "HY000", "Frame exclusion is not supported yet"),
    "WINDOW_FUNCTION_AS_ARGUMENT": (4074, "HY000", "Window functions can not be used as arguments to group functions."),
    "PERCENTILE_KEY_TYPE": (4101, "HY000", "Numeric datatype is required for {} function"),
    "PERCENTILE_NOT_CONSTANT": (4102, "HY000", "Argument to the {} function is not a constant for a partition"),
    "PERCENTILE_OUT_OF_RANGE": (4103, "HY000", "Argument to the {} function does not belong to the range [0,1]"),
    "PERCENTILE_ARGUMENT_TYPE": (4104, "HY000", "{} function only accepts arguments that can be converted to numerical types"),
    "JSON_TABLE_EMPTY": (4176, "HY000", "Field '{}' can't be set for JSON_TABLE '{}'."),
    "JSON_TABLE_ALIAS_REQUIRED": (4177, "HY000", "Every table function must have an alias."),
    "JSON_TABLE_NOT_SCALAR": (4178, "HY000", "Can't store an array or an object in the scalar column '{}' of JSON_TABLE '{}'."),
    "JSON_TABLE_MULTIPLE_MATCHES": (
        4179,
        "HY000",
        "Can't store multiple matches of the path in the column '{}' of JSON_TABLE '{}'.",
    ),
    "FUNCTIONAL_INDEX_ON_JSON": (3753, "42000", "Cannot create a functional index on a function that returns a JSON value."),
    "FUNCTIONAL_INDEX_AUTO_INCREMENT": (3754, "HY000", "Functional index '{}' cannot refer to an auto-increment column."),
    "FUNCTIONAL_INDEX_PRIMARY_KEY": (3756, "HY000", "The primary key cannot be a functional index"),
    "FUNCTIONAL_INDEX_ON_LOB": (3757, "HY000", "Cannot create a functional index on a BLOB or TEXT expression; use CAST."),
    "FUNCTIONAL_INDEX_FUNCTION": (3758, "HY000", "Expression of functional index '{}' contains a disallowed function."),
    "FULLTEXT_FUNCTIONAL_INDEX": (3759, "HY000", "Fulltext functional index is not supported."),
    "SPATIAL_FUNCTIONAL_INDEX": (3760, "HY000", "Spatial functional index is not supported."),
    "FUNCTIONAL_INDEX_ON_FIELD": (3762, "HY000", "Functional index on a column is not supported; use a regular index."),
    "FUNCTIONAL_INDEX_ROW_VALUE": (3800, "HY000", "Expression of functional index '{}' cannot refer to a row value."),
    "DEPENDENT_BY_FUNCTIONAL_INDEX": (3837, "HY000", "Column '{}' has a functional index dependency and cannot be dropped."),
    "GROUPING_ARGUMENT": (3602, "HY000", "Argument #{} of GROUPING function is not in GROUP BY"),
    "WRONG_USAGE": (1221, "HY000", "Incorrect usage of {} and {}"),
    "DROP_INDEX_FK": (1553, "HY000", "Cannot drop index '{}': needed in a foreign key constraint"),
    "MAX_PREPARED_STMT_COUNT": (1461, "42000", "Can't create more than max_prepared_stmt_count statements (current value: {})"),
    "WRONG_PARAMCOUNT_TO_NATIVE_FCT": (1582, "42000", "Incorrect parameter count in the call to native function '{}'"),
    "WRONG_PARAMETERS_TO_NATIVE_FCT": (1583, "42000", "Incorrect parameters in the call to native function '{}'"),
    "CANT_CHANGE_TX_CHARACTERISTICS": (
        1568,
        "25001",
        "Transaction characteristics can't be changed while a transaction is in progress",
    ),
    "DUP_UNKNOWN_IN_INDEX": (1859, "23000", "Duplicate entry for key '{}'"),
    "AUTOINC_READ_FAILED": (1467, "HY000", "Failed to read auto-increment value from storage engine"),
    "DATA_OUT_OF_RANGE": (1690, "22003", "{} value is out of range in '{}'"),
    "READ_ONLY_TRANSACTION": (1792, "25006", "Cannot execute statement in a READ ONLY transaction"),
    "FK_COLUMN_CANNOT_DROP": (1828, "HY000", "Cannot drop column '{}': needed in a foreign key constraint '{}'"),
    "FK_INCOMPATIBLE_COLUMNS": (
        3780,
        "HY000",
        "Columns '{}' and '{}' of a foreign key constraint are incompatible; give them the same type",
    ),
    "FK_COLUMN_CANNOT_CHANGE": (1833, "HY000", "Cannot change column '{}': used in a foreign key constraint '{}' of table '{}'"),
    "DUP_CONSTRAINT_NAME": (1826, "HY000", "Duplicate {} constraint name '{}'"),
    "CANNOT_DROP_PARENT": (1451, "23000", "Cannot delete or update a parent row: a foreign key constraint fails"),
    "OPTION_PREVENTS_STATEMENT": (1290, "HY000", "The server is running with the {} option so it cannot execute this statement"),
    "CANT_CREATE_GEOMETRY_OBJECT": (1416, "22003", "Cannot get geometry object from data you send to the GEOMETRY field"),
    "SP_WRONG_NAME": (1458, "42000", "Incorrect routine name '{}'"),
    "SP_DUP_PARAM": (1330, "42000", "Duplicate parameter: {}"),
    "SP_WRONG_NO_OF_ARGS": (1318, "42000", "Incorrect number of arguments for {} {}; expected {}, got {}"),
    "SP_ALREADY_EXISTS": (1304, "42000", "{} {} already exists"),
    "SAVEPOINT_DOES_NOT_EXIST": (1305, "42000", "SAVEPOINT {} does not exist"),
    "ERROR_DURING_COMMIT": (1180, "HY000", "Got error {} during COMMIT"),
    "GENERATED_COLUMN_NON_DEFAULT": (
        1906,
        "HY000",
        "The value specified for generated column '{}' in table '{}' has been ignored",
    ),
    "OUTCOME_UNKNOWN": (
        1180,
        "08007",
        "Got error 'connection to the primary lost' during COMMIT: the change may or may not have been committed; "
        "check before retrying",
    ),
    "STOPPED_WITH_TRANSACTION": (
        1213,
        "40001",
        "{}, and the transaction had to be rolled back; try restarting transaction",
    ),
    "TRANSACTION_LOST": (
        1213,
        "40001",
        "The primary was replaced or disconnected, and the transaction is rolled back; try restarting transaction",
    ),
    "SERVER_LOST_REPEATEDLY": (1317, "70100", "The data node was lost {} times during this statement, which may have crashed it"),
    "SESSION_LOST": (1927, "70100", "The primary was replaced, and this session's state there was lost: {}"),
    "VALUE_LOST": (1927, "70100", "The primary was replaced, and this session's state there was lost: the value of {}()"),
    "NO_REPLICA": (
        1290,
        "HY000",
        "Cannot write, because no replica is acknowledging commits; run faunadb cluster status for details",
    ),
    "PRIMARY_FULL": (
        1040,
        "08004",
        "Too many connections: no connection to the primary became free within {:g} s, and the statement was not executed; "
        "keep fewer transactions open, or raise max_connections in mariadb.cnf on the data nodes",
    ),
    "TRANSACTION_TOO_LARGE": (
        1197,
        "HY000",
        "The transaction is too large to replicate, and the statement is rolled back; commit in smaller batches, or raise "
        "max_binlog_cache_size in mariadb.cnf on the data nodes (the default is 512 MB of row changes)",
    ),
    "ROLLED_BACK_ON_SHARDS": (1213, "40001", "The transaction was rolled back because {}; try restarting transaction"),
    "TOO_LARGE_FOR_XA": (1197, "HY000", "An XA transaction on a cluster can write at most {} MB to a shard; use smaller ones"),
    "TOO_LARGE_FOR_SHARDS": (
        1197,
        "HY000",
        "The transaction has written more than {} MB to each of two shards, and is rolled back; commit in smaller batches",
    ),
    "SNAPSHOT_LACKS_SHARD": (
        1213,
        "40001",
        "The transaction was rolled back because shard {} had no primary when its snapshot was taken; try restarting transaction",
    ),
    "SHARD_DOWN": (1429, "HY000", "Shard {} is unavailable. {}"),
    "NO_PRIMARY": (1429, "HY000", "Unable to connect to the primary of the cluster: {}"),
    "MALFORMED_COMMUNICATION_PACKET": (1835, "HY000", "Malformed communication packet: {}"),
    "ILLEGAL_PARAMETER_DATA_TYPES": (4078, "HY000", "Illegal parameter data types {} and {} for operation '{}'"),
    "DATA_OVERFLOW": (1916, "22003", "Got overflow when converting '{}' to {}. Value truncated"),
    "CONNECTION_KILLED": (1927, "70100", "Connection was killed"),
    "NO_SUCH_MASTER_CONNECTION": (1617, "HY000", "There is no master connection '{}'"),
    "STATEMENT_TIMEOUT": (1969, "70100", "Query execution was interrupted (max_statement_time exceeded)"),
    "INSECURE_TRANSPORT": (
        3159,
        "HY000",
        "Connections using insecure transport are prohibited while --require_secure_transport=ON.",
    ),
    "LOCAL_INFILE_DISABLED": (
        4166,
        "HY000",
        "The used command is not allowed because the MariaDB server or client has disabled the local infile capability",
    ),
    "QUERY_RESULT_INCOMPLETE": (
        1931,
        "HY000",
        "Query execution was interrupted. The query exceeded {} = {}. The query result may be incomplete",
    ),
    "ILLEGAL_PARAMETER_DATA_TYPE": (4079, "HY000", "Illegal parameter data type {} for operation '{}'"),
    "GEOJSON_INCORRECT": (4048, "HY000", "Incorrect GeoJSON format specified for {} function."),
    "INVALID_ARGUMENT": (3047, "HY000", "Invalid argument error: {} in function {}."),
    "GIS_OUT_OF_RANGE": (3048, "HY000", "Out of range error: {} in function {}."),
    "GIS_UNSUPPORTED_ARGUMENT": (3034, "HY000", "Calling geometry function {} with unsupported types of arguments."),
    "PK_INDEX_CANT_BE_IGNORED": (4174, "HY000", "A primary key cannot be marked as IGNORE"),
    "CONSTRAINT_FAILED": (4025, "23000", "CONSTRAINT `{}` failed for `{}`.`{}`"),
    "ZLIB_TOO_BIG": (
        1256,
        "HY000",
        "Uncompressed data size too large; the maximum size is {} (probably, length of uncompressed data was corrupted)",
    ),
    "ZLIB_BUFFER": (
        1258,
        "HY000",
        "ZLIB: Not enough room in the output buffer (probably, length of uncompressed data was corrupted)",
    ),
    "ZLIB_DATA": (1259, "HY000", "ZLIB: Input data corrupted"),
    "WARN_ALLOWED_PACKET_OVERFLOWED": (1301, "HY000", "Result of {}() was larger than max_allowed_packet ({}) - truncated"),
    "BAD_BASE64_DATA": (1958, "HY000", "Bad base64 data as position {}"),
    "USER_LOCK_WRONG_NAME": (3057, "42000", "Incorrect user-level lock name '{}'"),
    "JSON_BAD_CHARACTER": (4036, "HY000", "Character disallowed in JSON in argument {} to function '{}' at position {}"),
    "JSON_END": (4037, "HY000", "Unexpected end of JSON text in argument {} to function '{}'"),
    "JSON_DEPTH": (
        4040,
        "HY000",
        "Limit of {} on JSON nested structures depth is reached in argument {} to function '{}' at position {}",
    ),
    "JSON_PATH_DEPTH": (
        4043,
        "HY000",
        "Limit of {} on JSON path depth is reached in argument {} to function '{}' at position {}",
    ),
    "JSON_PATH_END": (4041, "HY000", "Unexpected end of JSON path in argument {} to function '{}'"),
    "JSON_PATH_NO_WILDCARD": (4044, "HY000", "Wildcards or range in JSON path not allowed in argument {} to function '{}'"),
    "JSON_ONE_OR_ALL": (4046, "HY000", 'Argument 2 to function \'{}\' must be "one" or "all".'),
    "JSON_PATH_ROOT": (4051, "HY000", "Path expression '{}' is not allowed in argument {} to function '{}'."),
    "SFORMAT_ERROR": (4183, "HY000", "SFORMAT error: {}"),
    "UNKNOWN_LOCALE": (1649, "HY000", "Unknown locale: '{}'"),
    "JSON_SYNTAX": (4038, "HY000", "Syntax error in JSON text in argument {} to function '{}' at position {}"),
    "JSON_PATH_SYNTAX": (4042, "HY000", "Syntax error in JSON path in argument {} to function '{}' at position {}"),
    "WITH_TIES_NEEDS_ORDER": (4180, "HY000", "FETCH ... WITH TIES requires ORDER BY clause to be present"),
    "SEQUENCE_RUN_OUT": (4084, "HY000", "Sequence '{}.{}' has run out"),
    "UNKNOWN_SEQUENCES": (4091, "42S02", "Unknown SEQUENCE: '{}'"),
    "WRONG_NUMBER_OF_VALUES_IN_TVC": (4099, "HY000", "The used table value constructor has a different number of values"),
    # data definition
    "ILLEGAL_HA": (1031, "HY000", "Storage engine {} of the table `{}`.`{}` doesn't have this option"),
    "TOO_LONG_KEY": (1071, "42000", "Specified key was too long; max key length is {} bytes"),
    "TOO_MANY_KEYS": (1069, "42000", "Too many keys specified; max {} keys allowed"),
    "TOO_MANY_KEY_PARTS": (1070, "42000", "Too many key parts specified; max {} parts allowed"),
    "WRONG_SUB_KEY": (
        1089,
        "HY000",
        "Incorrect prefix key; the used key part isn't a string, the used length is longer than the key part, "
        "or the storage engine doesn't support unique prefix keys",
    ),
    "ROW_SIZE_LIMIT": (
        1118,
        "42000",
        "Row size too large. The maximum row size for the used table type, not counting BLOBs, is 65535. This includes "
        "storage overhead, check the manual. You have to change some columns to TEXT or BLOBs",
    ),
    "AUTO_CONVERT": (1246, "HY000", "Converting column '{}' from {} to {}"),
    "WRONG_NAME_FOR_INDEX": (1280, "42000", "Incorrect index name '{}'"),
    "NAME_IGNORED_FOR_PRIMARY": (1280, "42000", "Name '{}' ignored for PRIMARY key."),
    "DEPRECATED": (1287, "HY000", "'{}' is deprecated and will be removed in a future release. Please use {} instead"),
    "DUPLICATED_VALUE_IN_TYPE": (1291, "HY000", "Column '{}' has duplicated value '{}' in {}"),
    "VIEW_SELECT_VARIABLE": (1351, "HY000", "View's SELECT contains a variable or parameter"),
    "VIEW_SELECT_CLAUSE": (1350, "HY000", "View's SELECT contains a '{}' clause"),
    "VIEW_SELECT_TMPTABLE": (1352, "HY000", "View's SELECT refers to a temporary table '{}'"),
    "VIEW_WRONG_LIST": (1353, "HY000", "View's SELECT and view's field list have different column counts"),
    "TOO_MANY_MEMBERS": (1097, "HY000", "Too many strings for column {} and {}"),
    "FK_COLUMN_NOT_NULL": (1830, "HY000", "Column '{}' cannot be NOT NULL: needed in a foreign key constraint '{}' SET NULL"),
    "TABLE_NAME_NOT_BASE": (1347, "HY000", "'{}.{}' is not of type 'BASE TABLE'"),
    "CANT_DROP": (1091, "42000", "Can't DROP {} `{}`; check that it exists"),
    "NO_BINARY_LOGGING": (1381, "HY000", "You are not using binary logging"),
    "KEY_PART_0": (1391, "HY000", "Key part '{}' length cannot be 0"),
    "TRUNCATE_ILLEGAL_FK": (1701, "42000", "Cannot truncate a table referenced in a foreign key constraint ({})"),
    "TOO_LONG_TABLE_COMMENT": (1628, "HY000", "Comment for table '{}' is too long (max = {})"),
    "TOO_LONG_FIELD_COMMENT": (1629, "HY000", "Comment for field '{}' is too long (max = {})"),
    "TOO_LONG_INDEX_COMMENT": (1688, "HY000", "Comment for index '{}' is too long (max = {})"),
    "FK_COLUMN_CANNOT_DROP_CHILD": (
        1829,
        "HY000",
        "Cannot drop column '{}': needed in a foreign key constraint '{}' of table {}",
    ),
    "DUP_INDEX": (1831, "HY000", "Duplicate index `{}`. This is deprecated and will be disallowed in a future release"),
    "FK_COLUMN_CANNOT_CHANGE_OWN": (1832, "HY000", "Cannot change column '{}': used in a foreign key constraint '{}'"),
    "GENERATED_FUNCTION_NOT_ALLOWED": (1901, "HY000", "Function or expression '{}' cannot be used in the {} clause of {}"),
    "GENERATED_PRIMARY_KEY": (1903, "HY000", "Primary key cannot be defined upon a generated column"),
    "GENERATED_UNSUPPORTED_ALTER": (1907, "HY000", "This is not yet supported for generated columns"),
    "IT_IS_A_VIEW": (1965, "42S02", "'{}' is a view"),
    "SUBQUERIES_NOT_SUPPORTED": (1970, "42000", "{} does not support subqueries or stored functions"),
    "UNINITIALIZED_FIELD": (4029, "01000", "Expression for field `{}` is referring to uninitialized field `{}`"),
    "INVALID_DEFAULT_PARAM": (4032, "HY000", "Default/ignore value is not supported for such parameter usage"),
    "SEQUENCE_INVALID_DATA": (4085, "HY000", "Sequence '{}.{}' has out of range value for options"),
    "NOT_SEQUENCE": (4089, "42S02", "'{}.{}' is not a SEQUENCE"),
    "NOT_SEQUENCE2": (4090, "42S02", "'{}.{}' is not a SEQUENCE"),
    "UNKNOWN_VIEW": (4092, "42S02", "Unknown VIEW: '{}'"),
    "UNKNOWN_OPTION": (1911, "HY000", "Unknown option '{}'"),
    "UNKNOWN_DATA_TYPE": (4161, "HY000", "Unknown data type: '{}'"),
    "NONEXISTING_GRANT": (1141, "42000", "There is no such grant defined for user '{}' on host '{}'"),
    "NOT_VALID_PASSWORD": (1819, "HY000", "Your password does not satisfy the current policy requirements: it must not be empty"),
    "PASSWORD_TOO_LONG": (1819, "HY000", "Your password does not satisfy the current policy requirements: use at most {} bytes"),
    "PLUGIN_IS_NOT_LOADED": (1524, "HY000", "Plugin '{}' is not loaded"),
    "PASSWORD_FORM": (1827, "HY000", "The password hash doesn't have the expected format."),
    "PASSWORD_NO_MATCH": (1133, "28000", "Can't find any matching row in the user table"),
    "SECOND_PASSWORD_EMPTY": (3878, "HY000", "Empty password can not be retained as second password for user '{}'@'{}'."),
    "PASSWORD_NOT_RETAINED": (
        3894,
        "HY000",
        "Current password can not be retained for user '{}'@'{}' because authentication plugin is being changed.",
    ),
    "NO_PASSWORD_YET": (1105, "HY000", "{} has no password and cannot log in until one is set with ALTER USER ... IDENTIFIED BY"),
    "SP_COND_MISMATCH": (1319, "42000", "Undefined CONDITION: {}"),
    "SP_BAD_SQLSTATE": (1407, "42000", "Bad SQLSTATE: '{}'"),
    "SP_NO_RECURSIVE_CREATE": (1303, "2F003", "Can't create a {} from within another stored routine"),
    "SP_LILABEL_MISMATCH": (1308, "42000", "{} with no matching label: {}"),
    "SP_LABEL_REDEFINE": (1309, "42000", "Redefining label {}"),
    "SP_LABEL_MISMATCH": (1310, "42000", "End-label {} without match"),
    "SP_BADRETURN": (1313, "42000", "RETURN is only allowed in a FUNCTION"),
    "SP_BADSTATEMENT": (1314, "0A000", "{} is not allowed in stored procedures"),
    "SP_NORETURN": (1320, "42000", "No RETURN found in FUNCTION {}"),
    "SP_NORETURNEND": (1321, "2F005", "FUNCTION {} ended without RETURN"),
    "SP_BAD_CURSOR_SELECT": (1323, "42000", "Cursor SELECT must not have INTO"),
    "SP_CURSOR_MISMATCH": (1324, "42000", "Undefined CURSOR: {}"),
    "SP_CURSOR_ALREADY_OPEN": (1325, "24000", "Cursor is already open"),
    "SP_CURSOR_NOT_OPEN": (1326, "24000", "Cursor is not open"),
    "SP_UNDECLARED_VAR": (1327, "42000", "Undeclared variable: {}"),
    "SP_WRONG_NO_OF_FETCH_ARGS": (1328, "HY000", "Incorrect number of FETCH variables"),
    "SP_DUP_VAR": (1331, "42000", "Duplicate variable: {}"),
    "SP_DUP_COND": (1332, "42000", "Duplicate condition: {}"),
    "SP_DUP_CURS": (1333, "42000", "Duplicate cursor: {}"),
    "STMT_NOT_ALLOWED_IN_SF_OR_TRG": (1336, "0A000", "{} is not allowed in stored function or trigger"),
    "SP_VARCOND_AFTER_CURSHNDLR": (1337, "42000", "Variable or condition declaration after cursor or handler declaration"),
    "SP_CURSOR_AFTER_HANDLER": (1338, "42000", "Cursor declaration after handler declaration"),
    "SP_CASE_NOT_FOUND": (1339, "20000", "Case not found for CASE statement"),
    "SP_DUP_HANDLER": (1413, "42000", "Duplicate handler declared in the same block"),
    "SP_NOT_VAR_ARG": (
        1414,
        "42000",
        "OUT or INOUT argument {} for routine {} is not a variable or NEW pseudo-variable in BEFORE trigger",
    ),
    "SP_NO_RETSET": (1415, "0A000", "Not allowed to return a result set from a {}"),
    "COMMIT_NOT_ALLOWED_IN_SF_OR_TRG": (
        1422,
        "HY000",
        "Explicit or implicit commit is not allowed in stored function or trigger",
    ),
    "SF_OUT_INOUT_ARG_NOT_ALLOWED": (4187, "HY000", "OUT or INOUT argument {} for function {} is not allowed here"),
    "SP_CANT_SET_AUTOCOMMIT": (1445, "HY000", "Not allowed to set autocommit from a stored function or trigger"),
    "NOT_AGGREGATE_FUNCTION": (4105, "HY000", "Aggregate specific instruction (FETCH GROUP NEXT ROW) used in a wrong context"),
    "INVALID_AGGREGATE_FUNCTION": (
        4106,
        "HY000",
        "Aggregate specific instruction(FETCH GROUP NEXT ROW) missing from the aggregate function",
    ),
    "FEATURE_DISABLED": (1289, "HY000", "The '{}' feature is disabled; you need MariaDB built with '{}' to have it working"),
    "COND_ITEM_TOO_LONG": (1648, "HY000", "Data too long for condition item '{}'"),
    "NATIVE_FCT_NAME_COLLISION": (1585, "HY000", "This function '{}' has the same name as a native function"),
    "SP_NO_RECURSION": (1424, "HY000", "Recursive stored functions and triggers are not allowed"),
    "CANT_UPDATE_USED_TABLE_IN_SF_OR_TRG": (
        1442,
        "HY000",
        "Can't update table '{}' in stored function/trigger because it is already used by statement which invoked this stored"
        " function/trigger",
    ),
    "SP_RECURSION_LIMIT": (
        1456,
        "HY000",
        "Recursive limit {} (as set by the max_sp_recursion_depth variable) was exceeded for routine {}",
    ),
    "DUP_SIGNAL_SET": (1641, "42000", "Duplicate condition information item '{}'"),
    "RESIGNAL_WITHOUT_ACTIVE_HANDLER": (1645, "0K000", "RESIGNAL when handler not active"),
    "SIGNAL_BAD_CONDITION_TYPE": (1646, "HY000", "SIGNAL/RESIGNAL can only use a CONDITION defined with SQLSTATE"),
    "DA_INVALID_CONDITION_NUMBER": (1758, "35000", "Invalid condition number"),
    "SP_NO_DROP_SP": (1357, "HY000", "Can't drop or alter a {} from within another stored routine"),
    "WRONG_PARAMCOUNT_TO_CURSOR": (4080, "42000", "Incorrect parameter count to cursor '{}'"),
    "UNKNOWN_STRUCTURED_VARIABLE": (4081, "HY000", "Unknown structured system variable or ROW routine variable '{}'"),
    "ROW_VARIABLE_DOES_NOT_HAVE_FIELD": (4082, "HY000", "Row variable '{}' does not have a field '{}'"),
    "UDF_ERROR": (3200, "HY000", "{} UDF failed; {}"),
    "SIGNAL_WARN": (1642, "01000", "Unhandled user-defined warning condition"),
    "SIGNAL_NOT_FOUND": (1643, "02000", "Unhandled user-defined not found condition"),
    "SIGNAL_EXCEPTION": (1644, "HY000", "Unhandled user-defined exception condition"),
    "SYSTEM_TABLE": (1105, "HY000", "mysql.{} is a system table and was left unchanged; accounts are imported from its rows"),
    "SYSTEM_ROWS": (1105, "HY000", "Rows for mysql.{} were skipped: FaunaDB stores nothing in that table"),
    "ROUTINE_NOT_TAKEN": (1105, "HY000", "{} {}.{} was skipped: {}"),
    "UNNAMED_NOT_TAKEN": (
        1105,
        "HY000",
        "An account without a user name was not imported from mysql.{}: create it with CREATE USER",
    ),
    "ROOT_STAYS": (1105, "HY000", "{} is {} now, because otherwise no account could administer this server"),
    "NAMED_BY_POLICY": (
        1396,
        "HY000",
        "Operation {} failed for {}: row policy `{}` on `{}`.`{}` refers to it; change the policy first",
    ),
    "USER_IS_BLOCKED": (
        4150,
        "HY000",
        "User is blocked because of too many credential errors; unblock with 'ALTER USER / FLUSH PRIVILEGES'",
    ),
    "ACCOUNT_BLOCKED": (
        3955,
        "HY000",
        "Access denied for user '{}'@'{}'. Account is blocked for {} day(s) ({} day(s) remaining) due to {} consecutive failed "
        "logins.",
    ),
    "INCORRECT_CURRENT_PASSWORD": (
        3891,
        "HY000",
        "Incorrect current password. Specify the correct password which has to be replaced.",
    ),
    "MISSING_CURRENT_PASSWORD": (
        3892,
        "HY000",
        "Current password needs to be specified in the REPLACE clause in order to change it.",
    ),
    "CURRENT_PASSWORD_NOT_REQUIRED": (
        3893,
        "HY000",
        "Do not specify the current password while changing it for other users.",
    ),
    "INVALID_USER_ATTRIBUTE": (3982, "HY000", "The user attribute must be a valid JSON object"),
    "ACCOUNT_LOCKED": (4151, "HY000", "Access denied, this account is locked"),
    "MUST_CHANGE_PASSWORD": (1820, "HY000", "You must SET PASSWORD before executing this statement"),
    "USER_LIMIT_REACHED": (1226, "42000", "User '{}' has exceeded the '{}' resource (current value: {})"),
    "PASSWORD_IN_HISTORY": (
        3638,
        "HY000",
        "Cannot use these credentials for '{}@{}' because they contradict the password history policy",
    ),
    "ACCESS_DENIED_GLOBALLY": (1045, "28000", "Access denied for user '{}'@'{}' (using password: YES)"),
    "ACCESS_DENIED_HERE": (1698, "28000", "Access denied for user '{}'@'{}'"),
    "MALFORMED_DEFINER": (1446, "HY000", "Invalid definer"),
    "FORBID_SCHEMA_CHANGE": (1450, "HY000", "Changing schema from '{}' to '{}' is not allowed"),
    "NO_SUCH_USER": (1449, "HY000", "The user specified as a definer ('{}'@'{}') does not exist"),
    "KILL_DENIED": (1095, "HY000", "You are not owner of thread {}"),
    "VIEW_NO_EXPLAIN": (1345, "HY000", "ANALYZE/EXPLAIN/SHOW can not be issued; lacking privileges for underlying table"),
    "PROCACCESS_DENIED": (1370, "42000", "{} command denied to user '{}'@'{}' for routine '{}'"),
    "CANT_CREATE_USER_WITH_GRANT": (1410, "42000", "You are not allowed to create a user with GRANT"),
    "DUP_ARGUMENT": (1225, "HY000", "Option '{}' used twice in statement"),
    "WRONG_DAYS": (1525, "HY000", "Incorrect DAY value: '{}'"),
    "WRONG_STRING_LENGTH": (1470, "HY000", "String '{}' is too long for {} (should be no longer than {})"),
    "CANNOT_USER": (1396, "HY000", "Operation {} failed for {}"),
    "USER_CREATE_EXISTS": (1973, "HY000", "Can't create user {}; it already exists"),
    "USER_DROP_EXISTS": (1974, "HY000", "Can't drop user {}; it doesn't exist"),
    "ROLE_CREATE_EXISTS": (1975, "HY000", "Can't create role {}; it already exists"),
    "ROLE_DROP_EXISTS": (1976, "HY000", "Can't drop role {}; it doesn't exist"),
    "INVALID_ROLE": (1959, "OP000", "Invalid role specification `{}`"),
    "ROLE_NOT_GRANTED": (1959, "OP000", "User `{}`@`{}` has not been granted role `{}`"),
    "CANNOT_GRANT_ROLE": (1961, "HY000", "Cannot grant role '{}' to: {}"),
    "CANNOT_REVOKE_ROLE": (1962, "HY000", "Cannot revoke role '{}' from: {}"),
    "REVOKE_GRANTS": (1269, "HY000", "Can't revoke all privileges for one or more of the requested users"),
    "NONEXISTING_TABLE_GRANT": (1147, "42000", "There is no such grant defined for user '{}' on host '{}' on table '{}'"),
    "NONEXISTING_PROC_GRANT": (1403, "42000", "There is no such grant defined for user '{}' on host '{}' on routine '{}'"),
    "ILLEGAL_GRANT_FOR_TABLE": (
        1144,
        "42000",
        "Illegal GRANT/REVOKE command; please consult the manual to see which privileges can be used",
    ),
    "PASSWD_LENGTH": (1372, "HY000", "Password hash should be a {}-digit hexadecimal number"),
    "TRG_ALREADY_EXISTS": (1359, "HY000", "Trigger '{}' already exists"),
    "TRG_DOES_NOT_EXIST": (1360, "HY000", "Trigger does not exist"),
    "TRG_ON_VIEW_OR_TEMP_TABLE": (1361, "HY000", "Trigger's '{}' is a view, temporary table or sequence"),
    "TRG_CANT_CHANGE_ROW": (1362, "HY000", "Updating of {} row is not allowed in {}trigger"),
    "TRG_NO_SUCH_ROW_IN_TRG": (1363, "HY000", "There is no {} row in on {} trigger"),
    "TRG_IN_WRONG_SCHEMA": (1435, "HY000", "Trigger in wrong schema"),
    "NO_TRIGGERS_ON_SYSTEM_SCHEMA": (1465, "HY000", "Triggers can not be created on system tables"),
    "REFERENCED_TRG_DOES_NOT_EXIST": (
        4031,
        "HY000",
        "Referenced trigger '{}' for the given action time and event type does not exist",
    ),
    "EVENT_ALREADY_EXISTS": (1537, "HY000", "Event '{}' already exists"),
    "EVENT_DOES_NOT_EXIST": (1539, "HY000", "Unknown event '{}'"),
    "EVENT_INTERVAL_NOT_POSITIVE_OR_TOO_BIG": (1542, "HY000", "INTERVAL is either not positive or too big"),
    "EVENT_ENDS_BEFORE_STARTS": (1543, "HY000", "ENDS is either invalid or before STARTS"),
    "EVENT_EXEC_TIME_IN_THE_PAST": (1544, "HY000", "Event execution time is in the past. Event has been disabled"),
    "EVENT_SAME_NAME": (1551, "HY000", "Same old and new event name"),
    "EVENT_RECURSION_FORBIDDEN": (1576, "HY000", "Recursion of EVENT DDL statements is forbidden when body is present"),
    "EVENT_CANNOT_CREATE_IN_THE_PAST": (
        1588,
        "HY000",
        "Event execution time is in the past and ON COMPLETION NOT PRESERVE is set. The event was dropped immediately after"
        " creation",
    ),
    "EVENT_CANNOT_ALTER_IN_THE_PAST": (
        1589,
        "HY000",
        "Event execution time is in the past and ON COMPLETION NOT PRESERVE is set. The event was not changed."
        " Specify a time in the future",
    ),
    "EVENT_SCHEDULER_OFF": (
        1105,
        "HY000",
        "Event scheduler is switched off, use SET GLOBAL event_scheduler=ON to enable it.",
    ),
    "FIELD_NOT_FOUND_PART": (1488, "HY000", "Field in list of fields for partition function not found in table"),
    "TOO_MANY_PARTITIONS": (1499, "HY000", "Too many partitions (including subpartitions) were defined"),
    "UNIQUE_KEY_NEED_ALL_FIELDS_IN_PF": (1503, "HY000", "A {} must include all columns in the table's partitioning function"),
    "PARTITION_WRONG_VALUES": (1480, "HY000", "Only {} PARTITIONING can use VALUES {} in partition definition"),
    "PARTITION_MAXVALUE": (1481, "HY000", "MAXVALUE can only be used in last partition definition"),
    "WRONG_EXPR_IN_PARTITION_FUNC": (
        1486,
        "HY000",
        "Constant, random or timezone-dependent expressions in (sub)partitioning function are not allowed",
    ),
    "PARTITIONS_MUST_BE_DEFINED": (1492, "HY000", "For {} partitions each partition must be defined"),
    "RANGE_NOT_INCREASING": (1493, "HY000", "VALUES LESS THAN value must be strictly increasing for each partition"),
    "MULTIPLE_DEF_CONST_IN_LIST_PART": (1495, "HY000", "Multiple definition of same constant in list partitioning"),
    "PARTITION_MGMT_ON_NONPARTITIONED": (1505, "HY000", "Partition management on a not partitioned table is not possible"),
    "DROP_PARTITION_NON_EXISTENT": (1507, "HY000", "Wrong partition name or partition list"),
    "DROP_LAST_PARTITION": (1508, "HY000", "Cannot remove all partitions, use DROP TABLE instead"),
    "COALESCE_ONLY_ON_HASH_PARTITION": (1509, "HY000", "COALESCE PARTITION can only be used on HASH/KEY partitions"),
    "ONLY_ON_RANGE_LIST_PARTITION": (1512, "HY000", "{} PARTITION can only be used on RANGE/LIST partitions"),
    "SAME_NAME_PARTITION": (1517, "HY000", "Duplicate partition name {}"),
    "REORG_OUTSIDE_RANGE": (
        1520,
        "HY000",
        "Reorganize of range partitions cannot change total ranges except for last partition where it can extend the range",
    ),
    "NO_PARTITION_FOR_GIVEN_VALUE": (1526, "HY000", "Table has no partition for value {}"),
    "NULL_IN_VALUES_LESS_THAN": (1566, "HY000", "Not allowed to use NULL value in VALUES LESS THAN"),
    "WRONG_TYPE_COLUMN_VALUE": (1654, "HY000", "Partition column values of incorrect type"),
    "FIELD_TYPE_NOT_ALLOWED_AS_PARTITION_FIELD": (
        1659,
        "HY000",
        "Field '{}' is of a not allowed type for this type of partitioning",
    ),
    "VALUES_IS_NOT_INT_TYPE": (1697, "HY000", "VALUES value for partition '{}' must have type INT"),
    "PARTITION_FUNCTION_NOT_ALLOWED": (1564, "HY000", "This partition function is not allowed"),
    "REORG_HASH_ONLY_ON_SAME_NO": (
        1510,
        "HY000",
        "REORGANIZE PARTITION can only be used to reorganize partitions not to change their numbers",
    ),
    "ADD_PARTITION_SUBPART": (1513, "HY000", "Trying to Add partition(s) with wrong number of subpartitions"),
    "SUBPARTITION": (
        1500,
        "HY000",
        "It is only possible to mix RANGE/LIST partitioning with HASH/KEY partitioning for subpartitioning",
    ),
    "PARTITION_EXCHANGE_PART_TABLE": (1732, "HY000", "Table to exchange with partition is partitioned: '{}'"),
    "PARTITION_EXCHANGE_TEMP_TABLE": (1733, "HY000", "Table to exchange with partition is temporary: '{}'"),
    "PARTITION_INSTEAD_OF_SUBPARTITION": (1734, "HY000", "Subpartitioned table, use subpartition instead of partition"),
    "PARTITION_EXCHANGE_FOREIGN_KEY": (1740, "HY000", "Table to exchange with partition has foreign key references: '{}'"),
    "PARTITION_CONVERT_SUBPARTITIONED": (4184, "HY000", "Convert partition is not supported for subpartitioned table."),
    "UNKNOWN_PARTITION": (1735, "HY000", "Unknown partition '{}' in table '{}'"),
    "TABLES_DIFFERENT_METADATA": (1736, "HY000", "Tables have different definitions"),
    "ROW_DOES_NOT_MATCH_PARTITION": (1737, "HY000", "Found a row that does not match the partition"),
    "PARTITION_CLAUSE_ON_NONPARTITIONED": (1747, "HY000", "PARTITION () clause on non partitioned table"),
    "ROW_DOES_NOT_MATCH_GIVEN_PARTITION_SET": (1748, "HY000", "Found a row not matching the given partition set"),
    "BLOB_FIELD_IN_PART_FUNC": (1502, "HY000", "A BLOB field is not allowed in partition function"),
    "NO_PARTS": (1504, "HY000", "Number of {} = 0 is not an allowed value"),
    "FEATURE_NOT_SUPPORTED_WITH_PARTITIONING": (1506, "HY000", "Partitioned tables do not support {}"),
    "SAME_NAME_PARTITION_FIELD": (1652, "HY000", "Duplicate partition field name '{}'"),
    "TOO_MANY_PARTITION_FIELDS": (1655, "HY000", "Too many fields in '{}'"),
}

_RETRYABLE: Final = frozenset({
    "LOCK_WAIT_TIMEOUT", "LOCK_DEADLOCK", "SNAPSHOT_CONFLICT", "STOPPED_WITH_TRANSACTION", "TRANSACTION_LOST", "CHECKREAD",
})  # fmt: skip
_FATAL: Final = frozenset(
    {
        "CON_COUNT",
        "HANDSHAKE",
        "ACCESS_DENIED",
        "NET_PACKET_TOO_LARGE",
        "NET_READ_ERROR",
        "NET_READ_INTERRUPTED",
        "CONNECTION_KILLED",
    }
)
# These take the place of a lost connection to a single server, which no handler could hide from the client.
_UNCATCHABLE: Final = frozenset({
    "TRANSACTION_LOST", "SESSION_LOST", "VALUE_LOST", "OUTCOME_UNKNOWN", "SERVER_LOST_REPEATEDLY", "NO_PRIMARY", "SHARD_DOWN",
    "SNAPSHOT_LACKS_SHARD",
})  # fmt: skip

NO_SUCH_TABLE: Final = CONDITIONS["NO_SUCH_TABLE"][0]
STOPPED: Final = frozenset({1205, 1317, 1969})
"""The error numbers of a statement that was interrupted, or that waited or ran for too long."""


def error(condition: str, *args: object) -> SqlError:
    """Return the error for `condition`, a key of CONDITIONS, with `args` filled into its text.

    The error is returned, not raised, so that callers read `raise error("NO_SUCH_TABLE", db, table)`.
    """
    errno, sqlstate, template = CONDITIONS[condition]
    message = template.format(*args)
    kind = RetryableError if condition in _RETRYABLE else FatalError if condition in _FATAL else SqlError
    problem = kind(errno, sqlstate, message)
    if condition in _UNCATCHABLE:
        problem.catchable = False
    return problem


def without_names(problem: SqlError) -> SqlError:
    """Return the error without the table names, for an account that may not see those tables."""
    names_begin = " in table '" if problem.errno == 1761 else " ("
    return type(problem)(problem.errno, problem.sqlstate, problem.message.partition(names_begin)[0])


def unsupported(what: str) -> SqlError:
    """Return error 1235 for an unsupported feature, which must never be silently ignored."""
    return error("NOT_SUPPORTED_YET", what)
