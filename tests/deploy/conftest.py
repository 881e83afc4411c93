from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.deploy.podman import Podman, podman_with_images


@pytest.fixture(scope="session")
def podman() -> Iterator[Podman]:
    with podman_with_images() as running:
        yield running
