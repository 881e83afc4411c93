"""Binding of values: names, literals, operators and functions, with their types and conversions."""
