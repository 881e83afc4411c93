"""The database of `faunadb demo --console`: the sample shop, written by several accounts on four shards."""

from __future__ import annotations

import contextlib
import secrets
from typing import Final

from fauna.client.embedded_statements import EmbeddedStatements
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.web.api.sample_shop import DATABASE, OWNER, PRICING, STOREFRONT, WAREHOUSE, steps

_GRANTS: Final = (
    "CREATE ROLE reader",
    f"GRANT SELECT ON {DATABASE}.* TO reader",
    f"GRANT reader TO {PRICING}",
    f"SET DEFAULT ROLE reader FOR {PRICING}",
    f"GRANT SELECT, INSERT, UPDATE, DELETE ON {DATABASE}.* TO {STOREFRONT}",
    f"GRANT SELECT, INSERT, UPDATE ON {DATABASE}.* TO {WAREHOUSE}",
)


def fill(instance: Instance) -> None:
    """Create the shop and its accounts. Their passwords are random and not shown; the console's link needs none."""
    instance.accounts.set_password(OWNER, "%", secrets.token_urlsafe(24))
    with contextlib.ExitStack() as stack:

        def connect(user: str) -> EmbeddedStatements:
            client = ClientInfo(len(instance.sessions) + 1, user, "localhost", None, timed=True)
            session = stack.enter_context(contextlib.closing(Session(instance, client)))
            return EmbeddedStatements(session, read_file=None, multi_statements=False)

        authors = {user: connect(user) for user in (OWNER, STOREFRONT, WAREHOUSE, PRICING)}
        owner = authors[OWNER]
        owner.execute(f"CREATE DATABASE {DATABASE} CHARACTER SET utf8mb4")
        for user, author in authors.items():
            author.execute(f"USE {DATABASE}")
            if user != OWNER:
                owner.execute(f"CREATE USER {user} IDENTIFIED BY '{secrets.token_urlsafe(24)}'")
        for statement in _GRANTS:
            owner.execute(statement)
        for step in steps():
            for statement in step.statements:
                authors[step.author].execute(statement)
        owner.execute(f"GRANT UPDATE (price) ON products TO {PRICING}")
