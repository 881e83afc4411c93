"""Opening what earlier releases stored.  Each module is on the layer of the package whose data it converts.

    catalog_text.py     expressions with table names in a stored catalog
    virtual_indexes.py  indexes on the results of functions that have been corrected since
    row_versions.py     a row versions file that has the versions of all tables
    coordinator_file.py a coordinator.db without checksums
    two_phase.py        transactions that shard files of format 2 have as prepared, or only as decided
    definitions.py      the tables that the operator must rebuild; policies.py: the row policies to create again
    directory_check.py  the same advice for a directory, without opening its database
    cluster_catalog.py  a cluster whose definitions are only in MariaDB
    query_cache.py      a query node's directory that is unmarked, or has copies of tables

Blocks never change, so their readers keep every encoding.  A field that a stored document lacks has a default in its reader.
`tests/upgrade` opens a directory of each stored format.
"""
