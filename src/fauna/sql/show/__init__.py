"""Rendering of SHOW statements."""
