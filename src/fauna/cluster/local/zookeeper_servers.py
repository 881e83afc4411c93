"""ZooKeeper's servers on this machine, from Debian's packages."""

from __future__ import annotations

import os
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from fauna.cluster.local.ports import free_ports
from fauna.cluster.local.programs import Program
from fauna.cluster.mariadb.run_as import must_find
from fauna.errors import StartError

_JAR: Final = "/usr/share/java/zookeeper.jar"
_LOGGING: Final = "/usr/share/java/slf4j-simple.jar"
_TICK_MS: Final = 250


def zookeeper_members(cluster: Path, count: int) -> list[Program]:
    """Describe `count` ZooKeeper servers on free ports, and write their settings under `cluster`.

    Raise StartError if ZooKeeper or Java is not installed.
    """
    java = must_find("java")
    if find_spec("kazoo") is None:
        raise StartError("the Python module 'kazoo' is not installed; it is needed to connect to ZooKeeper", "pip install kazoo")
    if not os.path.exists(_JAR):
        raise StartError("ZooKeeper is not installed", "Debian and Ubuntu: apt install zookeeper")
    ports = free_ports(3 * count)
    peers = zip(ports[count : 2 * count], ports[2 * count :], strict=True)
    together = "".join(f"server.{number}=127.0.0.1:{peer}:{election}\n" for number, (peer, election) in enumerate(peers, 1))
    return [
        _member(cluster / f"coordinator{number}", number, port, together, java) for number, port in enumerate(ports[:count], 1)
    ]


def _member(directory: Path, number: int, port: int, together: str, java: str) -> Program:
    (directory / "data").mkdir(0o700, parents=True, exist_ok=True)
    (directory / "data" / "myid").write_text(f"{number}\n")
    (directory / "zoo.cfg").write_text(
        f"dataDir=./data\nclientPort={port}\nclientPortAddress=127.0.0.1\ntickTime={_TICK_MS}\ninitLimit=40\nsyncLimit=8\n"
        "maxSessionTimeout=3600000\nadmin.enableServer=false\nautopurge.purgeInterval=1\nautopurge.snapRetainCount=3\n"
        f"maxClientCnxns=0\n4lw.commands.whitelist=srvr,ruok\n{together}"
    )
    command = (
        java, "-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dzookeeper.jmx.log4j.disable=true",
        "-XX:-UsePerfData",  # its sampler wakes 20 times a second
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{_JAR}:{_LOGGING}",
        "org.apache.zookeeper.server.quorum.QuorumPeerMain", "./zoo.cfg",
    )  # fmt: skip
    return Program(directory.name, "coordinator", command, port, demoted=True)
