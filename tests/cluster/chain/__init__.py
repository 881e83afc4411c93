"""The chain of a cluster, on real data nodes."""
