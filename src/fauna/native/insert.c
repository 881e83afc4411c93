/* Bulk INSERT through one prepared statement, which also encodes the rows for the block. */
#include "binding.h"
#include "callback.h"
#include "images.h"

#include <math.h>

enum { VALUES_MAX = 32767, OF_ROWID = -1 };

/* The storage class that a column of a STRICT table accepts without conversion. */
enum { TAKES_ANY = 0, TAKES_INTEGER, TAKES_REAL, TAKES_TEXT, TAKES_BLOB };

typedef struct {
  PyObject_HEAD
  PyObject *connection; /* the statement's connection, kept open by this reference */
  PyObject *table, *inserted;
  sqlite3 *database;
  sqlite3_stmt *statement;
  int parameters, columns, busy, stepping;
  int *places; /* per stored column: its parameter, or OF_ROWID */
  unsigned char *classes;
  char *head; /* the prefix of each change: its kind and the table's name */
  Py_ssize_t head_size;
  Buffer row, out;
} Insert;

static int read_columns(Insert *self, PyObject *places, const char *classes) {
  for (int i = 0; i < self->columns; i++) {
    long place = PyLong_AsLong(PyTuple_GetItem(places, i));
    if (PyErr_Occurred()) return -1;
    if (place < OF_ROWID || place >= self->parameters || classes[i] > TAKES_BLOB) {
      PyErr_SetString(PyExc_ValueError, "there is no such parameter");
      return -1;
    }
    self->places[i] = (int)place;
    self->classes[i] = (unsigned char)classes[i];
  }
  return 0;
}

static int Insert_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Insert *self = (Insert *)object;
  PyObject *connection, *table, *places;
  const char *sql, *classes, *head;
  Py_ssize_t sql_size, classes_size, head_size;
  if (named != NULL || !PyArg_ParseTuple(arguments, "Os#UO!y#y#", &connection, &sql, &sql_size, &table, &PyTuple_Type, &places,
                                         &classes, &classes_size, &head, &head_size)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Insert takes no named arguments");
    return -1;
  }
  if (sqlite_api == NULL || self->connection != NULL || PyTuple_Size(places) != classes_size || classes_size > VALUES_MAX) {
    PyErr_SetString(PyExc_ValueError, "the library is not loaded, or the columns are not described");
    return -1;
  }
  self->database = database_of(connection);
  if (self->database == NULL || sqlite3_prepare_v3(self->database, sql, (int)sql_size, 0, &self->statement, NULL) != SQLITE_OK ||
      self->statement == NULL || PyErr_Occurred()) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "there is no such statement");
    return -1;
  }
  self->connection = Py_NewRef(connection);
  self->table = Py_NewRef(table);
  self->inserted = PyUnicode_FromString("INSERT");
  self->parameters = sqlite3_bind_parameter_count(self->statement);
  self->columns = (int)classes_size;
  self->places = calloc((size_t)classes_size + 1, sizeof(int));
  self->classes = calloc((size_t)classes_size + 1, 1);
  self->head = malloc((size_t)head_size + 1);
  if (self->inserted == NULL || self->places == NULL || self->classes == NULL || self->head == NULL) {
    PyErr_NoMemory();
    return -1;
  }
  memcpy(self->head, head, (size_t)head_size);
  self->head_size = head_size;
  return read_columns(self, places, classes);
}

static void release_resources(Insert *self) {
  if (self->statement != NULL) sqlite3_finalize(self->statement);
  self->statement = NULL;
  Py_CLEAR(self->connection);
}

static void Insert_dealloc(PyObject *object) {
  Insert *self = (Insert *)object;
  PyTypeObject *type = Py_TYPE(object);
  release_resources(self);
  Py_XDECREF(self->table);
  Py_XDECREF(self->inserted);
  free(self->places);
  free(self->classes);
  free(self->head);
  buffer_free(&self->row);
  buffer_free(&self->out);
  PyObject_Free(object);
  Py_DECREF(type);
}

/* close(): allowed while `write` waits for its iterator, after which `write` no longer uses the connection. */
static PyObject *Insert_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  if (((Insert *)object)->stepping) {
    PyErr_SetString(PyExc_RuntimeError, "a row is being written");
    return NULL;
  }
  release_resources((Insert *)object);
  Py_RETURN_NONE;
}

/* Bind a value. Return 0 if Python must write it. */
static int bind(sqlite3_stmt *statement, int number, PyObject *value) {
  int pointers; /* the row keeps the values alive */
  int is_stored = PyUnicode_CheckExact(value) || PyLong_CheckExact(value) || value == Py_None || PyFloat_CheckExact(value) ||
                  PyBytes_CheckExact(value);
  return is_stored && !is_large(value) && bind_value(statement, number, value, &pointers);
}

static int put_change(Insert *self, PyObject *values, int64_t rowid) {
  Buffer *row = &self->row;
  row->size = 0;
  buffer_put(row, self->head, (size_t)self->head_size);
  put_zigzag(row, rowid);
  put_varint(row, (uint64_t)self->columns);
  for (int i = 0; i < self->columns; i++) {
    int place = self->places[i];
    if (place == OF_ROWID) put_integer(row, rowid);
    else if (!put_value(row, PyTuple_GetItem(values, place))) return 0;
  }
  put_varint(&self->out, row->size);
  buffer_put(&self->out, row->data, row->size);
  return !row->failed && !self->out.failed;
}

/* Return whether a column stores the value unchanged, as opposed to converting or refusing it. */
static int keeps(PyObject *value, int takes) {
  if (value == Py_None) return 1;
  double number = PyFloat_CheckExact(value) ? PyFloat_AsDouble(value) : 1.0;
  if (isnan(number)) return 0; /* SQLite stores NULL */
  switch (takes) {
    case TAKES_INTEGER: return PyLong_CheckExact(value);
    case TAKES_REAL: return PyFloat_CheckExact(value) && !(number == 0.0 && signbit(number)); /* the integer 0 in the file */
    case TAKES_TEXT: return PyUnicode_CheckExact(value);
    case TAKES_BLOB: return PyBytes_CheckExact(value);
  }
  return 1;
}

static int note(PyObject *changes, Insert *self, int64_t rowid) {
  PyObject *key = PyLong_FromLongLong(rowid);
  PyObject *change = key == NULL ? NULL : PyTuple_Pack(6, self->table, self->inserted, key, key, Py_None, Py_None);
  int appended = change == NULL ? -1 : PyList_Append(changes, change);
  Py_XDECREF(key);
  Py_XDECREF(change);
  return appended;
}

/* Write one row. Return 1 on success, 0 if nothing was done and Python must write it, or -1 with an exception set. */
static int write_row_of(Insert *self, PyObject *values, PyObject *changes) {
  if (self->statement == NULL || PyTuple_Size(values) != self->parameters) return 0;
  for (int i = 0; i < self->parameters; i++) {
    if (!bind(self->statement, i + 1, PyTuple_GetItem(values, i))) {
      PyErr_Clear();
      return 0;
    }
  }
  for (int i = 0; i < self->columns; i++)
    if (self->places[i] != OF_ROWID && !keeps(PyTuple_GetItem(values, self->places[i]), self->classes[i])) return 0;
  self->stepping = 1;
  int code = sqlite3_step(self->statement);
  sqlite3_reset(self->statement);
  self->stepping = 0;
  if (code != SQLITE_DONE) {
    PyErr_Clear(); /* the Python fallback reports the error */
    return 0;
  }
  int64_t rowid = sqlite3_last_insert_rowid(self->database);
  if (!put_change(self, values, rowid)) {
    if (!PyErr_Occurred()) PyErr_NoMemory();
    return -1;
  }
  return changes == Py_None ? 1 : note(changes, self, rowid) < 0 ? -1 : 1;
}

/* write(rows, changes, rows_max): write rows from an iterator until it ends, the limit is reached, or a row needs Python.
   Return the count, the changes in payload format, and the reason for stopping: None, that row, or True if there are more.
   `changes` is None, or a list that receives each change in the form of the pre-update hook. */
static PyObject *Insert_write(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  Insert *self = (Insert *)object;
  if (number != 3 || !PyIter_Check(given[0]) || (given[1] != Py_None && !PyList_Check(given[1]))) {
    PyErr_SetString(PyExc_TypeError, "write(rows, changes, rows_max)");
    return NULL;
  }
  long long rows_max = PyLong_AsLongLong(given[2]), done = 0;
  if (PyErr_Occurred()) return NULL;
  if (self->busy || self->statement == NULL) {
    PyErr_SetString(PyExc_RuntimeError, "rows are being written, or it is closed");
    return NULL;
  }
  self->busy = 1;
  self->out.size = 0;
  self->out.failed = self->row.failed = 0;
  PyObject *ended = NULL;
  while (ended == NULL) {
    if (done == rows_max) {
      ended = Py_NewRef(Py_True);
      break;
    }
    PyObject *row = PyIter_Next(given[0]);
    if (row == NULL) {
      if (!PyErr_Occurred()) ended = Py_NewRef(Py_None);
      break;
    }
    PyObject *values = PyTuple_CheckExact(row) ? Py_NewRef(row) : PySequence_Tuple(row);
    int written = values == NULL ? -1 : write_row_of(self, values, given[1]);
    Py_XDECREF(values); /* `row` keeps them alive while SQLite uses them */
    if (written > 0) done++;
    if (written == 0) ended = Py_NewRef(row);
    Py_DECREF(row);
    if (written < 0) break;
  }
  if (self->statement != NULL) sqlite3_clear_bindings(self->statement);
  self->busy = 0;
  if (ended == NULL) return NULL;
  return Py_BuildValue("Ly#N", done, (char *)self->out.data, (Py_ssize_t)self->out.size, ended);
}

static PyMethodDef Insert_methods[] = {
    {"write", (PyCFunction)(void (*)(void))Insert_write, METH_FASTCALL, "Write rows."},
    {"close", Insert_close, METH_NOARGS, "Finalize the statement, so that the connection can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot Insert_slots[] = {
    {Py_tp_init, Insert_init},       {Py_tp_dealloc, Insert_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, Insert_methods}, {0, NULL},
};
static PyType_Spec Insert_spec = {"fauna.native.library.Insert", sizeof(Insert), 0, Py_TPFLAGS_DEFAULT, Insert_slots};

int add_inserts(PyObject *module) { return add_type(module, "Insert", &Insert_spec); }
