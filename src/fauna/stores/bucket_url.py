"""The URL of a bucket, in Litestream's form: `s3://bucket/path?endpoint=host:port&region=name`. Pure.

Messages repeat no part of a refused URL that could be a secret.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple
from urllib.parse import parse_qsl, unquote, urlsplit

from fauna.errors import FaunaError

SCHEME: Final = "s3://"
_OPTIONS: Final = ("endpoint", "region", "forcePathStyle", "force-path-style", "credentials")
_NAME: Final = re.compile(r"[A-Za-z0-9][\w.-]*", re.ASCII)
_PATH_PART: Final = re.compile(r"(?!\.\.?$)[\w.=+@:,!() -]+", re.ASCII)
_ENDPOINT: Final = re.compile(r"(https?://)?([\w.-]+|\[[0-9A-Fa-f:]+\])(:\d{1,5})?(/[\w./-]*)?", re.ASCII)
_LOOPBACK: Final = re.compile(r"localhost|127(\.\d+){3}|\[::1\]")
_NO_KEYS: Final = "keys do not belong in a bucket's URL, which is shown in logs: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"


class BadLocation(FaunaError):
    """A path or URL that names no store."""


class BucketUrl(NamedTuple):
    """A parsed URL. An empty `endpoint` or `region` is left to the environment.

    uses_metadata  the credentials come from the cloud's metadata service
    """

    bucket: str
    prefix: str
    endpoint: str
    region: str
    has_path_style: bool
    uses_metadata: bool


def parse_url(text: str) -> BucketUrl:
    """Parse a URL that begins with `SCHEME`; raise BadLocation if it is invalid."""
    location, _, query = text.removeprefix(SCHEME).partition("?")
    bucket, _, path = location.partition("/")
    if ":" in bucket or "@" in bucket:
        raise BadLocation(f"a bucket's name has no ':' or '@'. Name the server with ?endpoint=; {_NO_KEYS}")
    if not _NAME.fullmatch(bucket):
        raise BadLocation("the URL names no bucket: expected s3://bucket/path")
    parts = [part for part in unquote(path).split("/") if part]
    if not all(map(_PATH_PART.fullmatch, parts)):
        raise BadLocation("the path in a bucket may have only letters, digits and . _ - = + @ : , ! ( ), and no part '.' or '..'")
    options = dict(parse_qsl(query, keep_blank_values=True))
    if not options.keys() <= set(_OPTIONS):
        raise BadLocation(f"a bucket's URL has only the options endpoint, region, forcePathStyle and credentials; {_NO_KEYS}")
    if options.get("credentials", "metadata") != "metadata":
        raise BadLocation(f"the only value of the option credentials is metadata; {_NO_KEYS}")
    if "region" in options and not _NAME.fullmatch(options["region"]):
        raise BadLocation("the option region must be a name such as eu-west-1")
    style = options.get("forcePathStyle", options.get("force-path-style", "true"))
    if style not in ("true", "false"):
        raise BadLocation("the option forcePathStyle must be true or false")
    endpoint = full_endpoint(options["endpoint"]) if "endpoint" in options else ""
    return BucketUrl(bucket, "/".join(parts), endpoint, options.get("region", ""), style == "true", "credentials" in options)


def full_endpoint(text: str) -> str:
    """Return an endpoint with its scheme, which defaults to HTTP for this machine and to HTTPS for any other."""
    found = _ENDPOINT.fullmatch(text)
    if found is None or int((found[3] or ":0")[1:]) > 65535:
        raise BadLocation(f"the endpoint must be host, host:port or https://host:port; {_NO_KEYS}")
    return ("" if found[1] else "http://" if _LOOPBACK.fullmatch(found[2]) else "https://") + text.rstrip("/")


def with_bucket_in_host(endpoint: str, bucket: str) -> str:
    parts = urlsplit(endpoint)
    return parts._replace(netloc=f"{bucket}.{parts.netloc}").geturl()
