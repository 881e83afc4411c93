"""A compatibility alias of `compressed_files`: import paths in `fauna.client` do not move."""

from fauna.client.compressed_files import HEAD_BYTES, LAYERS_MAX, reading, unpacked

__all__ = ["HEAD_BYTES", "LAYERS_MAX", "reading", "unpacked"]
