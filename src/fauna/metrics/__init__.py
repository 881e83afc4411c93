"""Counters that every layer may update."""
