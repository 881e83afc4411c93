"""The supervisor stops pure code, but neither shielded code nor an import."""

from __future__ import annotations

import importlib
import sys
import time
from pathlib import Path

import pytest

from fauna.errors import SqlError
from fauna.shard.interrupt import Watch
from fauna.shard.supervisor import shielded, supervised, supervised_after
from fauna.sqltypes import MustMove


def idle(seconds: float = 30) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        time.sleep(0.001)


@pytest.fixture
def killed() -> Watch:
    watch = Watch()
    watch.interrupt()
    return watch


def test_a_long_call_is_moved_off_the_event_loop() -> None:
    with pytest.raises(MustMove):
        supervised_after(0.02, Watch(), idle, (), True)


def test_a_shielded_call_runs_to_its_end(killed: Watch) -> None:
    ended = []
    impure = shielded(lambda: ended.append(supervised(Watch(), idle, (0.1,))))
    with pytest.raises(SqlError, match="interrupted"):
        supervised(killed, lambda: (impure(), idle()), ())
    assert ended == [None]


def test_an_import_runs_to_its_end(killed: Watch, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "slow_to_load.py").write_text("import time\nfor _ in range(100):\n    time.sleep(0.001)\n")
    monkeypatch.syspath_prepend(tmp_path)

    def load() -> None:
        importlib.import_module("slow_to_load")
        idle()

    with pytest.raises(SqlError, match="interrupted"):
        supervised(killed, load, ())
    assert sys.modules.pop("slow_to_load", None) is not None
