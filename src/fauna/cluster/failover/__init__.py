"""Failover of a replica group: leader election, heartbeats and fencing."""
