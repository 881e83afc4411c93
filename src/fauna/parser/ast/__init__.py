"""The syntax tree: names and syntax only, with nothing resolved or typed.

Every literal carries `index`, its position among the statement's extractable literals (numbers, strings, hex and bit
literals, counted by the lexer from 0), or None if it has no slot of its own.  `parser/normalize.py` extracts them in the same
order, so that a plan made for one text serves every text with the same digest.

All node classes are immutable dataclasses; the parser never returns anything else.
"""

from __future__ import annotations

from dataclasses import field
from enum import Enum
from typing import Literal as OneOf
from typing import NamedTuple

from fauna.nodes import immutable
from fauna.sqltypes import SqlType, Stored

# ── expressions ──────────────────────────────────────────────────────────────────────────────────────────────────


class LiteralKind(Enum):
    INTEGER = "integer"  # value: int (any size)
    DECIMAL = "decimal"  # value: str, as written: '1.50'
    FLOAT = "float"  # value: float, written with an exponent
    STRING = "string"  # value: str
    HEX = "hex"  # value: bytes (0x41); a number among numbers
    BIT = "bit"  # value: bytes (b'101', 0b101); a number among numbers
    BYTES = "bytes"  # value: bytes (x'41'); a string everywhere
    NULL = "null"
    TRUE = "true"
    FALSE = "false"
    DATE = "date"  # value: str, from DATE '…'; not checked yet
    TIME = "time"
    TIMESTAMP = "timestamp"

    __hash__ = object.__hash__  # that of Enum is a Python function


@immutable
class Expr:
    pass


@immutable
class Literal(Expr):
    kind: LiteralKind
    value: int | float | str | bytes | None = None
    index: int | None = None
    charset: str | None = None  # introducer: _utf8mb4'…', N'…' gives 'utf8'
    as_sent: bool = False  # the introducer is about the bytes that the client sent, not about characters


@immutable
class Marker(Expr):
    """`?` of a prepared statement; index counts markers from 0."""

    index: int


@immutable
class Variable(Marker):
    """A routine's variable, which is bound like a parameter. `target` is its slot, or a user variable's `@name`.

    name: "" for a value that the body keeps without declaring it, such as the operand of CASE."""

    name: str
    target: int | str


@immutable
class Known(Expr):
    """A typed value that replaces a variable.  Unlike a literal, its form carries no meaning."""

    sql_type: SqlType
    value: Stored


@immutable
class Name(Expr):
    """A column reference: (column,), (table, column) or (database, table, column)."""

    parts: tuple[str, ...]


@immutable
class Star(Expr):
    """`*`, `t.*` or `db.t.*`: parts names the table, empty for a bare star."""

    parts: tuple[str, ...] = ()


@immutable
class Unary(Expr):
    """A prefix operation.  op: '-', '+', '~', '!', 'NOT' or 'BINARY'; '!' and NOT mean the same."""

    op: str
    operand: Expr


@immutable
class Binary(Expr):
    """An infix operation.

    op, in upper case: OR XOR AND = <=> <> < <= > >= | & << >> + - * / DIV % ^ REGEXP or 'SOUNDS LIKE'. RLIKE gives REGEXP;
    '||' gives OR, or CONCAT() under PIPES_AS_CONCAT; != gives <>; MOD gives %.
    """

    op: str
    left: Expr
    right: Expr


@immutable
class IsTest(Expr):
    operand: Expr
    what: OneOf["NULL", "TRUE", "FALSE", "UNKNOWN"]
    negated: bool = False


@immutable
class Between(Expr):
    operand: Expr
    low: Expr
    high: Expr
    negated: bool = False


@immutable
class InList(Expr):
    operand: Expr
    items: tuple[Expr, ...]
    negated: bool = False


@immutable
class InQuery(Expr):
    operand: Expr
    query: Query
    negated: bool = False


@immutable
class Like(Expr):
    operand: Expr
    pattern: Expr
    escape: Expr | None = None
    negated: bool = False


@immutable
class Case(Expr):
    operand: Expr | None
    whens: tuple[tuple[Expr, Expr], ...]
    default: Expr | None = None


@immutable
class Call(Expr):
    """A function call, name upper case, arguments in order.

    Special syntaxes become plain calls: SUBSTRING(s FROM a FOR b) -> SUBSTRING(s,a,b); POSITION(a IN b) -> LOCATE(a,b);
    a->'$.x' -> JSON_EXTRACT(a,'$.x'); a->>'$.x' -> JSON_UNQUOTE(JSON_EXTRACT(a,'$.x')); CURRENT_TIMESTAMP, LOCALTIME,
    NOW(3) -> NOW(…); CURRENT_DATE -> CURDATE(); CURRENT_TIME -> CURTIME(…); CURRENT_USER -> CURRENT_USER();
    EXTRACT(YEAR FROM d) -> EXTRACT(UnitArg('YEAR'), d); TIMESTAMPADD/TIMESTAMPDIFF(unit, …) -> UnitArg first;
    DATE_ADD(d, INTERVAL n u), d + INTERVAL n u, INTERVAL n u + d -> DATE_ADD(d, n, UnitArg(u)), DATE_SUB likewise;
    TRIM(BOTH x FROM s) -> TRIM(s, x) / LTRIM / RTRIM (name says which: TRIM, TRIM_LEADING, TRIM_TRAILING);
    CHAR(n,… USING cs) -> CHAR(n,…, UnitArg(cs)); GET_FORMAT(DATE,'EUR') -> GET_FORMAT(UnitArg('DATE'),'EUR');
    WEIGHT_STRING(s AS CHAR(n)) -> WEIGHT_STRING(s,n); INTERVAL(a,b,c) the function -> Call('INTERVAL').
    schema: db.func(...) -- 'database' prefix or None.
    written: the name as the statement spells it, for error 1305; no part of what the call is.
    """

    name: str
    args: tuple[Expr, ...] = ()
    schema: str | None = None
    written: str = field(default="", compare=False)


def call_name(written: str) -> str:
    """Return the `name` of a call: upper case if it is ASCII, otherwise lower case, because upper case turns ß into SS."""
    return written.upper() if written.isascii() else written.lower()


@immutable
class UnitArg(Expr):
    """A bare keyword as an argument: an interval unit (upper case), a character set, DATE/TIME/DATETIME."""

    name: str


@immutable
class AggregateCall(Expr):
    """COUNT SUM AVG MIN MAX GROUP_CONCAT BIT_AND BIT_OR BIT_XOR STD STDDEV STDDEV_POP STDDEV_SAMP VARIANCE VAR_POP
    VAR_SAMP JSON_ARRAYAGG JSON_OBJECTAGG.  COUNT(*) has star=True and no args.  With OVER it is inside a WindowCall."""

    name: str
    args: tuple[Expr, ...] = ()
    distinct: bool = False
    star: bool = False
    order_by: tuple[OrderItem, ...] = ()
    separator: str | None = None
    limit: Limit | None = None


@immutable
class WindowCall(Expr):
    """function OVER (…) or OVER name; function is an AggregateCall or a Call (ROW_NUMBER, RANK, LAG, …)."""

    function: AggregateCall | Call
    window: WindowSpec


@immutable
class WindowSpec:
    name: str | None = None  # OVER w, or (w ORDER BY …)
    partition_by: tuple[Expr, ...] = ()
    order_by: tuple[OrderItem, ...] = ()
    frame: Frame | None = None


@immutable
class Frame:
    unit: OneOf["ROWS", "RANGE"]
    start: FrameBound
    end: FrameBound | None = None


@immutable
class FrameBound:
    kind: OneOf["UNBOUNDED PRECEDING", "PRECEDING", "CURRENT ROW", "FOLLOWING", "UNBOUNDED FOLLOWING"]
    offset: Expr | None = None
    unit: str = ""  # of `INTERVAL offset unit`


@immutable
class Cast(Expr):
    """CAST(x AS type) and CONVERT(x, type); `to` uses CAST's type words (SIGNED gives BIGINT; CHAR(n) gives CHAR)."""

    operand: Expr
    to: TypeName


@immutable
class ConvertUsing(Expr):
    operand: Expr
    charset: str


@immutable
class Collate(Expr):
    operand: Expr
    collation: str


@immutable
class Exists(Expr):
    query: Query


@immutable
class Subquery(Expr):
    query: Query


@immutable
class Quantified(Expr):
    """left op ANY|ALL (query).  SOME gives ANY."""

    op: str
    left: Expr
    quantifier: OneOf["ANY", "ALL"]
    query: Query


@immutable
class RowExpr(Expr):
    items: tuple[Expr, ...]


@immutable
class UserVariable(Expr):
    name: str


@immutable
class AssignVariable(Expr):
    """@a := expr"""

    name: str
    value: Expr


@immutable
class SystemVariable(Expr):
    name: str
    scope: OneOf["GLOBAL", "SESSION"] | None = None


@immutable
class DefaultValue(Expr):
    """DEFAULT in VALUES/SET (column None), or DEFAULT(column)."""

    column: Name | None = None


@immutable
class InsertedValue(Expr):
    """VALUES(col) / VALUE(col) in ON DUPLICATE KEY UPDATE.

    is_plural  it is written VALUES, which MariaDB refuses in a subquery"""

    column: Name
    is_plural: bool = field(default=False, compare=False)


@immutable
class NextValue(Expr):
    """NEXT VALUE FOR s / NEXTVAL(s); previous: PREVIOUS VALUE FOR s / LASTVAL(s)."""

    sequence: TableName
    previous: bool = False


@immutable
class SetValue(Expr):
    """SETVAL(s, value [, used])."""

    sequence: TableName
    value: Expr
    used: Expr | None = None


@immutable
class Match(Expr):
    columns: tuple[Name, ...]
    against: Expr
    mode: str = ""


# ── queries ──────────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class OrderItem:
    expr: Expr
    descending: bool = False


@immutable
class Limit:
    """A LIMIT clause.  `ties` is FETCH … WITH TIES, which adds the rows that sort equal to the last one."""

    count: Expr  # Literal or Marker or UserVariable
    offset: Expr | None = None
    ties: bool = False


@immutable
class SelectItem:
    expr: Expr
    alias: str | None
    text: str  # the expression as written: the column's name when there is no alias


@immutable
class TableName:
    name: str
    schema: str | None = None


@immutable
class TableRef:
    """The base class of the items of FROM."""


@immutable
class SystemTime:
    """A FOR SYSTEM_TIME clause. For AS OF, `start` is the point in time."""

    kind: OneOf["AS OF", "BETWEEN", "FROM", "ALL"]
    start: Expr | None = None
    end: Expr | None = None


@immutable
class NamedTable(TableRef):
    table: TableName
    alias: str | None = None
    partitions: tuple[str, ...] = ()
    system_time: SystemTime | None = None
    index_hints: tuple[str, ...] = ()  # the indexes that USE, FORCE and IGNORE INDEX name; no effect, but they must exist


PARENTHESIZED = "__inner"
"""The alias of the derived table that stands for a query in parentheses, if further clauses follow that query."""


@immutable
class DerivedTable(TableRef):
    query: Query
    alias: str | None
    columns: tuple[str, ...] = ()
    lateral: bool = False
    system_time: SystemTime | None = None


@immutable
class JsonResponse:
    """The ON EMPTY or ON ERROR clause of a JSON_TABLE column.  value: the text of DEFAULT."""

    kind: OneOf["NULL", "ERROR", "DEFAULT"] = "NULL"
    value: str = ""


@immutable
class JsonColumn:
    """An entry of JSON_TABLE's COLUMNS.  NESTED has only a path and columns, ORDINALITY only a name."""

    kind: OneOf["PATH", "EXISTS", "ORDINALITY", "NESTED"]
    name: str = ""
    type: TypeName | None = None
    path: str = ""
    on_empty: JsonResponse = JsonResponse()
    on_error: JsonResponse = JsonResponse()
    columns: tuple[JsonColumn, ...] = ()


@immutable
class JsonTable(TableRef):
    """JSON_TABLE(document, path COLUMNS (…)) alias"""

    document: Expr
    path: str
    columns: tuple[JsonColumn, ...]
    alias: str


@immutable
class Join(TableRef):
    """A join.  `kind` is INNER (also CROSS and comma), LEFT or RIGHT.  At most one of natural, using and on is set."""

    left: TableRef
    right: TableRef
    kind: OneOf["INNER", "LEFT", "RIGHT"] = "INNER"
    on: Expr | None = None
    using: tuple[str, ...] = ()
    natural: bool = False
    straight: bool = False


@immutable
class Cte:
    name: str
    columns: tuple[str, ...]
    query: Query
    cycle: tuple[str, ...] = ()  # CYCLE columns RESTRICT


@immutable
class With:
    ctes: tuple[Cte, ...]
    recursive: bool = False


@immutable
class Locking:
    """FOR UPDATE / FOR SHARE / LOCK IN SHARE MODE.  wait: "", "NOWAIT", "SKIP LOCKED", or how many seconds."""

    mode: OneOf["UPDATE", "SHARE"]
    of: tuple[str, ...] = ()
    wait: str = ""


@immutable
class Query:
    """Select, SetOperation or ValuesQuery."""


@immutable
class Select(Query):
    items: tuple[SelectItem, ...]
    source: TableRef | None = None  # comma lists are left-deep INNER joins; FROM DUAL is None
    where: Expr | None = None
    group_by: tuple[OrderItem, ...] = ()
    rollup: bool = False
    having: Expr | None = None
    windows: tuple[tuple[str, WindowSpec], ...] = ()
    order_by: tuple[OrderItem, ...] = ()
    limit: Limit | None = None
    distinct: bool = False
    calc_found_rows: bool = False
    locking: Locking | None = None
    with_: With | None = None
    into_variables: tuple[str, ...] = ()  # SELECT … INTO @a, @b
    into_outfile: str | None = None
    no_cache: bool = False  # SQL_NO_CACHE, which marks the queries of dump programs


@immutable
class SetOperation(Query):
    op: OneOf["UNION", "EXCEPT", "INTERSECT"]
    all: bool
    left: Query
    right: Query
    order_by: tuple[OrderItem, ...] = ()
    limit: Limit | None = None
    with_: With | None = None


@immutable
class ValuesQuery(Query):
    """VALUES (1,2),(3,4) as a query; ROW(…) accepted."""

    rows: tuple[tuple[Expr, ...], ...]
    order_by: tuple[OrderItem, ...] = ()
    limit: Limit | None = None
    with_: With | None = None
    row_keyword: bool = False  # MySQL's VALUES ROW(…), whose columns are column_0, column_1 …


# ── statements ───────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class Statement:
    pass


@immutable
class QueryStatement(Statement):
    """A query as a statement.

    is_value  the query stands for one expression outside any query, as in SET or IF
    is_into   its row is assigned to variables
    lenient   the places in that row, from 1, that go to user variables, to which strict mode does not apply
    in_utc    its TIMESTAMP columns are returned in UTC, as a routine's variables hold them
    """

    query: Query
    is_value: bool = False
    is_into: bool = False
    lenient: tuple[int, ...] = ()
    in_utc: bool = False


@immutable
class Assignment:
    column: Name
    value: Expr


@immutable
class Insert(Statement):
    """INSERT and REPLACE.  Exactly one of rows and query is given.  SET a=1 gives columns and one row.
    VALUES () gives an empty row tuple."""

    table: TableName
    columns: tuple[str, ...] | None
    rows: tuple[tuple[Expr, ...], ...] = ()
    query: Query | None = None
    replace: bool = False
    ignore: bool = False
    on_duplicate: tuple[Assignment, ...] = ()
    row_alias: str | None = None  # INSERT … VALUES … AS new
    row_alias_columns: tuple[str, ...] = ()
    returning: tuple[SelectItem, ...] = ()
    partitions: tuple[str, ...] = ()
    qualified: tuple[tuple[str, ...], ...] = ()  # those of `columns` that are written t.a or db.t.a, in full


@immutable
class Update(Statement):
    source: TableRef
    assignments: tuple[Assignment, ...]
    where: Expr | None = None
    order_by: tuple[OrderItem, ...] = ()
    limit: Limit | None = None
    ignore: bool = False
    with_: With | None = None


@immutable
class Delete(Statement):
    """DELETE.  `targets` is empty for the single-table form, and otherwise names the tables or aliases to delete from."""

    source: TableRef
    targets: tuple[TableName, ...] = ()
    where: Expr | None = None
    order_by: tuple[OrderItem, ...] = ()
    limit: Limit | None = None
    ignore: bool = False
    returning: tuple[SelectItem, ...] = ()
    with_: With | None = None


@immutable
class LoadData(Statement):
    filename: str
    local: bool
    table: TableName
    duplicates: OneOf["", "IGNORE", "REPLACE"] = ""
    charset: str | None = None
    fields_terminated: str = "\t"
    fields_enclosed: str = ""
    fields_optionally: bool = False
    fields_escaped: str | None = None  # None: not given, which is a backslash unless sql_mode has NO_BACKSLASH_ESCAPES
    lines_starting: str = ""
    lines_terminated: str = "\n"
    ignore_lines: int = 0
    columns: tuple[Expr, ...] = ()  # Name or UserVariable
    assignments: tuple[Assignment, ...] = ()


# ── data definition ──────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class TypeName:
    """A type as written: name upper case with synonyms folded (INTEGER -> INT, NUMERIC/DEC/FIXED -> DECIMAL,
    BOOL/BOOLEAN -> TINYINT(1), REAL/DOUBLE PRECISION -> DOUBLE, NVARCHAR -> VARCHAR charset utf8, CHARACTER VARYING
    -> VARCHAR, LONG VARCHAR -> MEDIUMTEXT, SERIAL is left as SERIAL, INT4 -> INT …, UUID/INET6 left as such)."""

    name: str
    length: int | None = None
    scale: int | None = None
    unsigned: bool = False
    zerofill: bool = False
    charset: str | None = None
    collation: str | None = None
    binary: bool = False  # CHAR(3) BINARY
    members: tuple[str, ...] = ()


@immutable
class ReferenceClause:
    table: TableName
    columns: tuple[str, ...]
    on_delete: str = ""  # '', 'RESTRICT', 'CASCADE', 'SET NULL', 'NO ACTION', 'SET DEFAULT'
    on_update: str = ""
    match: str = ""


@immutable
class CheckClause:
    name: str | None
    expr: Expr
    text: str  # the expression as written
    enforced: bool = True


@immutable
class ColumnDef:
    name: str
    type: TypeName
    nullable: bool | None = None  # None: not said
    default: Expr | None = None  # Literal NULL for DEFAULT NULL
    default_text: str = ""
    on_update: Expr | None = None  # Call('NOW', …)
    auto_increment: bool = False
    primary_key: bool = False
    unique: bool = False
    comment: str = ""
    generated: Expr | None = None
    generated_text: str = ""
    stored: bool = False
    checks: tuple[CheckClause, ...] = ()
    references: ReferenceClause | None = None  # InnoDB ignores an inline REFERENCES in MySQL; MariaDB honours it, and so do we
    invisible: bool = False
    secret: OneOf["", "HASHED", "ENCRYPTED", "ENCRYPTED DETERMINISTIC"] = ""
    decrypts: bool = False  # NOT ENCRYPTED


@immutable
class KeyPart:
    """A key part.  A functional one has `expr` instead of a column."""

    column: str
    length: int | None = None
    descending: bool = False
    expr: Expr | None = None


@immutable
class KeyDef:
    kind: OneOf["PRIMARY", "UNIQUE", "INDEX", "FULLTEXT", "SPATIAL"]
    name: str | None
    parts: tuple[KeyPart, ...]
    using: str = ""
    comment: str = ""
    constraint_name: str | None = None
    if_not_exists: bool = False
    parser: str = ""
    ignored: bool = False


@immutable
class ForeignKeyDef:
    name: str | None
    columns: tuple[str, ...]
    reference: ReferenceClause
    index_name: str | None = None


TableElement = ColumnDef | KeyDef | ForeignKeyDef | CheckClause


class Partitioned:
    """PARTITION BY …, see `ast.partitions`."""

    __slots__ = ()


class PartitionAction:
    """The base class of ALTER TABLE's partition actions; see `ast.partitions`."""

    __slots__ = ()


@immutable
class TableOptions:
    """The table options that follow the column list.

    shard_key      the columns of PARTITION BY KEY (…); () is KEY ()
    partition_by   see `ast.partitions`
    """

    engine: str | None = None
    charset: str | None = None
    collation: str | None = None
    comment: str | None = None
    auto_increment: int | None = None
    shard_key: tuple[str, ...] | None = None
    placement: OneOf["", "BROADCAST", "SINGLE"] = ""
    partition_by: Partitioned | None = None
    row_format: str | None = None
    retention: str | None = None  # as written: '90 days'
    time_zone: str | None = None
    row_security: bool | None = None  # ENABLE or DISABLE ROW LEVEL SECURITY
    row_security_forced: bool | None = None
    policies: tuple[Statement, ...] = ()  # see `ast.policies`
    other: tuple[tuple[str, str], ...] = ()  # accepted without effect, e.g. STATS_PERSISTENT, KEY_BLOCK_SIZE, AVG_ROW_LENGTH …


@immutable
class CreateTable(Statement):
    table: TableName
    elements: tuple[TableElement, ...] = ()
    options: TableOptions = field(default_factory=TableOptions)
    if_not_exists: bool = False
    or_replace: bool = False
    temporary: bool = False
    like: TableName | None = None
    query: Query | None = None  # CREATE TABLE … AS SELECT
    query_duplicates: OneOf["", "IGNORE", "REPLACE"] = ""


@immutable
class AddColumn:
    column: ColumnDef
    first: bool = False
    after: str | None = None
    if_not_exists: bool = False


@immutable
class ChangeColumn:
    """CHANGE old new…, MODIFY (old == column.name)."""

    old_name: str
    column: ColumnDef
    first: bool = False
    after: str | None = None
    if_exists: bool = False


@immutable
class RenameColumn:
    old_name: str
    new_name: str
    if_exists: bool = False


@immutable
class AlterColumnDefault:
    """ALTER COLUMN c SET DEFAULT x (default given) or DROP DEFAULT (None)."""

    column: str
    default: Expr | None
    default_text: str = ""
    if_exists: bool = False


@immutable
class DropColumn:
    column: str
    if_exists: bool = False


@immutable
class AddKey:
    key: KeyDef


@immutable
class AddForeignKey:
    foreign_key: ForeignKeyDef
    if_not_exists: bool = False


@immutable
class AddCheck:
    check: CheckClause
    if_not_exists: bool = False


@immutable
class EnforceCheck:
    """ALTER CHECK name [NOT] ENFORCED."""

    name: str
    enforced: bool


@immutable
class DropKey:
    """DROP INDEX/KEY name; DROP PRIMARY KEY has name 'PRIMARY'."""

    name: str
    if_exists: bool = False


@immutable
class DropForeignKey:
    name: str
    if_exists: bool = False


@immutable
class DropConstraint:
    """DROP CONSTRAINT / DROP CHECK: a check, a foreign key or a unique key."""

    name: str
    if_exists: bool = False


@immutable
class RenameKey:
    old_name: str
    new_name: str
    if_exists: bool = False


@immutable
class IgnoreKey:
    """ALTER INDEX name [NOT] IGNORED."""

    name: str
    ignored: bool
    if_exists: bool = False


@immutable
class RenameTableTo:
    table: TableName


@immutable
class ConvertCharset:
    charset: str
    collation: str | None = None


@immutable
class SetTableOptions:
    options: TableOptions


@immutable
class OrderTable:
    order_by: tuple[OrderItem, ...]


@immutable
class RebuildTable:
    """FORCE: copy the table, so that its generated columns, indexes and foreign keys are rebuilt."""


@immutable
class EnableKeys:
    """ENABLE KEYS / DISABLE KEYS: no effect in InnoDB and none here."""

    enable: bool


AlterAction = (
    AddColumn
    | ChangeColumn
    | RenameColumn
    | AlterColumnDefault
    | DropColumn
    | AddKey
    | AddForeignKey
    | AddCheck
    | DropKey
    | DropForeignKey
    | DropConstraint
    | RenameKey
    | IgnoreKey
    | RenameTableTo
    | ConvertCharset
    | SetTableOptions
    | OrderTable
    | RebuildTable
    | EnableKeys
    | EnforceCheck
    | PartitionAction
)


@immutable
class AlterTable(Statement):
    """ALTER TABLE.  Only a cluster follows `algorithm` and `lock`.

    of_index         it is CREATE INDEX (AddKey) or DROP INDEX (DropKey), which need another privilege
    algorithm, lock  in upper case; "" for DEFAULT.  ALTER ONLINE means LOCK=NONE
    wait_s           WAIT n, or 0 for NOWAIT
    """

    table: TableName
    actions: tuple[AlterAction, ...]
    if_exists: bool = False
    ignore: bool = False
    of_index: bool = False
    algorithm: str = ""
    lock: str = ""
    wait_s: int | None = None


@immutable
class DropTable(Statement):
    tables: tuple[TableName, ...]
    if_exists: bool = False
    temporary: bool = False
    wait_s: int | None = None  # WAIT n, or 0 for NOWAIT


@immutable
class TruncateTable(Statement):
    table: TableName
    wait_s: int | None = None  # WAIT n, or 0 for NOWAIT


@immutable
class RenameTable(Statement):
    renames: tuple[tuple[TableName, TableName], ...]
    if_exists: bool = False
    wait_s: int | None = None  # WAIT n, or 0 for NOWAIT


@immutable
class CreateView(Statement):
    view: TableName
    columns: tuple[str, ...]
    query: Query
    text: str  # the SELECT as written
    or_replace: bool = False
    if_not_exists: bool = False
    alter: bool = False  # ALTER VIEW
    check_option: OneOf["", "CASCADED", "LOCAL"] = ""
    algorithm: str = "UNDEFINED"
    security: OneOf["DEFINER", "INVOKER"] = "DEFINER"
    definer: tuple[str, str] | None = None  # as `ast.accounts.AccountName`
    keeps_algorithm: bool = False  # ALTER VIEW without that clause
    keeps_security: bool = False


@immutable
class DropView(Statement):
    views: tuple[TableName, ...]
    if_exists: bool = False


@immutable
class CreateDatabase(Statement):
    name: str
    if_not_exists: bool = False
    or_replace: bool = False
    charset: str | None = None
    collation: str | None = None
    comment: str | None = None
    retention: str | None = None


@immutable
class AlterDatabase(Statement):
    name: str | None
    charset: str | None = None
    collation: str | None = None
    comment: str | None = None
    retention: str | None = None


@immutable
class DropDatabase(Statement):
    name: str
    if_exists: bool = False


@immutable
class CreateSequence(Statement):
    sequence: TableName
    if_not_exists: bool = False
    or_replace: bool = False
    start: int | None = None
    increment: int | None = None
    minimum: int | None = None
    maximum: int | None = None
    cache: int | None = None
    cycle: bool | None = None
    restart: int | None = None
    restarts: bool = False
    alter: bool = False


@immutable
class DropSequence(Statement):
    sequences: tuple[TableName, ...]
    if_exists: bool = False
    temporary: bool = False


@immutable
class RowType:
    """A row type: ROW (a INT, b TEXT) sets `fields`, and ROW TYPE OF a table or cursor sets `like`."""

    fields: tuple[tuple[str, TypeName], ...] = ()
    like: TableName | None = None


@immutable
class ProcedureParameter:
    """A routine parameter.  `text` is its type as written; `type` may instead be the parts of the name after TYPE OF."""

    name: str
    type: TypeName | RowType | tuple[str, ...]
    text: str
    mode: OneOf["IN", "OUT", "INOUT"] = "IN"


@immutable
class Characteristics:
    """The characteristics of a routine.  Only SQL SECURITY has an effect."""

    comment: str = ""
    security: str = "DEFINER"
    deterministic: bool = False
    data_access: str = "CONTAINS SQL"


@immutable
class CreateProcedure(Statement):
    """CREATE PROCEDURE, or CREATE FUNCTION if it has the return type `returns`.

    body and text are the same: a statement, and how it was written; so are parameters and parameter_list."""

    procedure: TableName
    parameters: tuple[ProcedureParameter, ...]
    body: Statement
    text: str
    or_replace: bool = False
    if_not_exists: bool = False
    parameter_list: str = ""
    characteristics: Characteristics = field(default_factory=lambda: Characteristics())
    definer: tuple[str, str] | None = None  # as `ast.accounts.AccountName`
    returns: ProcedureParameter | None = None
    aggregate: bool = False

    @property
    def kind(self) -> OneOf["PROCEDURE", "FUNCTION"]:
        return "PROCEDURE" if self.returns is None else "FUNCTION"


@immutable
class DropProcedure(Statement):
    procedure: TableName
    if_exists: bool = False
    kind: OneOf["PROCEDURE", "FUNCTION"] = "PROCEDURE"


# ── transactions, session, administration ────────────────────────────────────────────────────────────────────────


@immutable
class StartTransaction(Statement):
    """BEGIN and START TRANSACTION."""

    read_only: bool | None = None
    consistent_snapshot: bool = False


@immutable
class Commit(Statement):
    """COMMIT.  If `chain` or `release` is None, completion_type decides."""

    chain: bool | None = None
    release: bool | None = None


@immutable
class Rollback(Statement):
    chain: bool | None = None
    release: bool | None = None
    savepoint: str | None = None


@immutable
class Savepoint(Statement):
    name: str


@immutable
class ReleaseSavepoint(Statement):
    name: str


@immutable
class Xid:
    """An XA transaction id: `gtrid` names the global transaction, and `bqual` the local branch."""

    gtrid: bytes
    bqual: bytes = b""
    format_id: int = 1

    @property
    def key(self) -> tuple[bytes, bytes]:
        """Return the XID's identity, which excludes the format id, as in MariaDB."""
        return self.gtrid, self.bqual


@immutable
class XaStart(Statement):
    """XA START.  `option` is JOIN, RESUME or ''."""

    xid: Xid
    option: str = ""


@immutable
class XaEnd(Statement):
    xid: Xid
    suspend: bool = False


@immutable
class XaPrepare(Statement):
    xid: Xid


@immutable
class XaCommit(Statement):
    xid: Xid
    one_phase: bool = False


@immutable
class XaRollback(Statement):
    xid: Xid


@immutable
class XaRecover(Statement):
    """XA RECOVER.  `format` is RAW or SQL as written, or HEX for CONVERT XID."""

    format: str = "RAW"


@immutable
class SetTransaction(Statement):
    """SET TRANSACTION.  A `scope` of None means the next transaction only."""

    scope: OneOf["GLOBAL", "SESSION"] | None
    isolation: str | None = None  # 'READ COMMITTED' …
    read_only: bool | None = None


@immutable
class SetUserVariable:
    name: str
    value: Expr


@immutable
class SetSystemVariable:
    """An assignment to a system variable.  A `value` of None is DEFAULT.

    A bare word (SET x = on, SET sql_mode = ANSI) arrives as a Name of one part.  `for_next_transaction` marks `SET
    @@tx_isolation` or `@@tx_read_only` without a scope, which acts like SET TRANSACTION.
    """

    name: str
    value: Expr | None
    scope: OneOf["GLOBAL", "SESSION"] | None = None
    for_next_transaction: bool = False


@immutable
class SetNames:
    """SET NAMES, or SET CHARACTER SET if `character_set_only`.  A `charset` of None is DEFAULT."""

    charset: str | None
    collation: str | None = None
    character_set_only: bool = False


@immutable
class SetStatement(Statement):
    items: tuple[SetUserVariable | SetSystemVariable | SetNames, ...]


@immutable
class SetForStatement(Statement):
    """SET STATEMENT a = 1, b = 2 FOR statement: the settings hold while the statement runs.

    literals: how many the settings have; those of the statement have the numbers after them."""

    settings: tuple[SetSystemVariable, ...]
    statement: Statement
    literals: int


@immutable
class SetPassword(Statement):
    """SET PASSWORD or ALTER USER … IDENTIFIED. Without a user, it applies to the session's account.

    hashed: `password` is an authentication string as MySQL stores it; with either_way (SET PASSWORD = 'x') it is one
    if it looks like one.  plugin: None keeps the account's.  settings: what else the same SET has after it.
    """

    user: str | None
    host: str | None
    password: str
    hashed: bool = False
    plugin: str | None = None
    either_way: bool = False
    settings: SetStatement | None = None
    current: str | None = None  # the password being replaced
    retains: bool = False  # RETAIN CURRENT PASSWORD


@immutable
class Use(Statement):
    database: str


@immutable
class Show(Statement):
    """what, upper case words: DATABASES TABLES 'TABLE STATUS' COLUMNS INDEX 'CREATE TABLE' 'CREATE VIEW' 'CREATE DATABASE'
    'CREATE SEQUENCE' VARIABLES STATUS WARNINGS ERRORS 'COUNT WARNINGS' 'COUNT ERRORS' PROCESSLIST ENGINES 'CHARACTER SET'
    COLLATION GRANTS 'CREATE USER' PRIVILEGES PLUGINS TRIGGERS EVENTS 'PROCEDURE STATUS' 'FUNCTION STATUS' 'CREATE PROCEDURE'
    'CREATE FUNCTION' 'CREATE TRIGGER' 'MASTER STATUS' 'BINARY LOGS' 'SLAVE STATUS' 'OPEN TABLES' 'ENGINE STATUS' PROFILES
    PACKAGE STATUS …
    SCHEMAS gives DATABASES; FIELDS gives COLUMNS; KEYS, INDEXES give INDEX; CHARSET gives 'CHARACTER SET'."""

    what: str
    table: TableName | None = None
    database: str | None = None
    like: str | None = None
    where: Expr | None = None
    full: bool = False
    scope: OneOf["GLOBAL", "SESSION"] | None = None
    limit: Limit | None = None
    user: tuple[str, str] | None = None
    if_not_exists: bool = False


@immutable
class Describe(Statement):
    """DESCRIBE t [column|'pattern']; EXPLAIN t."""

    table: TableName
    pattern: str | None = None


@immutable
class Explain(Statement):
    statement: Statement
    analyze: bool = False
    format: str = ""  # '', 'JSON', 'TRADITIONAL', 'TREE'
    extended: bool = False
    partitions: bool = False


@immutable
class Kill(Statement):
    connection: Expr
    query_only: bool = False


@immutable
class PrepareStatement(Statement):
    name: str
    source: Expr  # Literal string or UserVariable


@immutable
class ExecuteStatement(Statement):
    name: str
    using: tuple[Expr, ...] = ()


@immutable
class ExecuteImmediate(Statement):
    source: Expr
    using: tuple[Expr, ...] = ()


@immutable
class DeallocateStatement(Statement):
    name: str


@immutable
class Do(Statement):
    exprs: tuple[Expr, ...]


@immutable
class CallProcedure(Statement):
    name: tuple[str, ...]  # ('fauna', 'verify')
    args: tuple[Expr, ...] = ()


@immutable
class LockTables(Statement):
    tables: tuple[tuple[NamedTable, str], ...]  # (table, 'READ' | 'WRITE' …)
    wait_s: float | None = None  # WAIT n, or 0 for NOWAIT


@immutable
class UnlockTables(Statement):
    pass


@immutable
class AdminTables(Statement):
    """ANALYZE, CHECK, OPTIMIZE, REPAIR, CHECKSUM TABLE: action is the verb.

    partitions  of ALTER TABLE … ANALYZE PARTITION and its like; () is ALL"""

    action: str
    tables: tuple[TableName, ...]
    options: tuple[str, ...] = ()
    partitions: tuple[str, ...] | None = None


class FlashbackMode(NamedTuple):
    """The end of a FLASHBACK: DRY RUN [LIMIT limit], or EXPECT digest."""

    dry_run: bool = False
    limit: int | None = None
    digest: str | None = None


@immutable
class FlashbackTable(Statement):
    """FLASHBACK TABLE tables TO TIMESTAMP moment"""

    tables: tuple[TableName, ...]
    moment: Expr
    mode: FlashbackMode = FlashbackMode()


@immutable
class FlashbackDatabase(Statement):
    """FLASHBACK DATABASE name TO TIMESTAMP moment"""

    name: str
    moment: Expr
    mode: FlashbackMode = FlashbackMode()


@immutable
class UndropTable(Statement):
    """FLASHBACK TABLE table [TO to]"""

    table: TableName
    to: TableName | None = None
    mode: FlashbackMode = FlashbackMode()


@immutable
class UndropDatabase(Statement):
    """FLASHBACK DATABASE name [TO to]"""

    name: str
    to: str | None = None
    mode: FlashbackMode = FlashbackMode()


@immutable
class ForkDatabase(Statement):
    """FORK DATABASE name TO to [AS OF TIMESTAMP moment]"""

    name: str
    to: str
    moment: Expr | None = None
    mode: FlashbackMode = FlashbackMode()


@immutable
class FlashbackTransaction(Statement):
    """FLASHBACK TRANSACTION name [ON CONFLICT on_conflict], which is "SKIP", "OVERWRITE" or absent."""

    name: Expr
    mode: FlashbackMode = FlashbackMode()
    on_conflict: str = ""


@immutable
class Flush(Statement):
    what: tuple[str, ...]
    tables: tuple[TableName, ...] = ()
    read_lock: bool = False  # WITH READ LOCK or FOR EXPORT


@immutable
class Unsupported(Statement):
    """A statement that is recognized by its first words but not supported.  It fails with error 1235 naming `what`."""

    what: str
