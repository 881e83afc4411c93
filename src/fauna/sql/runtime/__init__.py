"""Run-time support that compiled statements call: arithmetic, collations and aggregate callbacks."""
