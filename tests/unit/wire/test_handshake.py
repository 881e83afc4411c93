"""The client's character set in the packets of the connection phase."""

from __future__ import annotations

import pytest

from fauna.errors import SqlError
from fauna.session.named_locks import SessionLocks
from fauna.session.variables import GlobalVariables, SessionVariables
from fauna.settings import Settings
from fauna.sql.functions.user_locks import LockRegistry
from fauna.wire.handshake import parse_change_user
from fauna.wire.protocol import CLIENT_PLUGIN_AUTH
from fauna.wire.server import WireServer
from tests.unit.wire.memory_backend import MemoryBackend


def change_user(user: bytes, collation_id: int) -> bytes:
    return b"\x11" + user + b"\0\0" + b"shop\0" + collation_id.to_bytes(2, "little") + b"mysql_native_password\0"


def test_a_change_of_user_has_sixteen_bits() -> None:
    """Number 1075, cp1251_general_nopad_ci, would be 51 in eight."""
    answer = parse_change_user(change_user("имя".encode("cp1251"), 1075), CLIENT_PLUGIN_AUTH)
    assert (answer.collation_id, answer.user, answer.database) == (1075, "имя", "shop")


def test_a_name_that_no_account_has_is_cut() -> None:
    """Failed logins are tracked by user name, so its length must be bounded."""
    payload = b"\x11" + b"x" * 100_000 + b"\0\0db\0\x2d\0"
    assert parse_change_user(payload, 0).user == "x" * 128


def test_utf16_cannot_carry_statements() -> None:
    with pytest.raises(SqlError) as refused:
        parse_change_user(change_user(b"root", 1078), CLIENT_PLUGIN_AUTH)
    assert refused.value.errno == 1231


@pytest.mark.parametrize(
    ("collation_id", "charset", "collation"),
    [
        (46, "utf8mb4", "utf8mb4_bin"),
        (1248, "utf8mb4", "utf8mb4_unicode_nopad_ci"),
        (7, "koi8r", "koi8r_general_ci"),
        (63, "binary", "binary"),
        (235, "utf8mb4", "utf8mb4_danish_ci"),
        (255, "utf8mb4", "utf8mb4_general_ci"),  # MySQL 8's, which MariaDB does not know
        (0, "utf8mb4", "utf8mb4_general_ci"),
    ],
)
def test_what_a_session_speaks(collation_id: int, charset: str, collation: str) -> None:
    variables = SessionVariables(GlobalVariables(), SessionLocks(LockRegistry(), 1))
    variables.apply_handshake(collation_id)
    names = ("character_set_client", "character_set_connection", "character_set_results", "collation_connection")
    assert [variables.get(name) for name in names] == [charset, charset, charset, collation]
    assert not variables.names_set, "nothing to tell the client: it asked for it"


def test_an_id_in_use_is_skipped(tmp_path):
    """Connection ids stay unique when their range starts over."""
    server = WireServer(MemoryBackend(), Settings(data=tmp_path, port=0), ids=range(5, 8), is_in_use=lambda number: number == 6)
    assert [server.new_connection_id() for _ in range(5)] == [5, 7, 5, 7, 5]
