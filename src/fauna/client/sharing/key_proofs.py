"""The proof that a process has the keys with which the owner has opened a directory. Without it, joining would decrypt."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.errors import StartError
from fauna.settings import Settings

if TYPE_CHECKING:
    from fauna.session.instance.instance import Instance

_DIRECTORY, _MASTER = "directory", "master"
_PURPOSE: Final = b"joining"


def keys_of_owner(instance: Instance) -> dict[str, bytes]:
    """Return a secret for each key that the instance uses."""
    from fauna.encryption import keyring

    directory, master = keyring.key_of(instance.storage.directory.shard_file(0)), instance.secrets.master
    found = {_DIRECTORY: directory and directory.of_joining, _MASTER: master and master.derived(_PURPOSE)}
    return {name: secret for name, secret in found.items() if secret}


def keys_of_process(path: Path, settings: Settings, needed: Iterable[str]) -> dict[str, bytes]:
    """Return the same secrets from this process's settings; raise StartError as opening the directory would."""
    found = {}
    if _DIRECTORY in needed or settings.key:
        from fauna.encryption import keyring

        key = keyring.read(path, settings.key)
        found[_DIRECTORY] = key.of_joining if key is not None else b""
    if _MASTER in needed:
        from fauna.access.secrets.master_key import master_key_of

        master = master_key_of(settings)
        if master is None:
            raise StartError(f"'{path}' is open in a process that has a master key", "set FAUNADB_MASTER_KEY_FILE to that key")
        found[_MASTER] = master.derived(_PURPOSE)
    return found


def proof(keys: Mapping[str, bytes], challenge: bytes) -> str:
    """Return the answer to a challenge; "" if there are no keys."""
    if not keys:
        return ""
    import hmac

    return hmac.digest(b"".join(keys[name] for name in sorted(keys)), challenge, "sha256").hex()
