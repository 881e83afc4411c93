"""The store in an S3-compatible bucket, through `obstore`."""

from __future__ import annotations

import errno
import io
import os
import re
from collections.abc import Buffer, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from datetime import timedelta
from itertools import batched
from typing import IO, TYPE_CHECKING, Any, Final

from fauna.directories import LOCK_FILE
from fauna.stores.bucket_url import full_endpoint, parse_url, with_bucket_in_host
from fauna.stores.credentials import find_credentials
from fauna.stores.store import Store, Upload

if TYPE_CHECKING:
    from obstore import WritableFile
    from obstore.store import S3Store

_SMALL_BYTES: Final = 1 << 20
_PART_BYTES: Final = 16 << 20  # S3 allows 10,000 parts
_SMALL_S: Final = 10  # the time limit of a request with at most `_SMALL_BYTES`
_PART_S: Final = 300
_CONNECT_S: Final = 5
_REMOVED_AT_ONCE: Final = 1000
_REMOVED_FEW: Final = 100
_CODE: Final = re.compile(r"<Code>(\w{1,60})</Code>")
_STATUS: Final = re.compile(r"status code: (\d{3}[A-Za-z ]{0,40})")
_CAUSE: Final = re.compile(r"connection refused|connection reset|timed ?out|dns error|certificate", re.IGNORECASE)
_ADVICE: Final = {
    "NoSuchBucket": "create the bucket first",
    "InvalidAccessKeyId": "check the credentials",
    "SignatureDoesNotMatch": "check the credentials",
    "ExpiredToken": "renew the credentials",
    "AccessDenied": "the credentials must allow listing, reading, writing and deleting",
    "AuthorizationHeaderMalformed": "check the URL's option region",
}


class Bucket(Store):
    def __init__(self, address: str) -> None:
        self.address = address
        self._url = parse_url(address)
        given = self._url.endpoint or os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL")
        self._endpoint = full_endpoint(given) if given else ""
        self._clients: dict[int, S3Store] = {}

    def __str__(self) -> str:
        return self.address.partition("?")[0].rstrip("/")

    def shown(self, name: str) -> str:
        return f"{self}/{name}"

    def must_be_configured(self) -> None:
        with self.requests():
            pass

    def must_refuse_stale_writes(self) -> None:
        name = f"{LOCK_FILE}-{os.urandom(4).hex()}"
        stale = self.swap(name, b"1", None)
        try:
            self.swap(name, b"2", stale)
            for version in (None, stale):
                with suppress(FileExistsError):
                    self.swap(name, b"3", version)
                    raise OSError(
                        errno.ENOTSUP, "the server ignores If-Match or If-None-Match, so two writers could damage the backup"
                    )
        finally:
            self.remove([name])

    def locked(self) -> AbstractContextManager[None]:
        return nullcontext()

    def entries(self) -> list[str]:
        with self.requests() as client:
            found = client.list_with_delimiter()
        return [*found["common_prefixes"], *[each["path"] for each in found["objects"] if each["path"]]]

    def sizes(self) -> dict[str, int]:
        with self.requests() as client:
            return {each["path"]: each["size"] for page in client.list(chunk_size=1000) for each in page}

    def open(self, name: str) -> IO[bytes]:
        return io.BufferedReader(_Download(self, name))

    def create(self, name: str) -> Upload:
        return _NewObject(self, name)

    def read(self, name: str) -> tuple[bytes, str]:
        with self.requests() as client:
            found = client.get(name)
            version = found.meta["e_tag"] or ""
            return bytes(found.bytes()), version

    def swap(self, name: str, data: bytes, version: str | None) -> str:
        try:
            with self.requests(len(data)) as client:
                return client.put(name, data, mode="create" if version is None else {"e_tag": version})["e_tag"] or ""
        except FileExistsError, FileNotFoundError:
            with suppress(FileNotFoundError):  # a request that is repeated after a lost reply conflicts with itself
                found, current = self.read(name)
                if found == data:
                    return current
            raise FileExistsError(errno.EEXIST, "another process has changed it") from None

    def remove(self, names: Iterable[str]) -> None:
        for some in batched(names, _REMOVED_AT_ONCE, strict=False):
            with self.requests(_PART_BYTES if len(some) > _REMOVED_FEW else 0) as client:
                client.delete(list(some))

    @contextmanager
    def requests(self, size: int = 0) -> Iterator[S3Store]:
        """Yield the client for requests that transfer up to `size` bytes, and translate its errors."""
        try:
            from obstore.exceptions import BaseError
        except ImportError:
            raise OSError(errno.ENOSYS, "buckets need the package obstore: pip install 'faunasql[s3]'") from None
        limit_s = _SMALL_S if size <= _SMALL_BYTES else _PART_S
        credentials = {} if (client := self._clients.get(limit_s)) else self._credentials()
        try:
            if client is None:
                client = self._clients[limit_s] = self._client(limit_s, credentials)
            yield client
        except (BaseError, OSError) as problem:
            failure = self._translated(problem)
            if not isinstance(failure, FileNotFoundError | FileExistsError):
                self._clients = {}  # the credentials may have been renewed
            raise failure from None

    def _credentials(self) -> dict[str, str]:
        """Return the client's options for its keys. Only a client that has none asks a metadata service."""
        if self._url.uses_metadata:
            return {}
        found = find_credentials()
        return {"access_key_id": found.key_id, "secret_access_key": found.secret} | (
            {"session_token": found.token} if found.token else {}
        )

    def _client(self, limit_s: int, credentials: dict[str, str]) -> S3Store:
        from obstore.store import S3Store

        url, endpoint = self._url, self._endpoint
        config: Any = {"virtual_hosted_style_request": not url.has_path_style, "conditional_put": "etag", **credentials}
        if endpoint:  # this option overrides every other one for the endpoint, also those in the environment
            config["aws_endpoint_url_s3"] = endpoint if url.has_path_style else with_bucket_in_host(endpoint, url.bucket)
        if url.region:
            config["region"] = url.region
        options: Any = {
            "allow_http": endpoint.startswith("http://"),
            "timeout": timedelta(seconds=limit_s),
            "connect_timeout": timedelta(seconds=_CONNECT_S),
        }
        return S3Store(
            url.bucket,
            prefix=url.prefix or None,
            config=config,
            client_options=options,
            retry_config={"max_retries": 3, "retry_timeout": timedelta(seconds=limit_s)},
        )

    def _translated(self, problem: Exception) -> OSError:
        """Describe a failure by its codes alone, because a server's reply may quote the request's credentials."""
        from obstore.exceptions import AlreadyExistsError, PreconditionError

        text, server = str(problem), self._endpoint or "Amazon S3"
        code, status, cause = (
            found[found.lastindex or 0] if (found := each.search(text)) else "" for each in (_CODE, _STATUS, _CAUSE)
        )
        if isinstance(problem, AlreadyExistsError | PreconditionError):
            return FileExistsError(errno.EEXIST, "another process has changed it")
        if isinstance(problem, FileNotFoundError) and code == "NoSuchKey":
            return FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        if code or status:
            advice = f": {_ADVICE[code]}" if code in _ADVICE else ""
            return OSError(errno.EIO, f"{server} answered {code or status.strip()}{advice}")
        if "redirect" in text:
            return OSError(errno.EIO, f"{server} has the bucket in another region: set the URL's option region")
        also = " or the metadata service" if self._url.uses_metadata else ""
        return OSError(errno.EIO, f"no answer from {server}{also} ({cause.lower() or 'the request failed'})")


class _Download(io.RawIOBase):
    """An object that is read in ranges, so that no request lasts long."""

    def __init__(self, bucket: Bucket, name: str) -> None:
        self._bucket, self._name = bucket, name
        self._at = self._size = 0
        self._rest = memoryview(b"")
        try:
            self._fetch(_SMALL_BYTES)
        except FileNotFoundError:
            raise
        except OSError as failed:
            if "InvalidRange" not in str(failed):  # which an empty object gives
                raise

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Buffer, /) -> int:
        if not self._rest and self._at < self._size:
            self._fetch(_PART_BYTES)
        view = memoryview(buffer)
        count = min(len(view), len(self._rest))
        view[:count], self._rest = self._rest[:count], self._rest[count:]
        return count

    def _fetch(self, length: int) -> None:
        with self._bucket.requests(length) as client:
            found = client.get(self._name, options={"range": (self._at, self._at + length)})
            self._size = found.meta["size"]
            self._rest = memoryview(found.bytes())
        self._at += len(self._rest)


class _NewObject:
    """An object that is sent in one request if it is small, and otherwise in parts."""

    def __init__(self, bucket: Bucket, name: str) -> None:
        self._bucket, self._name = bucket, name
        self._waiting = bytearray()
        self._parts: WritableFile | None = None

    def write(self, data: bytes) -> None:
        self._waiting += data
        if len(self._waiting) > _SMALL_BYTES:
            self._send()

    def finish(self) -> None:
        if self._parts is None:
            with self._bucket.requests() as client:
                client.put(self._name, bytes(self._waiting))
            return
        self._send()
        with self._bucket.requests(_PART_BYTES):
            self._parts.close()

    def abandon(self) -> None:
        self._parts = None  # without `close`, the server never joins the parts

    def _send(self) -> None:
        with self._bucket.requests(_PART_BYTES) as client:
            from obstore import open_writer

            if self._parts is None:
                self._parts = open_writer(client, self._name, buffer_size=_PART_BYTES, max_concurrency=2)
            self._parts.write(bytes(self._waiting))
        self._waiting.clear()
