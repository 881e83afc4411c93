"""The installation of a data node's empty MariaDB server."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from fauna.cluster.mariadb.process import Place, ServerProcess


@pytest.mark.long
@pytest.mark.skipif(shutil.which("mariadb-install-db") is None, reason="MariaDB is not installed")
def test_a_failed_installation_is_replaced(tmp_path: Path) -> None:
    process = ServerProcess(Place(tmp_path / "node", "127.0.0.1", 0, 1, True, None))
    (process.place.data / "mysql").mkdir(parents=True)
    for name in ("incomplete", "ibdata1", "mysql/user.frm"):
        (process.place.data / name).write_text("damaged")
    process.install()
    assert process.is_installed and (process.place.data / "mysql" / "global_priv.frm").exists()
