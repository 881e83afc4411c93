"""Privileges, row policies and HASHED columns in bound statements."""
