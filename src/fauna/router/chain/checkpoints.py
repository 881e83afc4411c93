"""The checkpoints of a cluster. All query nodes sign with one key and list the same checkpoints; shard 0 stores both."""

from __future__ import annotations

import secrets
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from fauna.chain.checkpoint import Checkpoint
from fauna.chain.checkpoints import Checkpoints, kept_max
from fauna.chain.source import ChainSource
from fauna.cluster.chain.schema import CHECKPOINTS, CHECKPOINTS_DEFINITION, SIGNING_KEY
from fauna.errors import NO_SUCH_TABLE, SqlError
from fauna.router.shards.groups import ShardGroups
from fauna.rowstore.server import Effect, RawRow, ask


class ClusterCheckpoints(Checkpoints):
    """The shared store. The list also has the checkpoints that an earlier release has left in this node's directory."""

    def __init__(
        self, directory: Path, cluster: str, sources: Callable[[], Sequence[ChainSource]], groups: ShardGroups,
        must_have_chain: Callable[[], None],
    ) -> None:  # fmt: skip
        super().__init__(directory, cluster, sources, key=self._signing_key)
        self._groups, self._must_have_chain = groups, must_have_chain
        self._verified: dict[bytes, Checkpoint | None] = {}  # by text

    def kept(self) -> Sequence[Checkpoint]:
        self._groups.bridge.must_be_in_thread()  # the event loop must not wait for the lock
        return super().kept()

    def _run(self, *statements: str) -> Sequence[RawRow]:
        with self._groups.admin_connection(0) as server:
            return ask(server, *statements, effect=Effect.AUTOCOMMITS)[-1].rows

    def _signing_key(self) -> Ed25519PrivateKey:
        self._must_have_chain()
        insert = f"INSERT IGNORE INTO {SIGNING_KEY} VALUES (1, X'{secrets.token_hex(32)}')"
        return Ed25519PrivateKey.from_private_bytes(
            self._run(insert, f"SELECT secret FROM {SIGNING_KEY} LOCK IN SHARE MODE")[0][0] or b""
        )

    def _must_have_kept(self) -> deque[Checkpoint]:
        try:
            texts = [row[0] or b"" for row in self._run(f"SELECT document FROM {CHECKPOINTS} LOCK IN SHARE MODE")]
        except SqlError as problem:
            if problem.errno != NO_SUCH_TABLE:
                raise
            texts = []
        self._verified = {text: self._verified.get(text) or self._valid(text) for text in texts}
        found = sorted([*super()._must_have_kept(), *filter(None, self._verified.values())], key=lambda each: each.made_us)
        return deque(found[-kept_max(found[-1]) :] if found else ())

    def _keep(self, made: Checkpoint, kept: deque[Checkpoint]) -> None:
        if not self._verified:
            self._run(f"CREATE TABLE IF NOT EXISTS {CHECKPOINTS} {CHECKPOINTS_DEFINITION}")
        oldest = [*kept, made][-kept_max(made) :][0]
        self._run(
            f"INSERT IGNORE INTO {CHECKPOINTS} VALUES ({made.made_us}, X'{made.to_text().encode().hex()}')",
            f"DELETE FROM {CHECKPOINTS} WHERE made < {oldest.made_us}",
        )
