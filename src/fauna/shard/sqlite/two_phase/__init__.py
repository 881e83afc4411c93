"""The participant side of two-phase commit: durable prepared transactions."""
