"""Fast paths for simple statements. Each is an allow-list that falls back to the general executor."""
