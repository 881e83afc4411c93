"""Commit stamps: the time and author that a query node adds to a transaction, and that reach every binlog. Pure.

A stamp is the name of a savepoint, or for an autocommit statement a leading comment, which MariaDB logs with the rows.
Clients can write neither: their comments are removed, and their savepoints are renamed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

_PREFIX: Final = "fauna_stamp"
_FIELDS: Final = rf"{_PREFIX}_(\d{{1,18}})_((?:[0-9a-f]{{2}})*)(?:_((?:[0-9a-f]{{2}})+)_(\d+(?:x\d+)*)_(\d+))?"
# The tag is placed where the ledgers of earlier releases ignore it, so that all ledgers seal the same blocks.
_COMMENT: Final = re.compile(rf"/\*{_FIELDS}\*/(?:/\*{_PREFIX}_tag([0-9a-f]+)\*/)?".encode())
_SAVEPOINT: Final = re.compile(rf"SAVEPOINT [`\"]?{_FIELDS}(?:_tag([0-9a-f]+))?".encode())


class CommitStamp(NamedTuple):
    """A stamp. Only a transaction on several shards has `gtrid`, `shards` and `after`.

    after  the number of a GTID on this shard; no transaction between that one and this one conflicts with this one
    tag    identifies the commit to its session, for @@last_commit
    """

    time_us: int = 0
    user: str = ""
    gtrid: str = ""
    shards: tuple[int, ...] = ()
    after: int = 0
    tag: str = ""

    def _text(self) -> str:
        text = f"{_PREFIX}_{self.time_us}_{self.user.encode('utf-8', 'replace').hex()}"
        return f"{text}_{self.gtrid.encode().hex()}_{'x'.join(map(str, self.shards))}_{self.after}" if self.gtrid else text

    def comment(self) -> str:
        return f"/*{self._text()}*/" + (self.tag and f"/*{_PREFIX}_tag{self.tag}*/")

    def savepoint(self) -> str:
        return f"SAVEPOINT {self._text()}" + (self.tag and f"_tag{self.tag}")


def is_savepoint(statement: str) -> bool:
    return statement.startswith(f"SAVEPOINT {_PREFIX}_")


def templates(user: str, tag_start: str) -> tuple[bytes, bytes]:
    """Return a session's savepoint and comment, with the byte 1 in place of the time and 2 in place of the tag's count."""
    stamp = CommitStamp(0, user, tag=f"{tag_start}\2")
    savepoint, comment = [each.replace("_0_", "_\1_", 1).encode() for each in (stamp.savepoint(), stamp.comment())]
    return savepoint, comment


def stamps_in(statement: bytes) -> Iterator[CommitStamp]:
    """Yield the stamps with which a logged statement begins."""
    found = _SAVEPOINT.match(statement) or _COMMENT.match(statement)
    while found is not None:
        time_us, user, gtrid, shards, after, tag = [each.decode() for each in found.groups(b"")]
        user, gtrid = [bytes.fromhex(each).decode(errors="replace") for each in (user, gtrid)]
        yield CommitStamp(
            int(time_us), user, gtrid, tuple([int(each) for each in shards.split("x") if each]), int(after or 0), tag
        )
        found = _COMMENT.match(statement, found.end())
