/* Kernels for lists of row changes: measuring, encoding and sealing them, and applying them to a connection.

   A change is a tuple (table, key, old row or None, new row or None); see fauna.shard.sqlite.transactions.changes. */
#include "binding.h"
#include "callback.h"
#include "digest.h"
#include "images.h"

enum { TABLE, KEY, OLD, NEW };
enum { INSERT = 1, UPDATE = 2, DELETE = 3 };                         /* as blocks number them */
enum { DELETES = -1, INSERTS = -2, PUTS = -3, SETS_ALL = -4, MASK_BITS = 62 }; /* as `RowWriter` numbers its statements */

static PyObject *wrong(const char *usage) {
  PyErr_SetString(PyExc_TypeError, usage);
  return NULL;
}

/* Return the change at `at`, or NULL with an exception set if it is malformed. */
static PyObject *change_at(PyObject *changes, Py_ssize_t at) {
  PyObject *change = PyList_GetItem(changes, at);
  if (change == NULL) return NULL;
  if (PyTuple_Check(change) && PyTuple_Size(change) == 4) {
    PyObject *old = PyTuple_GetItem(change, OLD), *new = PyTuple_GetItem(change, NEW);
    if ((old == Py_None || PyTuple_Check(old)) && (new == Py_None || PyTuple_Check(new)) && (old != Py_None || new != Py_None))
      return change;
  }
  return wrong("a change must be (table, key, old row or None, new row or None)");
}

static Py_ssize_t row_size(PyObject *row) {
  Py_ssize_t size = 0;
  for (Py_ssize_t i = 0, count = row == Py_None ? 0 : PyTuple_Size(row); i < count; i++) {
    PyObject *value = PyTuple_GetItem(row, i);
    size += 8 + (PyUnicode_CheckExact(value) ? PyUnicode_GetLength(value) : PyBytes_CheckExact(value) ? PyBytes_Size(value) : 0);
  }
  return size;
}

static PyObject *size_of_changes(PyObject *module, PyObject *changes) {
  (void)module;
  Py_ssize_t size = 0, count = PyList_Size(changes);
  for (Py_ssize_t i = 0; i < count; i++) {
    PyObject *change = change_at(changes, i);
    if (change == NULL) return NULL;
    size += row_size(PyTuple_GetItem(change, OLD)) + row_size(PyTuple_GetItem(change, NEW));
  }
  return count < 0 ? NULL : PyLong_FromSsize_t(size);
}

/* --- blocks --------------------------------------------------------------------------------------------------------- */

/* Encode a change. Return 0 on failure; `out` is left empty if the row is as before. */
static int put_change(Buffer *out, PyObject *change, PyObject *name) {
  PyObject *key = PyTuple_GetItem(change, KEY), *old = PyTuple_GetItem(change, OLD), *new = PyTuple_GetItem(change, NEW);
  unsigned char kind = old == Py_None ? INSERT : new == Py_None ? DELETE : UPDATE;
  out->size = 0;
  buffer_put(out, &kind, 1);
  buffer_put(out, PyBytes_AsString(name), (size_t)PyBytes_Size(name));
  put_zigzag(out, PyLong_Check(key) ? PyLong_AsLongLong(key) : 0);
  size_t start = out->size;
  if (old != Py_None && !put_tuple(out, old, NULL, NULL)) return 0;
  size_t middle = out->size;
  if ((new != Py_None && !put_tuple(out, new, NULL, NULL)) || out->failed) return 0;
  if (middle - start == out->size - middle && memcmp(out->data + start, out->data + middle, middle - start) == 0) out->size = 0;
  return 1;
}

static PyObject *encode_row_changes(PyObject *module, PyObject *changes) {
  (void)module;
  Buffer out = {0};
  PyObject *table = NULL, *name = NULL, *encoded = PyList_Size(changes) < 0 ? NULL : PyList_New(0);
  for (Py_ssize_t i = 0; encoded != NULL && i < PyList_Size(changes); i++) {
    PyObject *change = change_at(changes, i), *bytes = NULL;
    if (change != NULL && PyTuple_GetItem(change, TABLE) != table) {
      table = PyTuple_GetItem(change, TABLE);
      Py_XDECREF(name);
      name = PyObject_GetAttrString(table, "encoded_name");
    }
    int done = change != NULL && name != NULL && PyBytes_Check(name) && put_change(&out, change, name);
    if (done && out.size) {
      bytes = PyBytes_FromStringAndSize((char *)out.data, (Py_ssize_t)out.size);
      done = bytes != NULL && PyList_Append(encoded, bytes) == 0;
    }
    Py_XDECREF(bytes);
    if (!done) Py_CLEAR(encoded);
  }
  if (encoded == NULL && !PyErr_Occurred()) PyErr_SetString(out.failed ? PyExc_MemoryError : PyExc_TypeError, "cannot encode a row");
  Py_XDECREF(name);
  buffer_free(&out);
  return encoded;
}

/* Hash the first `count` leaves into their root, stored in the first leaf: RFC 9162 §2.1.1. */
static int hash_leaves(unsigned char (*leaves)[DIGEST_BYTES], Py_ssize_t count) {
  Py_ssize_t left = 1;
  if (count == 1) return 1;
  while (left * 2 < count) left *= 2;
  return hash_leaves(leaves, left) && hash_leaves(leaves + left, count - left) &&
         sha256(1, leaves[0], DIGEST_BYTES, leaves[left], DIGEST_BYTES, leaves[0]);
}

static PyObject *seal_block(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *changes, *block = NULL;
  BlockHeader fields;
  unsigned long long shard, height, time_us, schema;
  Py_ssize_t previous_size, name_size, user_size;
  if (!PyArg_ParseTuple(arguments, "O!KKy#Ky#s#K", &PyList_Type, &changes, &shard, &height, &fields.previous, &previous_size,
                        &time_us, &fields.name, &name_size, &fields.user, &user_size, &schema))
    return NULL;
  Py_ssize_t count = PyList_Size(changes);
  if (count == 0 || previous_size != DIGEST_BYTES) return wrong("a block needs changes and the previous hash");
  unsigned char hash[DIGEST_BYTES], (*leaves)[DIGEST_BYTES] = PyMem_Malloc((size_t)count * DIGEST_BYTES);
  if (leaves == NULL) return PyErr_NoMemory();
  Buffer payload = {0}, header = {0};
  buffer_put(&payload, "", 1); /* the codec: none */
  int done = 1;
  for (Py_ssize_t i = 0; done && i < count; i++) {
    char *bytes;
    Py_ssize_t size;
    done = PyBytes_AsStringAndSize(PyList_GetItem(changes, i), &bytes, &size) == 0 && sha256(0, bytes, (size_t)size, NULL, 0, leaves[i]);
    if (done) put_varint(&payload, (uint64_t)size), buffer_put(&payload, bytes, (size_t)size);
  }
  if (done && hash_leaves(leaves, count)) {
    fields.shard = shard, fields.height = height, fields.time_us = time_us, fields.schema = schema;
    fields.changes = (uint64_t)count, fields.root = leaves[0];
    fields.name_size = (size_t)name_size, fields.user_size = (size_t)user_size;
    put_block_header(&header, &fields);
    if (header.failed || payload.failed) PyErr_NoMemory();
    else if (sha256(0, header.data, header.size, NULL, 0, hash))
      block = Py_BuildValue("Ky#y#y#", height, header.data, (Py_ssize_t)header.size, payload.data, (Py_ssize_t)payload.size, hash,
                            (Py_ssize_t)DIGEST_BYTES);
  }
  PyMem_Free(leaves);
  buffer_free(&payload);
  buffer_free(&header);
  return block;
}

/* --- applying ------------------------------------------------------------------------------------------------------- */

static void finalize(PyObject *capsule) { sqlite3_finalize(PyCapsule_GetPointer(capsule, "statement")); }

static PyObject *prepare(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection;
  const char *sql;
  sqlite3_stmt *statement = NULL;
  if (!PyArg_ParseTuple(arguments, "Os", &connection, &sql)) return NULL;
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  if (sqlite3_prepare_v3(database, sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, NULL) != SQLITE_OK) return raise_failure(database);
  PyObject *capsule = PyErr_Occurred() ? NULL : PyCapsule_New(statement, "statement", finalize);
  if (capsule == NULL) sqlite3_finalize(statement);
  return capsule;
}

static int is_same(PyObject *one, PyObject *other) {
  if (one == other) return 1;
  if (Py_TYPE(one) != Py_TYPE(other)) return 0;
  if (!PyFloat_CheckExact(one)) return PyObject_RichCompareBool(one, other, Py_EQ) == 1;
  double values[2] = {PyFloat_AsDouble(one), PyFloat_AsDouble(other)};
  return memcmp(values, values + 1, sizeof *values) == 0;
}

/* Choose the statement for a change. An update sets only the columns that differ, which leaves the other indexes alone. */
static long long statement_code(PyObject *from, PyObject *to, int forced) {
  if (to == Py_None) return DELETES;
  if (forced) return PUTS;
  if (from == Py_None) return INSERTS;
  Py_ssize_t count = PyTuple_Size(to);
  if (count > MASK_BITS || PyTuple_Size(from) != count) return SETS_ALL;
  long long mask = 0;
  for (Py_ssize_t i = 0; i < count; i++) mask |= (long long)!is_same(PyTuple_GetItem(from, i), PyTuple_GetItem(to, i)) << i;
  return mask;
}

/* Run (statement, positions): each parameter is the row's value at that position, or the key for a negative one. */
static int run(PyObject *prepared, PyObject *key, PyObject *row, int forced) {
  sqlite3_stmt *statement = PyCapsule_GetPointer(PyTuple_GetItem(prepared, 0), "statement");
  PyObject *positions = PyTuple_GetItem(prepared, 1);
  if (statement == NULL || positions == NULL) return 0;
  sqlite3 *database = sqlite3_db_handle(statement);
  int pointers = 0, large = 0, done = 1, code;
  for (Py_ssize_t i = 0; done && i < PyTuple_Size(positions); i++) {
    Py_ssize_t at = PyLong_AsSsize_t(PyTuple_GetItem(positions, i));
    PyObject *value = at < 0 ? key : PyTuple_GetItem(row, at);
    done = value != NULL && bind_value(statement, (int)i + 1, value, &pointers);
    large |= done && is_large(value);
  }
  if (done && large) {
    Py_BEGIN_ALLOW_THREADS
    code = sqlite3_step(statement);
    Py_END_ALLOW_THREADS
  } else code = done ? sqlite3_step(statement) : SQLITE_OK;
  done = code == SQLITE_DONE && !PyErr_Occurred();
  if (!done) raise_failure(database);
  else if (!forced && sqlite3_changes64(database) != 1) done = 0, PyErr_SetString(PyExc_LookupError, "a changed row is missing");
  PyObject *problem = PyErr_GetRaisedException();
  sqlite3_reset(statement);
  if (pointers) sqlite3_clear_bindings(statement);
  PyErr_SetRaisedException(problem);
  return done;
}

static PyObject *apply_changes(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *changes, *statements;
  Py_ssize_t at;
  int backward, forced;
  if (!PyArg_ParseTuple(arguments, "O!nppO", &PyList_Type, &changes, &at, &backward, &forced, &statements)) return NULL;
  for (; at < PyList_Size(changes); at++) {
    PyObject *change = change_at(changes, at);
    if (change == NULL) return NULL;
    PyObject *from = PyTuple_GetItem(change, backward ? NEW : OLD), *to = PyTuple_GetItem(change, backward ? OLD : NEW);
    long long code = statement_code(from, to, forced);
    if (code == 0) continue;
    PyObject *wanted = Py_BuildValue("OL", PyTuple_GetItem(change, TABLE), code);
    PyObject *prepared = wanted == NULL ? NULL : PyObject_GetItem(statements, wanted);
    Py_XDECREF(wanted);
    int is_left = prepared == Py_None;
    int done = prepared != NULL && (is_left || run(prepared, PyTuple_GetItem(change, KEY), to == Py_None ? from : to, forced));
    Py_XDECREF(prepared);
    if (!done) return NULL;
    if (is_left) break;
  }
  return PyLong_FromSsize_t(at);
}

static PyMethodDef functions[] = {
    {"size_of_changes", size_of_changes, METH_O, "Estimate the bytes of the changes' rows."},
    {"encode_row_changes", encode_row_changes, METH_O, "Encode changes for a block, except those that leave a row as it was."},
    {"seal_block", seal_block, METH_VARARGS, "Return the height, header, raw payload and hash of a block of encoded changes."},
    {"prepare", prepare, METH_VARARGS, "Prepare a statement for `apply_changes`. It must be freed before its connection is closed."},
    {"apply_changes", apply_changes, METH_VARARGS, "Apply changes from a position on; stop at one that has no statement."},
    {NULL, NULL, 0, NULL},
};

int add_changes(PyObject *module) { return PyModule_AddFunctions(module, functions); }
