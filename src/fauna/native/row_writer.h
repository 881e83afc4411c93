/* The write connection with its cache of prepared statements. */
#ifndef FAUNA_ROW_WRITER_H
#define FAUNA_ROW_WRITER_H

#include "images.h"

enum { STATEMENTS_MAX = 512 };
enum { INSERT = 1, UPDATE = 2, DELETE = 3 }; /* as blocks number them */

typedef struct {
  PyObject_HEAD
  PyObject *connection; /* kept open by this reference */
  PyObject *syncs;      /* the sync state of its log, or NULL */
  sqlite3 *database;
  PyObject *places; /* statement text -> index in `statements` */
  sqlite3_stmt *statements[STATEMENTS_MAX];
  int count, busy;
  Buffer row;
} RowWriter;

/* The outcome of a change. LEFT: nothing was done, and Python must do it. FAILED: an exception is set. */
typedef enum { DONE, LEFT, FAILED } Outcome;

/* A frozen change, with references borrowed from its tuple. `reader` selects its row; it is NULL for an unsealed table. */
typedef struct {
  PyObject *table, *parameters;
  sqlite3_stmt *reader, *statement;
  int64_t key;
  int kind;
} Change;

/* Make room for `more` prepared statements. This may finalize the cached ones. */
void make_place(RowWriter *self, int more);

/* Return the cached or newly prepared statement, or NULL if SQLite refuses it or an exception is set. */
sqlite3_stmt *statement_of(RowWriter *self, PyObject *sql);

Outcome read_change(RowWriter *self, PyObject *given, PyObject *readers, Change *change);

/* Run a statement that returns no rows. Unless an exception is set, LEFT means that the statement undid itself and will fail
   the same way in Python. */
Outcome run_statement(RowWriter *self, sqlite3_stmt *statement, PyObject *parameters);

/* Raise SQLite's error as an apsw exception, unless a Python exception stopped the statement. */
Outcome raise_failure(RowWriter *self, int code);

/* Append the encoded row with this rowid. Return 0 if it is missing or unreadable. */
int put_row(sqlite3_stmt *reader, int64_t rowid, Buffer *out);

/* The methods commit(changes, readers, names, ...) and seal(images, readers, names, ...) of RowWriter. */
PyObject *RowWriter_seal(PyObject *object, PyObject *const *given, Py_ssize_t number);
PyObject *RowWriter_commit(PyObject *object, PyObject *const *given, Py_ssize_t number);

#endif
