"""The restore at start, with which a server on a new disk continues from its archive."""

from __future__ import annotations

import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from fauna.backup import manifest
from fauna.backup.errors import BackupError
from fauna.backup.progress import Watcher
from fauna.backup.restore import restore
from fauna.backup.secrets import Secret, secret_of
from fauna.backup.target import store_of
from fauna.directories.occupied import holds_database
from fauna.errors import StartError
from fauna.ledger.start import finish_restore
from fauna.session.instance.instance import Instance
from fauna.settings import Settings


def restore_if_empty(settings: Settings, watcher: Watcher) -> None:
    """Restore the end of the backup in `archive_target`, unless the directory has a database or there is certainly no backup.

    Raise StartError in any other case, because an empty database must not take the place of a backup that cannot be read.
    """
    if holds_database(settings.data):
        return

    def finish(directory: Path) -> None:
        plain = replace(settings, data=directory, archive_target="", checkpoint_target="", server_audit_logging=False)
        with closing(Instance.open(directory, plain)) as instance:
            for warning in finish_restore(instance):
                _tell(f"warning: {warning}")
        if manifest.encoded_manifest(source) != before:
            raise BackupError(f"another server is still archiving to '{source}', and its commits would be lost: stop it first")

    try:
        source = store_of(settings.archive_target)
        if not manifest.exists(source):
            _tell(f"'{source}' has no backup yet, so a new database is created")
            return
        before = manifest.encoded_manifest(source)
        secret = secret_of("", "", settings.backup_passphrase, settings.backup_key_file)
        secret = secret or (Secret(settings.key.read()) if settings.key else None)
        restored = restore(source, settings, finish, secret, watcher=watcher)
    except BackupError as problem:
        raise StartError(f"restore_if_empty: {problem}") from None
    _tell(f"restored '{source}' as of {manifest.shown_utc(restored.time_us)}")


def _tell(text: str) -> None:
    print(f"faunadb serve: {text}", file=sys.stderr, flush=True)
