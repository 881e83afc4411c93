"""The outdated definitions of a data directory, which is only read."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

from fauna.execute.engine import configure, open_directory
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.upgrade.definitions import STORED_TEXTS, advice
from fauna.verification.files import hold_offline, open_to_read, shard_files
from fauna.verification.names import read_catalog


def outdated_definitions(directory: Path) -> list[str]:
    with hold_offline(directory) as alone, closing(open_to_read(shard_files(directory)[0], configure, at_rest=alone)) as shard:
        catalog, stored = read_catalog(shard), shard.execute(STORED_TEXTS).fetchall()
    # An empty database compiles the expressions as this release would store them.
    with (
        TemporaryDirectory(prefix="faunadb-doctor-") as scratch,
        closing(Instance(open_directory(scratch), Settings(data=Path(scratch)))) as instance,
        closing(Session(instance, ClientInfo(0, "root", "localhost", None))) as session,
    ):
        return list(advice(session, list(catalog.tables()) if catalog is not None else [], stored))
