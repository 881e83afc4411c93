"""Privilege checks, and the privileges that each part of a statement requires.  An undeclared part is refused."""
