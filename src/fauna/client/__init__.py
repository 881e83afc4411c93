"""The Python clients: the SDK (`fauna.database`, `fauna.aio`), a PEP 249 module (`dbapi`) and the shell (`shell`).

They offer one API over two kinds of link. A *link* is one connection: to a server over the MySQL protocol
(`fauna.link.server_link`), or to a session in this process (`embedded_link`). The clients do not parse or plan SQL; a
statement leaves here as text with `?` placeholders and bound values.

Invariants
  - A parameter is never pasted into statement text: `link.placeholders` turns `%s` and `%(name)s` into `?`, once per text.
    Only a template's `{value:l}` and the rows of a data frame are written as literals (`literals`).
  - A link gets only text and Python's own types: `queries` converts templates, NumPy's scalars and datetimes with a time zone.
  - A call returns the same Python values on both links (Decimal, date, datetime, timedelta, bytes …).
  - Errors are the classes of `link.exceptions`, chosen by MySQL's error number; `retryable` says whether to try again.
  - A connection belongs to one thread at a time (PEP 249 threadsafety 1), and a guard refuses a second thread. Embedded
    connections to one path share one instance.
  - While a stream is open, its connection runs nothing else, on either link.
  - A statement with several results runs to its end, however much is fetched; an error is raised when the caller reaches it.

Known limits
  - Only one process at a time can open a path.
  - The default PEP 249 cursor buffers all its rows, and so does a statement with several results.
  - The shell assumes backslash escapes in quotes, even under NO_BACKSLASH_ESCAPES.
"""
