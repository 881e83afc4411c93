"""Programs that people already have, run as they come from Debian or PyPI (docs/reference/applications.md).

`php.py` serves a program's pages with PHP's own server, on loopback and from a temporary directory; `browser.py` uses them as
a person does, by links and forms.  Nothing here reaches beyond this machine: the programs are told not to look for updates.
`programs.py` runs the commands of the applications that are not written in PHP.
"""
