"""Tests of existing applications, run unmodified from Debian or PyPI (docs/reference/applications.md).

`php.py` serves an application with PHP's built-in server, on loopback and from a temporary directory; `browser.py` follows
its
links and submits its forms.  No test reaches beyond this machine: the applications' update checks are turned off.
`programs.py` runs the commands of the applications that are not written in PHP.
"""
