/* The connection that writes, with the statements that it runs again and again. */
#ifndef FAUNA_ROW_WRITER_H
#define FAUNA_ROW_WRITER_H

#include "images.h"

enum { STATEMENTS_MAX = 512 };
enum { INSERT = 1, UPDATE = 2, DELETE = 3 }; /* as blocks number them */

typedef struct {
  PyObject_HEAD
  PyObject *connection; /* kept open by us */
  PyObject *syncs;      /* of its log, or NULL */
  sqlite3 *database;
  PyObject *places; /* of each statement's text: where it is in `statements` */
  sqlite3_stmt *statements[STATEMENTS_MAX];
  int count, busy;
  Buffer row;
} RowWriter;

/* What came of a change.  LEFT: nothing was done, and Python is to do it; FAILED: an exception is set. */
typedef enum { DONE, LEFT, FAILED } Outcome;

/* A frozen change, borrowed from its tuple.  reader: finds its row; NULL: its block has none of the table's rows. */
typedef struct {
  PyObject *table, *parameters;
  sqlite3_stmt *reader, *statement;
  int64_t key;
  int kind;
} Change;

/* See that so many more statements can be prepared: those of before may be gone. */
void make_place(RowWriter *self, int more);

/* The statement, prepared now or before; NULL: SQLite refuses it, or an exception is set. */
sqlite3_stmt *statement_of(RowWriter *self, PyObject *sql);

Outcome read_change(RowWriter *self, PyObject *given, PyObject *readers, Change *change);

/* Run a statement that gives no rows.  Unless an exception is set LEFT means that it has undone itself, and says the same again to
   Python. */
Outcome run_statement(RowWriter *self, sqlite3_stmt *statement, PyObject *parameters);

/* Append the row with that rowid, encoded; 0: there is none, or it cannot be read. */
int put_row(sqlite3_stmt *reader, int64_t rowid, Buffer *out);

/* commit(changes, readers, names, ...): a method of it. */
PyObject *RowWriter_commit(PyObject *object, PyObject *const *given, Py_ssize_t number);

#endif
