"""The JSON documents of the API. Their docstrings and descriptions appear in the OpenAPI document."""

from collections.abc import Sequence
from typing import Annotated, Any, Final, Literal

from msgspec import Meta, Struct

from fauna.access.api_tokens import LIFETIME_S_MAX, NAME_CHARACTERS_MAX
from fauna.errors import SqlError

PAGE_ROWS: Final = 1000
PAGE_ROWS_MAX: Final = 10_000
BATCH_STATEMENTS_MAX: Final = 10_000

_HEX: Final = {
    "type": "object", "properties": {"hex": {"type": "string", "pattern": "^([0-9a-fA-F]{2})*$"}}, "required": ["hex"],
    "additionalProperties": False,
}  # fmt: skip
_PARAMETER: Final = {"anyOf": [{"type": ["null", "boolean", "number", "string"]}, _HEX]}

Parameters = Annotated[
    list[Any], Meta(description="The values of the statement's ? placeholders.", extra_json_schema={"items": _PARAMETER})
]
PageRows = Annotated[int, Meta(ge=1, le=PAGE_ROWS_MAX, description="The maximum number of rows in the response.")]
SequenceNumber = Annotated[int, Meta(ge=1, description="A session refuses a number that is not above the last one.")]
InlineErrors = Annotated[bool, Meta(description="Answer a failed statement with status 200; `error` is set in any case.")]
Name = Annotated[str, Meta(max_length=256)]
Number = Annotated[int, Meta(ge=0, le=2**53)]
Scope = Literal["read", "write"]


class Given(Struct, forbid_unknown_fields=True):
    """A request document, which may have no unknown fields."""


class Problem(Struct):
    """An error, with MySQL's number and SQLSTATE."""

    errno: int
    sqlstate: str
    message: str

    @classmethod
    def of(cls, problem: SqlError) -> Problem:
        return cls(problem.errno, problem.sqlstate, problem.message)


class Failure(Struct):
    """The body of every response with an error status."""

    error: Problem


class Empty(Struct):
    """An empty object."""


class Credentials(Given):
    """Either a user and a password, or the one-time token of a link that `faunadb console` printed.

    With `new_password`, the password is replaced first, even if it has expired.
    """

    user: Name | None = None
    password: Annotated[str, Meta(max_length=1024)] | None = None
    token: Name | None = None
    new_password: Annotated[str, Meta(min_length=1, max_length=1024)] | None = None


class MysqlAddress(Struct):
    host: str
    port: int


class Me(Struct):
    """The deployment, and the login if there is one. `lacks` gives the reason for each feature that is not available."""

    version: str
    deployment: Literal["embedded", "server", "cluster", "remote"]
    logins: list[str]
    user: str | None = None
    account: str | None = None
    csrf: str | None = None
    scope: Scope | None = None
    mysql: MysqlAddress | None = None
    data: str | None = None
    lacks: dict[str, str] = {}


class Statement(Given):
    """One SQL statement."""

    sql: Annotated[str, Meta(examples=["SELECT * FROM information_schema.collations"])]
    params: Parameters = []


class Query(Statement):
    """One SQL statement. Without `session`, it runs in a new session that ends with its last row."""

    database: Name | None = None
    session: Name | None = None
    rows: PageRows = PAGE_ROWS
    inline_errors: InlineErrors = False
    sequence: SequenceNumber | None = None


class Batch(Given):
    """Statements that run in order in one session, until one fails. Each result is cut off after `rows` rows."""

    statements: Annotated[list[Statement], Meta(min_length=1, max_length=BATCH_STATEMENTS_MAX)]
    database: Name | None = None
    session: Name | None = None
    rows: PageRows = PAGE_ROWS
    inline_errors: InlineErrors = False


class Fetch(Given):
    """A request for the next page of a cursor."""

    rows: PageRows = PAGE_ROWS
    inline_errors: InlineErrors = False


class Column(Struct):
    """A result column. The cells of a `binary` column are hexadecimal. The last three fields are empty for an expression."""

    name: str
    type: str
    binary: bool
    numeric: bool
    nullable: bool
    database: str
    table: str
    column: str


class Result(Struct):
    """A result or a part of it. `continued`: earlier pages had its first rows. `statement`: its place in a batch."""

    columns: list[Column] | None
    rows: list[Sequence[str | None]]
    affected_rows: int = 0
    matched_rows: int = 0
    insert_id: str = "0"
    warnings: int = 0
    info: str = ""
    continued: bool = False
    truncated: bool = False
    statement: int = 0


class Condition(Struct):
    """A row of SHOW WARNINGS."""

    level: str
    errno: int
    message: str


class Page(Struct):
    """Results, and the state of the session after them. `cursor` is set if more follows.

    `conditions` lists the warnings of the last statement, once it has ended.
    """

    results: list[Result]
    cursor: str | None = None
    error: Problem | None = None
    failed_statement: int | None = None
    in_transaction: bool = False
    database: str | None = None
    last_commit: str | None = None
    elapsed_ms: float = 0.0
    autocommit: bool = True
    backslash_escapes: bool = True
    conditions: list[Condition] = []


class NewSession(Given):
    """A request for a session. With `stream`, the session ends when that event stream closes."""

    database: Name | None = None
    stream: Name | None = None


class OpenedSession(Struct):
    id: str
    connection_id: int


class Script(Given):
    """SQL statements with their delimiters.

    `backslash_escapes` has the session's value before each statement; its last item holds for the remaining statements.
    """

    sql: str
    backslash_escapes: list[bool] = []


class ScriptStatement(Struct):
    """A statement and its offset in the script, in code points."""

    sql: str
    start: int


class ScriptStatements(Struct):
    statements: list[ScriptStatement]


class HistoryOf(Given):
    table: Annotated[str, Meta(max_length=256, description="database.table")]
    key: Annotated[list[str], Meta(min_length=1, max_length=32, description="One value for each column of the primary key.")]


class ProofOf(Given):
    """A change, by its `position` in fauna.changes; or a block and optionally the number of a change in it."""

    position: Name | None = None
    shard: Number = 0
    block: Number | None = None
    change: Number | None = None
    checkpoint: str | None = None


class Proof(Struct):
    """A proof and the checkpoint that it leads to, each as JSON text, and the key that signed the checkpoint.

    If two changes record the event, `proof` has its new values and `old_proof` its old ones."""

    proof: str
    checkpoint: str
    public_key: str
    old_proof: str | None = None
    old_checkpoint: str | None = None


class NewToken(Given):
    name: Annotated[str, Meta(min_length=1, max_length=NAME_CHARACTERS_MAX)]
    scope: Scope
    expires_in_s: Annotated[int, Meta(ge=1, le=LIFETIME_S_MAX)]


class Token(Struct, omit_defaults=True):
    """An API token. The secret `token` is returned only when the token is created."""

    id: str
    name: str
    scope: str
    account: str
    created: str
    expires: str
    token: str | None = None


class Tokens(Struct):
    tokens: list[Token]


class Sample(Struct):
    """Rates per second and percentiles over one interval, and levels at its end. An unknown value is null."""

    time: float
    statements: float | None
    errors: float | None
    commits: float | None
    p50_ms: float | None
    p99_ms: float | None
    connections: float | None
    disk_bytes: float | None
    memory_bytes: float | None


class Metrics(Struct):
    interval_s: float
    samples: list[Sample]


class Health(Struct):
    status: str = "ok"
    reason: str = ""


class Shard(Struct):
    shard: int
    writable: bool
    slots: int | None = None
    slot_ranges: str | None = None
    rows: int | None = None
    bytes: int | None = None
    primary: str | None = None
    epoch: int | None = None


class Node(Struct):
    name: str
    kind: str
    role: str | None
    shard: int | None
    state: str
    lag_ms: int | None
    host: str
    port: int
    problem: str


class ClusterEvent(Struct):
    """A role change, or a `pause` during which this query node saw no writable primary."""

    time: str
    node: str
    kind: str
    epoch: int
    message: str
    paused_ms: int | None = None


class Topology(Struct):
    kind: Literal["embedded", "cluster"]
    health: Health
    shards: list[Shard]
    nodes: list[Node] = []
    events: list[ClusterEvent] = []
    current: Annotated[bool, Meta(description="False if the shards and nodes are only the last known ones.")] = True


class ImportOptions(Given):
    """The target of an import, and the options of `faunadb import`."""

    database: Annotated[str, Meta(min_length=1, max_length=64)]
    table: Annotated[str, Meta(min_length=1, max_length=64)]
    name: Annotated[str, Meta(max_length=256, description="The file's name, for messages.")] = "the file"
    session: Name | None = None
    sequence: SequenceNumber | None = None
    add: bool = False
    skip_bad: bool = False
    header: bool | None = None
    delimiter: Annotated[str, Meta(min_length=1, max_length=1)] | None = None
    encoding: Name | None = None
    primary_key: Name = ""
    dates: Literal["dmy", "mdy", "ymd"] | None = None
    decimal: Literal[".", ","] | None = None
    sheet: Name | None = None
    type: Annotated[list[str], Meta(description="COLUMN=TYPE")] = []
    header_line: Annotated[int, Meta(ge=1, le=10_000)] | None = None
    skip_lines: list[Number] = []
    rows: Name | None = None
    backslashes: Literal["plain", "escape", "keep"] | None = None
    first_year: Annotated[int, Meta(ge=1000, le=9900)] | None = None
    no_quotes: bool = False
    round: bool = False
    sums: bool | None = None
    formulas: bool = False


class ImportedColumn(Struct):
    name: str
    type: str


class ImportedTable(Struct):
    name: str
    rows: int
    columns: list[ImportedColumn]


class Imported(Struct):
    source: str
    form: str
    database: str
    recognised: dict[str, str]
    tables: list[ImportedTable]
    notes: list[str]
    left_out: list[str]


class SampleShop(Struct):
    database: str
