/* The row writer: applies a transaction's changes by rowid at commit, and records each row's old and new values in the
   encoding of `fauna.chain.encoding`. */
#include "binding.h"
#include "callback.h"
#include "row_writer.h"
#include "syncs.h"

static void finalize_all(RowWriter *self) {
  while (self->count) sqlite3_finalize(self->statements[--self->count]);
  if (self->places != NULL) PyDict_Clear(self->places);
}

static int RowWriter_init(PyObject *object, PyObject *arguments, PyObject *named) {
  RowWriter *self = (RowWriter *)object;
  PyObject *connection, *syncs = NULL;
  if (named != NULL || !PyArg_ParseTuple(arguments, "O|O", &connection, &syncs)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "RowWriter takes no named arguments");
    return -1;
  }
  if (sqlite_api == NULL || self->connection != NULL) {
    PyErr_SetString(PyExc_RuntimeError, "the library is not loaded, or the writer is already initialized");
    return -1;
  }
  self->database = database_of(connection);
  self->places = self->database == NULL ? NULL : PyDict_New();
  if (self->places == NULL) return -1;
  self->connection = Py_NewRef(connection);
  if (syncs != NULL && is_syncs(syncs)) self->syncs = Py_NewRef(syncs); /* the Python fallback cannot start writeback */
  return 0;
}

static void RowWriter_dealloc(PyObject *object) {
  RowWriter *self = (RowWriter *)object;
  PyTypeObject *type = Py_TYPE(object);
  finalize_all(self);
  buffer_free(&self->row);
  Py_XDECREF(self->places);
  Py_XDECREF(self->connection);
  Py_XDECREF(self->syncs);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *RowWriter_close(PyObject *object, PyObject *nothing) {
  RowWriter *self = (RowWriter *)object;
  (void)nothing;
  if (self->busy) {
    PyErr_SetString(PyExc_RuntimeError, "rows are being written");
    return NULL;
  }
  finalize_all(self);
  self->database = NULL;
  Py_CLEAR(self->connection);
  Py_CLEAR(self->syncs);
  Py_RETURN_NONE;
}

void make_place(RowWriter *self, int more) {
  if (self->count + more > STATEMENTS_MAX) finalize_all(self);
}

sqlite3_stmt *statement_of(RowWriter *self, PyObject *sql) {
  PyObject *place = PyDict_GetItemWithError(self->places, sql);
  if (place != NULL) return self->statements[PyLong_AsLong(place)];
  Py_ssize_t size;
  const char *text = PyErr_Occurred() ? NULL : PyUnicode_AsUTF8AndSize(sql, &size);
  if (text == NULL || size > 1000000000) return NULL;
  sqlite3_stmt *statement = NULL;
  if (sqlite3_prepare_v3(self->database, text, (int)size, SQLITE_PREPARE_PERSISTENT, &statement, NULL) != SQLITE_OK) return NULL;
  if (statement == NULL) return NULL;
  place = PyErr_Occurred() ? NULL : PyLong_FromLong(self->count); /* the progress handler may have raised */
  if (place == NULL || PyDict_SetItem(self->places, sql, place) < 0) {
    Py_XDECREF(place);
    sqlite3_finalize(statement);
    return NULL;
  }
  Py_DECREF(place);
  return self->statements[self->count++] = statement;
}

/* --- a row, encoded ------------------------------------------------------------------------------------------------- */

static void put_column(Buffer *out, sqlite3_value *value) {
  int type = sqlite3_value_type(value);
  const void *data;
  if (type == SQLITE_INTEGER) put_integer(out, sqlite3_value_int64(value));
  else if (type == SQLITE_FLOAT) put_real(out, sqlite3_value_double(value));
  else if (type == SQLITE_NULL) put_null(out);
  else {
    data = type == SQLITE_TEXT ? (const void *)sqlite3_value_text(value) : sqlite3_value_blob(value);
    size_t size = (size_t)sqlite3_value_bytes(value);
    if (data == NULL && size) out->failed = 1;
    else if (type == SQLITE_TEXT) put_text(out, data, size);
    else put_bytes(out, data, size);
  }
}

int put_row(sqlite3_stmt *reader, int64_t rowid, Buffer *out) {
  int found = sqlite3_bind_int64(reader, 1, rowid) == SQLITE_OK && sqlite3_step(reader) == SQLITE_ROW;
  if (found) {
    int columns = sqlite3_column_count(reader);
    put_varint(out, (uint64_t)columns);
    for (int i = 0; i < columns; i++) put_column(out, sqlite3_column_value(reader, i));
  }
  sqlite3_reset(reader);
  return found;
}

/* Return the encoded row with this rowid, or NULL if it is missing or unreadable or an exception is set. */
static PyObject *encoded_row(RowWriter *self, sqlite3_stmt *reader, int64_t rowid) {
  PyObject *bytes = NULL;
  self->row.size = 0;
  self->row.failed = 0;
  if (put_row(reader, rowid, &self->row)) {
    if (self->row.failed) PyErr_NoMemory();
    else bytes = PyBytes_FromStringAndSize((char *)self->row.data, (Py_ssize_t)self->row.size);
  }
  if (self->row.capacity > LARGE_BYTES) buffer_free(&self->row);
  return bytes;
}

/* --- a change ------------------------------------------------------------------------------------------------------- */

Outcome raise_failure(RowWriter *self, int code) {
  if (PyErr_Occurred()) return FAILED;
  PyObject *said = PyUnicode_FromString(sqlite3_errmsg(self->database)), *all = said == NULL ? NULL : PyTuple_Pack(1, said);
  PyObject *apsw = PyImport_ImportModule("apsw");
  PyObject *problem = apsw == NULL ? NULL : PyObject_CallMethod(apsw, "exception_for", "i", code);
  if (problem != NULL && all != NULL && PyObject_SetAttrString(problem, "args", all) == 0) {
    PyErr_SetObject((PyObject *)Py_TYPE(problem), problem);
  }
  Py_XDECREF(said);
  Py_XDECREF(all);
  Py_XDECREF(problem);
  Py_XDECREF(apsw);
  return FAILED;
}

/* Return 1 if all parameters are bound. */
static int bind_all(sqlite3_stmt *statement, PyObject *parameters, int *pointers) {
  int count = sqlite3_bind_parameter_count(statement);
  if (PySequence_Size(parameters) != count) return 0;
  for (int i = 0; i < count; i++) {
    PyObject *value = PySequence_GetItem(parameters, i);
    int bound = value != NULL && !is_large(value) && bind_value(statement, i + 1, value, pointers);
    Py_XDECREF(value); /* `parameters` still holds a reference */
    if (!bound) return 0;
  }
  return 1;
}

Outcome run_statement(RowWriter *self, sqlite3_stmt *statement, PyObject *parameters) {
  int pointers = 0, code = SQLITE_OK, bound = bind_all(statement, parameters, &pointers);
  if (bound && sqlite3_bind_parameter_count(statement) == 0) { /* BEGIN or COMMIT, which may block on locks and I/O */
    Py_BEGIN_ALLOW_THREADS
    code = sqlite3_step(statement);
    Py_END_ALLOW_THREADS
  } else if (bound) code = sqlite3_step(statement);
  int raised = bound && PyErr_Occurred() != NULL;
  if (!bound) PyErr_Clear(); /* the Python fallback reports the error */
  if (!raised) sqlite3_reset(statement);
  else {
    PyObject *type, *problem, *trace;
    PyErr_Fetch(&type, &problem, &trace);
    sqlite3_reset(statement);
    PyErr_Restore(type, problem, trace);
  }
  if (pointers) sqlite3_clear_bindings(statement);
  if (!bound) return LEFT;
  if (code == SQLITE_DONE && !raised) return DONE;
  /* The failure may have rolled back the whole transaction. */
  return raised || sqlite3_get_autocommit(self->database) ? raise_failure(self, code) : LEFT;
}

Outcome read_change(RowWriter *self, PyObject *given, PyObject *readers, Change *change) {
  if (!PyTuple_Check(given) || PyTuple_Size(given) != 6) return LEFT;
  PyObject *table = PyTuple_GetItem(given, 0), *op = PyTuple_GetItem(given, 1), *sql = PyTuple_GetItem(given, 4);
  PyObject *reading = PyDict_GetItemWithError(readers, table);
  if (reading == NULL || !PyUnicode_Check(reading) || !PyUnicode_Check(sql) || !PyUnicode_Check(op)) {
    return PyErr_Occurred() ? FAILED : LEFT;
  }
  int64_t rowid = PyLong_AsLongLong(PyTuple_GetItem(given, 2)), moved = PyLong_AsLongLong(PyTuple_GetItem(given, 3));
  if (PyErr_Occurred() || rowid != moved || PyUnicode_GetLength(op) == 0) return PyErr_Occurred() ? FAILED : LEFT;
  Py_UCS4 letter = PyUnicode_ReadChar(op, 0);
  int seen = PyUnicode_GetLength(reading) > 0;
  change->table = table;
  change->parameters = PyTuple_GetItem(given, 5);
  change->key = rowid;
  change->kind = letter == 'I' ? INSERT : letter == 'U' ? UPDATE : DELETE;
  change->reader = seen ? statement_of(self, reading) : NULL;
  change->statement = statement_of(self, sql);
  if (change->statement == NULL || (seen && change->reader == NULL)) return PyErr_Occurred() ? FAILED : LEFT;
  return DONE;
}

/* Apply a change and append its image, or None if no image is needed. */
static Outcome write_change(RowWriter *self, PyObject *given, PyObject *readers, PyObject *images) {
  Change change;
  make_place(self, 2);
  Outcome outcome = read_change(self, given, readers, &change);
  if (outcome != DONE) return outcome;
  int seen = change.reader != NULL;
  PyObject *key = PyTuple_GetItem(given, 2);
  PyObject *before = seen && change.kind != INSERT ? encoded_row(self, change.reader, change.key) : PyBytes_FromStringAndSize("", 0);
  if (before == NULL) return PyErr_Occurred() ? FAILED : LEFT;
  outcome = run_statement(self, change.statement, change.parameters);
  if (outcome == DONE && sqlite3_changes64(self->database) != 1) outcome = LEFT; /* there is no such row */
  PyObject *after = NULL, *image = NULL, *number = NULL;
  if (outcome == DONE) {
    after = seen && change.kind != DELETE ? encoded_row(self, change.reader, change.key) : PyBytes_FromStringAndSize("", 0);
    number = PyLong_FromLong(change.kind);
    if (after != NULL && number != NULL)
      image = seen ? PyTuple_Pack(6, number, change.table, key, key, before, after) : Py_NewRef(Py_None);
    if (image == NULL || PyList_Append(images, image) < 0) {
      if (!PyErr_Occurred()) PyErr_SetString(PyExc_RuntimeError, "a row that was written is not there");
      outcome = FAILED;
    }
  }
  Py_XDECREF(image);
  Py_XDECREF(number);
  Py_XDECREF(after);
  Py_DECREF(before);
  return outcome;
}

/* run(sql, parameters): run a statement that returns no rows. Return False, having done nothing, if Python must run it. */
static PyObject *RowWriter_run(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  RowWriter *self = (RowWriter *)object;
  if (number != 2 || !PyUnicode_Check(given[0])) {
    PyErr_SetString(PyExc_TypeError, "run(sql, parameters)");
    return NULL;
  }
  if (self->busy || self->database == NULL) Py_RETURN_FALSE;
  make_place(self, 1);
  self->busy = 1;
  sqlite3_stmt *statement = statement_of(self, given[0]);
  if (statement == NULL) PyErr_Clear(); /* the Python fallback reports the error */
  Outcome outcome = statement == NULL ? LEFT : run_statement(self, statement, given[1]);
  self->busy = 0;
  return outcome == FAILED ? NULL : PyBool_FromLong(outcome == DONE);
}

/* --- reading a row that is going to be changed ---------------------------------------------------------------------- */

static PyObject *value_of(sqlite3_value *value) {
  switch (sqlite3_value_type(value)) {
    case SQLITE_INTEGER: return PyLong_FromLongLong(sqlite3_value_int64(value));
    case SQLITE_FLOAT: return PyFloat_FromDouble(sqlite3_value_double(value));
    case SQLITE_TEXT: {
      const char *text = (const char *)sqlite3_value_text(value);
      return text == NULL ? PyErr_NoMemory() : PyUnicode_DecodeUTF8(text, sqlite3_value_bytes(value), NULL);
    }
    case SQLITE_BLOB: {
      const char *bytes = sqlite3_value_blob(value);
      return PyBytes_FromStringAndSize(bytes, sqlite3_value_bytes(value));
    }
    default: return Py_NewRef(Py_None);
  }
}

static int append_row(PyObject *rows, sqlite3_stmt *statement) {
  int columns = sqlite3_column_count(statement);
  PyObject *row = PyTuple_New(columns);
  for (int i = 0; row != NULL && i < columns; i++) {
    PyObject *value = value_of(sqlite3_column_value(statement, i));
    if (value == NULL || PyTuple_SetItem(row, i, value) < 0) Py_CLEAR(row);
  }
  int appended = row == NULL ? -1 : PyList_Append(rows, row);
  Py_XDECREF(row);
  return appended;
}

/* read(sql, parameters): return the rows of a small query, or None, having done nothing, if Python must run it. */
static PyObject *RowWriter_read(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  RowWriter *self = (RowWriter *)object;
  if (number != 2 || !PyUnicode_Check(given[0])) {
    PyErr_SetString(PyExc_TypeError, "read(sql, parameters)");
    return NULL;
  }
  if (self->busy || self->database == NULL) Py_RETURN_NONE;
  make_place(self, 1);
  self->busy = 1;
  sqlite3_stmt *statement = statement_of(self, given[0]);
  int pointers = 0, code = SQLITE_DONE;
  PyObject *rows = NULL;
  if (statement != NULL && bind_all(statement, given[1], &pointers)) {
    rows = PyList_New(0);
    while (rows != NULL && (code = sqlite3_step(statement)) == SQLITE_ROW) {
      if (append_row(rows, statement) < 0) Py_CLEAR(rows);
    }
    if (rows != NULL && (code != SQLITE_DONE || PyErr_Occurred())) {
      Py_CLEAR(rows);
      raise_failure(self, code);
    }
  } else {
    PyErr_Clear(); /* the Python fallback reports the error */
    rows = Py_NewRef(Py_None);
  }
  PyObject *type, *problem, *trace;
  PyErr_Fetch(&type, &problem, &trace);
  if (statement != NULL) sqlite3_reset(statement);
  if (pointers) sqlite3_clear_bindings(statement);
  PyErr_Restore(type, problem, trace);
  self->busy = 0;
  return rows;
}

/* write(changes, readers): apply a prefix of the changes and return an image for each. Python applies the rest. */
static PyObject *RowWriter_write(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  RowWriter *self = (RowWriter *)object;
  if (number != 2 || !PyList_Check(given[0]) || !PyDict_Check(given[1])) {
    PyErr_SetString(PyExc_TypeError, "write(changes, readers)");
    return NULL;
  }
  PyObject *images = PyList_New(0);
  if (images == NULL || self->busy || self->database == NULL) return images;
  self->busy = 1;
  Outcome outcome = DONE;
  for (Py_ssize_t i = 0; outcome == DONE && i < PyList_Size(given[0]); i++) {
    PyObject *change = Py_NewRef(PyList_GetItem(given[0], i));
    outcome = write_change(self, change, given[1], images);
    Py_DECREF(change);
  }
  self->busy = 0;
  if (outcome == FAILED) Py_CLEAR(images);
  return images;
}

/* Run an INSERT of one row, and append the row's image. */
static Outcome insert_row(RowWriter *self, sqlite3_stmt *insert, sqlite3_stmt *reader, PyObject *table, PyObject *row, PyObject *images) {
  Outcome outcome = run_statement(self, insert, row);
  if (outcome != DONE) return outcome;
  if (sqlite3_changes64(self->database) != 1) return LEFT;
  long long rowid = sqlite3_last_insert_rowid(self->database);
  PyObject *after = encoded_row(self, reader, rowid);
  if (after == NULL) return PyErr_Occurred() ? FAILED : LEFT;
  PyObject *image = Py_BuildValue("iOLLy#N", INSERT, table, rowid, rowid, "", (Py_ssize_t)0, after);
  outcome = image == NULL || PyList_Append(images, image) < 0 ? FAILED : DONE;
  Py_XDECREF(image);
  return outcome;
}

/* insert(table, sql, rows, reader): run an INSERT that changes nothing else for each row, and return the rows' images. After
   None the caller must roll back, because some rows may be written. */
static PyObject *RowWriter_insert(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  RowWriter *self = (RowWriter *)object;
  if (number != 4 || !PyUnicode_Check(given[0]) || !PyUnicode_Check(given[1]) || !PyList_Check(given[2]) || !PyUnicode_Check(given[3])) {
    PyErr_SetString(PyExc_TypeError, "insert(table, sql, rows, reader)");
    return NULL;
  }
  if (self->busy || self->database == NULL) Py_RETURN_NONE;
  PyObject *images = PyList_New(0);
  if (images == NULL) return NULL;
  make_place(self, 2);
  self->busy = 1;
  sqlite3_stmt *insert = statement_of(self, given[1]), *reader = insert == NULL ? NULL : statement_of(self, given[3]);
  Outcome outcome = reader != NULL ? DONE : PyErr_Occurred() ? FAILED : LEFT;
  for (Py_ssize_t i = 0; outcome == DONE && i < PyList_Size(given[2]); i++) {
    PyObject *row = Py_NewRef(PyList_GetItem(given[2], i));
    outcome = insert_row(self, insert, reader, given[0], row, images);
    Py_DECREF(row);
  }
  self->busy = 0;
  if (outcome == DONE) return images;
  Py_DECREF(images);
  return outcome == FAILED ? NULL : Py_NewRef(Py_None);
}

static PyMethodDef RowWriter_methods[] = {
    {"insert", (PyCFunction)(void (*)(void))RowWriter_insert, METH_FASTCALL, "Insert rows and return their images."},
    {"write", (PyCFunction)(void (*)(void))RowWriter_write, METH_FASTCALL, "Apply changes and return the image of each that was applied."},
    {"commit", (PyCFunction)(void (*)(void))RowWriter_commit, METH_FASTCALL, "Apply changes and commit them with their block."},
    {"seal", (PyCFunction)(void (*)(void))RowWriter_seal, METH_FASTCALL, "Write the block of captured changes."},
    {"run", (PyCFunction)(void (*)(void))RowWriter_run, METH_FASTCALL, "Run a statement that returns no rows."},
    {"read", (PyCFunction)(void (*)(void))RowWriter_read, METH_FASTCALL, "Return the rows of a small query."},
    {"close", RowWriter_close, METH_NOARGS, "Finalize the statements, so that the connection can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot RowWriter_slots[] = {
    {Py_tp_init, RowWriter_init},       {Py_tp_dealloc, RowWriter_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, RowWriter_methods}, {0, NULL},
};
static PyType_Spec RowWriter_spec = {"fauna.native.library.RowWriter", sizeof(RowWriter), 0, Py_TPFLAGS_DEFAULT, RowWriter_slots};

int add_changes(PyObject *module) { return add_type(module, "RowWriter", &RowWriter_spec); }
