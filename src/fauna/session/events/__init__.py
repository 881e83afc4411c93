"""The event scheduler: computes schedules and runs stored events."""
