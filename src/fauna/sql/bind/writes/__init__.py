"""Binding and planning of INSERT, REPLACE, UPDATE and DELETE."""
