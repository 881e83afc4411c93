/* What the kernels for row changes share: the statements of a `RowWriter`, and running them. */
#ifndef FAUNA_CHANGES_H
#define FAUNA_CHANGES_H

#include "module.h"

enum { INSERT = 1, UPDATE = 2, DELETE = 3 }; /* as blocks number them */
enum { DELETES = -1, INSERTS = -2, PUTS = -3, SETS_ALL = -4, INSERTS_GROUP = -5, MASK_BITS = 62 }; /* as `RowWriter` does */
enum { GROUP_ROWS = 32 };

/* Return (statement, positions), None if there is no such statement, or NULL. Each parameter of a row is its value at that
   position, or its key for a negative one. */
PyObject *statement_for(PyObject *statements, PyObject *table, long long code);

/* Run a statement if it `is_bound`, and reset it. It must change `rows` rows, unless that is 0. Return SQLITE_DONE; otherwise an
   exception is set, and the result is SQLite's extended error code if the exception is for that, or else 0. */
int run_bound(sqlite3_stmt *statement, int is_bound, int is_long, int rows);

#endif
