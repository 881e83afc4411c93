"""The server regenerates its own certificate on expiry, but never replaces one that an operator installed."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna.access import server_keys
from fauna.access.server_keys import CERTIFICATE_FILE, KEY_FILE, load_keys
from fauna.access.tls_files import problem_of
from fauna.errors import StartError
from tests.server.authority import Authority


def test_the_self_signed_certificate_is_regenerated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    certificate = tmp_path / CERTIFICATE_FILE
    with monkeypatch.context() as once:
        once.setattr(server_keys, "_VALID_DAYS", 5)
        load_keys(tmp_path)
    assert "in 4 days" in problem_of(certificate)
    load_keys(tmp_path)
    made = certificate.read_bytes()
    assert problem_of(certificate) == ""
    load_keys(tmp_path)
    assert certificate.read_bytes() == made


def test_only_other_names_replace_the_certificate_and_a_bad_one_is_refused(tmp_path: Path) -> None:
    load_keys(tmp_path, names=["DB.example", "2001:db8::1"])
    made = (tmp_path / CERTIFICATE_FILE).read_bytes()
    load_keys(tmp_path, names=["db.example", "2001:DB8:0::1"])
    with pytest.raises(StartError, match="cannot use the TLS keys"):
        load_keys(tmp_path, names=["bücher.example"])
    assert (tmp_path / CERTIFICATE_FILE).read_bytes() == made


def test_that_of_somebody_else_stays(tmp_path: Path) -> None:
    (tmp_path / "made").mkdir()
    certificate, key = Authority(tmp_path / "made").sign("db.example", "server", days=-1)
    certificate.rename(tmp_path / CERTIFICATE_FILE)
    key.rename(tmp_path / KEY_FILE)
    before = (tmp_path / CERTIFICATE_FILE).read_bytes()
    load_keys(tmp_path)
    assert (tmp_path / CERTIFICATE_FILE).read_bytes() == before
