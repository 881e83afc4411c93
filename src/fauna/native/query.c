/* A statement that stays prepared on one connection, and returns its rows as packets or tuples. */
#include "binding.h"
#include "callback.h"
#include "short_result.h"

#include <stddef.h>
#include <stdio.h>
#include <structmember.h>

typedef struct {
  PyObject_HEAD
  PyObject *connection; /* the statement's connection, kept open by this reference */
  sqlite3_stmt *statement;
  sqlite3_mutex *mutex; /* the connection's, while it runs */
  int busy, parameters, columns;
  int pointers; /* Python memory is bound */
  char started;        /* rows are left for `fetch` */
  int problem;         /* SQLite's extended code, when `fetch` returned None */
  char message[128];   /* and its text */
  unsigned sequence;
  PyObject *arguments; /* the bound values, while the query is started */
  long long count;
  ShortResult result;
} Query;

/* --- Format -------------------------------------------------------------------------------------------------------- */

static int Format_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Format *self = (Format *)object;
  const char *kinds;
  Py_ssize_t size;
  PyObject *encoders;
  int binary;
  if (named != NULL || !PyArg_ParseTuple(arguments, "y#O!p", &kinds, &size, &PyTuple_Type, &encoders, &binary)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Format takes no named arguments");
    return -1;
  }
  if (size != 2 * PyTuple_Size(encoders) || self->kinds != NULL) {
    PyErr_SetString(PyExc_ValueError, "two bytes and an encoder for each column");
    return -1;
  }
  self->kinds = malloc((size_t)size + 1);
  if (self->kinds == NULL) {
    PyErr_NoMemory();
    return -1;
  }
  memcpy(self->kinds, kinds, (size_t)size);
  self->columns = (int)(size / 2);
  self->binary = binary;
  self->encoders = Py_NewRef(encoders);
  return 0;
}

static void Format_dealloc(PyObject *object) {
  Format *self = (Format *)object;
  PyTypeObject *type = Py_TYPE(object);
  free(self->kinds);
  Py_XDECREF(self->encoders);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyType_Slot Format_slots[] = {
    {Py_tp_init, Format_init},
    {Py_tp_dealloc, Format_dealloc},
    {Py_tp_new, PyType_GenericNew},
    {0, NULL},
};
static PyType_Spec Format_spec = {"fauna.native.library.Format", sizeof(Format), 0, Py_TPFLAGS_DEFAULT, Format_slots};
PyTypeObject *FormatType;

/* --- Query --------------------------------------------------------------------------------------------------------- */

static int Query_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Query *self = (Query *)object;
  PyObject *connection, *sql;
  if (named != NULL || !PyArg_ParseTuple(arguments, "OU", &connection, &sql)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Query takes no named arguments");
    return -1;
  }
  if (sqlite_api == NULL || self->connection != NULL) {
    PyErr_SetString(PyExc_RuntimeError, "the library is not loaded, or the query is already initialized");
    return -1;
  }
  sqlite3 *database = database_of(connection);
  Py_ssize_t size;
  const char *text = database == NULL ? NULL : PyUnicode_AsUTF8AndSize(sql, &size);
  if (text == NULL || size > 1000000000) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "the statement is too long");
    return -1;
  }
  const char *rest = "";
  int code = sqlite3_prepare_v3(database, text, (int)size, SQLITE_PREPARE_PERSISTENT, &self->statement, &rest);
  /* SQLite ignores an interrupt while it loads statistics, so the progress handler may have raised although this succeeded. */
  if (code != SQLITE_OK || self->statement == NULL || *rest || PyErr_Occurred()) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, code == SQLITE_OK ? "not one statement" : sqlite3_errmsg(database));
    return -1;
  }
  self->parameters = sqlite3_bind_parameter_count(self->statement);
  self->columns = sqlite3_column_count(self->statement);
  self->connection = Py_NewRef(connection);
  return 0;
}

static void stop(Query *self);

static void release_resources(Query *self) {
  stop(self);
  if (self->statement != NULL) sqlite3_finalize(self->statement);
  self->statement = NULL;
  Py_CLEAR(self->connection);
}

static void Query_dealloc(PyObject *object) {
  Query *self = (Query *)object;
  PyTypeObject *type = Py_TYPE(object);
  release_resources(self);
  short_result_free(&self->result);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *Query_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  if (((Query *)object)->busy) {
    PyErr_SetString(PyExc_RuntimeError, "the query is running");
    return NULL;
  }
  release_resources((Query *)object);
  Py_RETURN_NONE;
}

static int bind_all(Query *self, PyObject *arguments) {
  for (int i = 0; i < self->parameters; i++) {
    PyObject *value = PySequence_GetItem(arguments, i);
    int bound = value != NULL && bind_value(self->statement, i + 1, value, &self->pointers);
    Py_XDECREF(value); /* `arguments` still holds a reference */
    if (!bound) {
      PyErr_Clear();
      return 0;
    }
  }
  return 1;
}

/* The last five arguments of `rows`. */
static int read_wanted(PyObject *const *given, Wanted *wanted) {
  if (!PyObject_TypeCheck(given[0], FormatType)) {
    PyErr_SetString(PyExc_TypeError, "expected a Format");
    return 0;
  }
  if (given[4] != Py_None && !PyObject_TypeCheck(given[4], SortType)) {
    PyErr_SetString(PyExc_TypeError, "expected a Sort or None");
    return 0;
  }
  long long bytes_max = PyLong_AsLongLong(given[3]);
  *wanted = (Wanted){(const Format *)given[0], (unsigned)PyLong_AsLong(given[1]), PyLong_AsLongLong(given[2]), (size_t)bytes_max,
                     given[4] == Py_None ? NULL : (const Sort *)given[4]};
  return !PyErr_Occurred();
}

/* Return whether the query can run now: it is open and idle, and no other thread uses its connection. */
static int begin_run(Query *self, const Wanted *wanted) {
  if (self->busy || self->started || self->statement == NULL) return 0;
  self->mutex = sqlite3_db_mutex(sqlite3_db_handle(self->statement));
  if (sqlite3_mutex_try(self->mutex) != SQLITE_OK) return 0;
  self->busy = has_columns(self->statement, wanted);
  if (!self->busy) sqlite3_mutex_leave(self->mutex);
  return self->busy;
}

/* Read the rows if everything is `bound`, and reset the statement. Return None, having done nothing, if the fast path does
   not apply. An exception comes from a callback that raised it to stop the statement. */
static PyObject *finish_run(Query *self, const Wanted *wanted, int bound) {
  /* An aggregate's step can raise without failing the statement, whose rows are then wrong. */
  int done = bound && read_result(&self->result, self->statement, wanted) && !PyErr_Occurred();
  self->count = self->result.count;
  PyObject *problem_type = NULL, *problem = NULL, *trace = NULL;
  if (!done) PyErr_Fetch(&problem_type, &problem, &trace); /* resetting may run functions too */
  sqlite3_reset(self->statement);
  if (self->pointers) sqlite3_clear_bindings(self->statement);
  self->pointers = 0;
  sqlite3_mutex_leave(self->mutex);
  const Buffer *out = &self->result.out;
  PyObject *packets = done ? PyBytes_FromStringAndSize((char *)out->data, (Py_ssize_t)out->size) : NULL;
  short_result_done(&self->result);
  self->busy = 0;
  if (done) return packets;
  if (problem_type != NULL) {
    PyErr_Restore(problem_type, problem, trace);
    return NULL;
  }
  Py_RETURN_NONE;
}

static PyObject *Query_rows(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  Query *self = (Query *)object;
  Wanted wanted;
  if (number != 6) {
    PyErr_SetString(PyExc_TypeError, "rows(arguments, format, sequence, rows_max, bytes_max, sort)");
    return NULL;
  }
  if (!read_wanted(given + 1, &wanted)) return NULL;
  if (!begin_run(self, &wanted)) Py_RETURN_NONE;
  return finish_run(self, &wanted, bind_all(self, given[0]));
}

static PyObject *column_value(sqlite3_stmt *statement, int column, size_t *bytes) {
  int type = sqlite3_column_type(statement, column);
  if (type == SQLITE_INTEGER) return PyLong_FromLongLong(sqlite3_column_int64(statement, column));
  if (type == SQLITE_FLOAT) return PyFloat_FromDouble(sqlite3_column_double(statement, column));
  if (type == SQLITE_NULL) Py_RETURN_NONE;
  const char *data = type == SQLITE_TEXT ? (const char *)sqlite3_column_text(statement, column) : sqlite3_column_blob(statement, column);
  int size = sqlite3_column_bytes(statement, column);
  *bytes += (size_t)size;
  if (data == NULL && size) return PyErr_NoMemory();
  return type == SQLITE_TEXT ? PyUnicode_DecodeUTF8(data, size, NULL) : PyBytes_FromStringAndSize(data, size);
}

/* Return a list of the rows, None if they exceed a limit, or NULL with an exception set. */
static PyObject *read_tuples(sqlite3_stmt *statement, Py_ssize_t rows_max, size_t bytes_max) {
  PyObject *rows = PyList_New(0);
  size_t bytes = 0;
  int code = SQLITE_DONE;
  while (rows != NULL && (code = sqlite3_step(statement)) == SQLITE_ROW && !PyErr_Occurred()) {
    if (PyList_Size(rows) == rows_max || bytes > bytes_max) {
      Py_DECREF(rows);
      Py_RETURN_NONE;
    }
    int columns = sqlite3_column_count(statement);
    PyObject *row = PyTuple_New(columns);
    for (int i = 0; row != NULL && i < columns; i++) {
      PyObject *value = column_value(statement, i, &bytes);
      if (value == NULL || PyTuple_SetItem(row, i, value) < 0) Py_CLEAR(row);
    }
    if (row == NULL || PyList_Append(rows, row) < 0) Py_CLEAR(rows);
    Py_XDECREF(row);
  }
  if (code == SQLITE_DONE && !PyErr_Occurred()) return rows;
  Py_XDECREF(rows);
  return raise_failure(sqlite3_db_handle(statement));
}

/* tuples(arguments, rows_max, bytes_max): run the statement, and return a list of its rows. Return None if they exceed a limit,
   and NotImplemented if nothing was done. The GIL is kept, so the statement must be short or call back into Python. */
static PyObject *Query_tuples(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  Query *self = (Query *)object;
  if (number != 3) return PyErr_Format(PyExc_TypeError, "tuples(arguments, rows_max, bytes_max)");
  Py_ssize_t count = PySequence_Size(given[0]), rows_max = PyLong_AsSsize_t(given[1]), bytes_max = PyLong_AsSsize_t(given[2]);
  if (PyErr_Occurred()) return NULL;
  if (self->busy || self->started || self->statement == NULL || count != self->parameters) Py_RETURN_NOTIMPLEMENTED;
  sqlite3_mutex *mutex = sqlite3_db_mutex(sqlite3_db_handle(self->statement));
  if (sqlite3_mutex_try(mutex) != SQLITE_OK) Py_RETURN_NOTIMPLEMENTED;
  self->busy = 1;
  PyObject *rows = bind_all(self, given[0]) ? read_tuples(self->statement, rows_max, (size_t)bytes_max) : Py_NewRef(Py_NotImplemented);
  PyObject *problem = PyErr_GetRaisedException(); /* resetting may run functions too */
  sqlite3_reset(self->statement);
  if (self->pointers) sqlite3_clear_bindings(self->statement);
  self->pointers = self->busy = 0;
  sqlite3_mutex_leave(mutex);
  PyErr_SetRaisedException(problem);
  return rows;
}

/* --- Rows in pieces ------------------------------------------------------------------------------------------------- */

/* start(arguments): start the query for `fetch`. Return False if the fast path does not apply. */
static PyObject *Query_start(PyObject *object, PyObject *arguments) {
  Query *self = (Query *)object;
  if (self->busy || self->statement == NULL || self->started) Py_RETURN_FALSE;
  sqlite3_mutex *mutex = sqlite3_db_mutex(sqlite3_db_handle(self->statement));
  if (sqlite3_mutex_try(mutex) != SQLITE_OK) Py_RETURN_FALSE;
  self->started = bind_all(self, arguments);
  if (self->started && self->pointers) self->arguments = Py_NewRef(arguments);
  if (!self->started) sqlite3_clear_bindings(self->statement);
  sqlite3_mutex_leave(mutex);
  self->count = 0;
  return PyBool_FromLong(self->started);
}

static void stop(Query *self) {
  if (!self->started) return;
  sqlite3_reset(self->statement);
  sqlite3_clear_bindings(self->statement);
  self->started = self->pointers = 0;
  Py_CLEAR(self->arguments);
}

/* fetch(format, sequence, bytes_max): return about that many bytes of packets. Afterwards `sequence` is the next packet's
   id, and `started` is False after the last. An exception comes from a callback; None means a SQLite error in `problem`. */
static PyObject *Query_fetch(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  Query *self = (Query *)object;
  if (number != 3 || !PyObject_TypeCheck(given[0], FormatType) || !self->started || self->busy) {
    PyErr_SetString(PyExc_TypeError, "fetch(format, sequence, bytes_max), after start");
    return NULL;
  }
  const Format *format = (const Format *)given[0];
  unsigned sequence = (unsigned)PyLong_AsLong(given[1]);
  long long bytes_max = PyLong_AsLongLong(given[2]), count = 0;
  if (PyErr_Occurred()) return NULL;
  if (format->columns != self->columns) return PyErr_Format(PyExc_ValueError, "the format does not match the columns of the query");
  sqlite3_stmt *statement = self->statement;
  sqlite3_mutex *mutex = sqlite3_db_mutex(sqlite3_db_handle(statement));
  Buffer out = {0};
  int code = SQLITE_ROW;
  Outcome outcome = WRITTEN;
  self->busy = 1;
  Py_BEGIN_ALLOW_THREADS
  sqlite3_mutex_enter(mutex);
  while (outcome == WRITTEN && out.size < (size_t)bytes_max && (code = sqlite3_step(statement)) == SQLITE_ROW) {
    outcome = write_row(&out, format, statement, &sequence);
    count++;
  }
  if (code != SQLITE_ROW) self->problem = code == SQLITE_DONE ? 0 : sqlite3_extended_errcode(sqlite3_db_handle(statement));
  if (code != SQLITE_ROW && code != SQLITE_DONE) snprintf(self->message, sizeof self->message, "%s", sqlite3_errmsg(sqlite3_db_handle(statement)));
  sqlite3_mutex_leave(mutex);
  Py_END_ALLOW_THREADS
  self->busy = 0;
  self->count += count;
  self->sequence = sequence;
  int raised = PyErr_Occurred() != NULL, done = code == SQLITE_DONE && outcome == WRITTEN;
  if (!raised && outcome != WRITTEN) {
    PyErr_NoMemory();
    raised = 1;
  }
  PyObject *packets = NULL;
  if (!raised && (done || code == SQLITE_ROW)) packets = PyBytes_FromStringAndSize((char *)out.data, (Py_ssize_t)out.size);
  buffer_free(&out);
  if (code == SQLITE_ROW && !raised) return packets;
  PyObject *type, *value, *trace;
  PyErr_Fetch(&type, &value, &trace);
  stop(self);
  PyErr_Restore(type, value, trace);
  if (raised || done) return packets;
  Py_RETURN_NONE;
}

static PyObject *Query_stop(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Query *self = (Query *)object;
  if (self->busy) return PyErr_Format(PyExc_RuntimeError, "the query is running");
  stop(self);
  Py_RETURN_NONE;
}

static PyMethodDef Query_methods[] = {
    {"rows", (PyCFunction)(void (*)(void))Query_rows, METH_FASTCALL, "Return all rows as packets, or None if the fast path does not apply."},
    {"tuples", (PyCFunction)(void (*)(void))Query_tuples, METH_FASTCALL, "Return the rows; None: too many; NotImplemented: nothing was done."},
    {"start", Query_start, METH_O, "Start the query for `fetch`. Return False if the fast path does not apply."},
    {"fetch", (PyCFunction)(void (*)(void))Query_fetch, METH_FASTCALL, "Return the next packets, or None after the SQLite error in `problem`."},
    {"stop", Query_stop, METH_NOARGS, "Discard the remaining rows."},
    {"close", Query_close, METH_NOARGS, "Finalize the statement, so that the connection can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyMemberDef Query_members[] = {
    {"count", T_LONGLONG, offsetof(Query, count), READONLY, "The number of rows of the last run."},
    {"columns", T_INT, offsetof(Query, columns), READONLY, "The number of columns."},
    {"started", T_BOOL, offsetof(Query, started), READONLY, "True while `fetch` has more rows."},
    {"message", T_STRING_INPLACE, offsetof(Query, message), READONLY, "SQLite's text of an error."},
    {"problem", T_INT, offsetof(Query, problem), READONLY, "SQLite's extended code of an error."},
    {"sequence", T_UINT, offsetof(Query, sequence), READONLY, "The id of the next packet, after `fetch`."},
    {NULL, 0, 0, 0, NULL},
};
static PyType_Slot Query_slots[] = {
    {Py_tp_init, Query_init},       {Py_tp_dealloc, Query_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, Query_methods}, {Py_tp_members, Query_members}, {0, NULL},
};
static PyType_Spec Query_spec = {"fauna.native.library.Query", sizeof(Query), 0, Py_TPFLAGS_DEFAULT, Query_slots};

int add_queries(PyObject *module) {
  FormatType = (PyTypeObject *)PyType_FromSpec(&Format_spec);
  if (FormatType == NULL || PyModule_AddObjectRef(module, "Format", (PyObject *)FormatType) < 0) return -1;
  return add_type(module, "Query", &Query_spec);
}
