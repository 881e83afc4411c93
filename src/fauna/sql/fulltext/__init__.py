"""Full-text search: tokenization, search syntax and index queries.

words      the tokens that an index stores for a text
syntax     the parser of searches, following InnoDB
matching   the translation of a search to an expression for SQLite's FTS5
relevance  the relevance of a row
candidates a regular expression for the rows that a search may find
callbacks  the functions through which SQLite calls this package

Index definitions are in `ddl.sqlite.fulltext_keys`, the binding of MATCH in `sql.bind.expressions.fulltext`,
and custom stop words in the session layer.

An index is a contentless FTS5 table maintained by triggers.  It receives tokens instead of texts: split as InnoDB does, and
folded so that equal words are identical whatever their case and accents.  Stop words and words that are too short or too long
are stored with a mark, so that only phrases find them.

Known limits: `"…" @distance` searches within one column.  Letters added to Unicode after MariaDB's tables were made count as
letters.
"""
