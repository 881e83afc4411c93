"""The geometry library is loaded safely when several threads need it at once."""

from __future__ import annotations

import subprocess
import sys

import pytest

PROGRAM = """
import struct
from concurrent.futures import ThreadPoolExecutor
from fauna.sql.functions import spatial_relations

point = struct.pack("<IBIdd", 0, 1, 1, 3.0, 4.0)
with ThreadPoolExecutor(8) as threads:
    print(set(threads.map(lambda _: spatial_relations._shape(point) is not None, range(64))))
"""


def test_first_use_by_several_threads() -> None:
    pytest.importorskip("shapely")
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=60)
    assert done.stdout == "{True}\n", done.stdout + done.stderr
