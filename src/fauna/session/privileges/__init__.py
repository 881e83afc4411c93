"""Declarations of the privileges that parts of statements require.  What has no declaration is refused."""
