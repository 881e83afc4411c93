"""Full-text search: how texts are cut into words, what a search means, and what an index is asked.

For: the words that an index keeps of a text (`words`), searches as InnoDB reads them (`syntax`), which rows they match as an
expression of SQLite's FTS5 (`matching`), the relevance of a row (`relevance`), and the functions by which SQLite calls this
(`callbacks`).  Not for: which columns have an index (ddl.fulltext_keys), names and types in MATCH (sql.bind.fulltext),
where stop words of one's own come from (session.stop_words).

How.  An index is a contentless FTS5 table that triggers keep with the rows.  It is given words instead of texts: each cut as
InnoDB does and spelled so that equal words are the same characters, whatever their case and accents.  Words that are too short,
too long or stop words are kept with a mark, for phrases alone.

Known limits: `"…" @distance` looks within one column.  Letters that are in Unicode since MariaDB's tables were made are letters.
"""
