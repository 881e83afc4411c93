"""The store that a path or URL names."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from fauna.stores.bucket_url import SCHEME, BadLocation
from fauna.stores.folder import Folder
from fauna.stores.store import Store

type Location = Store | Path | str

# `Path` turns gs://bucket into gs:/bucket, which may since have been made absolute. user@host:/path has the same form.
_REMOTE: Final = re.compile(r"[\w+.@-]+:|[\w.-]+@[\w.-]+:.*")


def store_at(location: Location) -> Store:
    """Return a store without accessing it. Raise BadLocation for an invalid URL, or one of another scheme than s3."""
    if isinstance(location, Store):
        return location
    if isinstance(location, str) and location.startswith(SCHEME):
        from fauna.stores.bucket import Bucket

        return Bucket(location)
    for part in filter(_REMOTE.fullmatch, Path(location).parts):
        raise BadLocation(
            f"'{part}' begins a URL or names another machine, but the files must be in a local directory, or in a bucket with "
            "a URL such as s3://bucket/path?endpoint=host"
        )
    return Folder(Path(location))
