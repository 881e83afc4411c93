"""Multi-version concurrency control: snapshots, write sets, row locks and conflict detection."""
