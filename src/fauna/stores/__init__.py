"""Places outside the data directory that hold named files: a local directory, or a path in an S3-compatible bucket.

`location.store_at` returns the `Store` for a path or URL. Backups and exported checkpoints use nothing else to reach their files.

Invariants
  - A file appears completely or not at all, and is durable when the call that wrote it returns.
  - Every failure is an OSError whose `strerror` gives the cause and contains no credentials.
  - No request is sent without credentials, and none to a metadata service unless the URL asks for that.
"""
