"""Credentials for a coordinator: TLS files, a user and a password.

They are part of the address: `USER:PASSWORD@` before the members, and `?ca=FILE&cert=FILE&key=FILE&password-file=FILE` at the
end.
"""

from __future__ import annotations

import ssl
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final
from urllib.parse import parse_qsl, unquote

from fauna.errors import FaunaError, StartError
from fauna.tls_client import verifying_context

TLS: Final = ("ca", "cert", "key")
OPTIONS: Final = (*TLS, "password-file", "login")
LOGINS: Final = ("digest", "sasl")


class BadAddress(FaunaError):
    """An invalid coordinator address."""


@dataclass(frozen=True, slots=True)
class Access:
    """The credentials for a coordinator.

    user       the user name; "" for none
    ca         the CA of the servers' certificates; without it and `cert`, TLS is off
    cert, key  the client certificate and its key
    login      ZooKeeper's authentication scheme: `digest` or `sasl`
    """

    user: str = ""
    password: str = field(default="", repr=False)
    ca: str = ""
    cert: str = ""
    key: str = ""
    login: str = "digest"

    @property
    def tls(self) -> bool:
        return bool(self.ca or self.cert)

    def context(self) -> ssl.SSLContext | None:
        """Return the TLS context, or None without TLS; raise StartError if a file cannot be used."""
        if not self.tls:
            return None
        self.must_exist()
        try:
            context = verifying_context(self.ca)
            if self.cert:
                context.load_cert_chain(self.cert, self.key or None)
        except (OSError, ValueError) as problem:
            files = ", ".join(file for file in (self.ca, self.cert, self.key) if file)
            raise StartError(f"cannot use the coordinator's certificates ({files}): {problem}") from None
        return context

    def must_exist(self) -> None:
        missing = [file for file in (self.ca, self.cert, self.key) if file and not Path(file).is_file()]
        if missing:
            raise StartError(f"the coordinator address refers to a file that does not exist: {', '.join(missing)}")


FREE: Final = Access()  # no authentication


def access_of(login: str, options: str) -> Access:
    """Parse credentials. `login` is a percent-encoded `USER:PASSWORD` or ""; `options` is the text after `?`."""
    found = dict(parse_qsl(options, keep_blank_values=True))
    unknown = sorted(found.keys() - set(OPTIONS))
    if unknown:
        raise BadAddress(f"unknown option '{unknown[0]}' in the coordinator address; valid options are {', '.join(OPTIONS)}")
    user, _, password = (unquote(part) for part in login.partition(":"))
    if "password-file" in found:
        password = _password_in(Path(found["password-file"]))
    if bool(user) != bool(password):
        raise BadAddress(
            "a coordinator's address needs both a user and a password (USER:PASSWORD@ or ?password-file=FILE), or neither"
        )
    if found.get("login", LOGINS[0]) not in LOGINS:
        raise BadAddress(
            f"invalid login '{found['login']}' in the coordinator address: expected login={' or login='.join(LOGINS)}"
        )
    if "key" in found and "cert" not in found:
        raise BadAddress("a coordinator's address with a key also needs its certificate: cert=FILE")
    ca, cert, key = (found.get(name, "") for name in TLS)
    return Access(user, password, ca, cert, key, found.get("login", LOGINS[0]))


def _password_in(file: Path) -> str:
    """Read a password from the first line of a file."""
    try:
        return file.read_text("utf-8").partition("\n")[0].rstrip("\r")
    except (OSError, UnicodeDecodeError) as problem:
        raise StartError(f"cannot read the coordinator's password: {problem}") from None
