"""The assembly of a server's HTTPS front end. It is imported only if HTTPS is enabled."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from fauna import background
from fauna.access.server_keys import CERTIFICATE_FILE
from fauna.metrics.endpoints import Monitor
from fauna.scheduler.ports import Port
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.web.login import Logins
from fauna.web.query import Queries
from fauna.web.series import Series
from fauna.web.server import Backend, WebServer
from fauna.web.write_pauses import WritePauses
from fauna.wire.server import WireServer

if TYPE_CHECKING:
    from fauna.coordinator.protocol import Coordinator
    from fauna.web.api.app import Api
    from fauna.web.api.local import Session


class Membership(NamedTuple):
    """A query node's access to its cluster. In a session from `open_text_session`, values stay as data nodes print them."""

    coordinator: Coordinator
    members: Sequence[tuple[str, int]]  # the coordinator's servers
    name: str
    tls: ssl.SSLContext | None
    open_text_session: Callable[[ClientInfo], Session]


async def start_web(
    instance: Instance, backend: Backend, server: WireServer, port: Port, open_session: Callable[[ClientInfo], Session],
    monitor: Monitor, cluster: Membership | None = None,
) -> WebServer:  # fmt: skip
    """Start the HTTPS front end with the keys and accounts of the MySQL one."""
    settings, series, pauses = server.settings, Series(), WritePauses(monitor)

    def api(logins: Logins) -> Api:
        from fauna.web.api.app import Api
        from fauna.web.api.local import LocalDeployment

        opener, topology = open_session, None
        if cluster is not None:
            from fauna.web.api.cluster_nodes import ClusterNodes

            opener = cluster.open_text_session
            topology = ClusterNodes(cluster.coordinator, cluster.members, cluster.name, cluster.tls, pauses).topology
        mysql = (settings.host, server.port)
        deployment = LocalDeployment(instance, logins, opener, server.new_connection_id, series, mysql, topology, monitor)
        return Api(deployment, settings, port.number)

    queries = Queries(open_session, server.new_connection_id, server.workers)
    web = WebServer(backend, settings, server.keys, server.authenticator, queries=queries, monitor=monitor, api=api)
    try:
        await web.start(port)
    except BaseException:
        await server.shutdown(grace_s=0)
        raise
    certificate = settings.tls_cert or str(settings.data.absolute() / CERTIFICATE_FILE)
    instance.variables.values.update(https_port=port.number, ssl_cert=certificate)
    web.tasks.append(background.start_task(series.follow(instance, stores_data=cluster is None), "metrics"))
    if cluster is not None:
        web.tasks.append(background.start_task(pauses.follow(), "write pauses"))
    return web
