/* Kernels for lists of row changes: measuring, encoding and sealing them, and applying them to a connection.

   A change is a tuple (table, key, old row or None, new row or None); see fauna.shard.sqlite.transactions.changes. */
#include "changes.h"

#include <math.h>

#include "binding.h"
#include "callback.h"
#include "digest.h"
#include "images.h"

enum { TABLE, KEY, OLD, NEW };
enum { CONSTRAINT = 19, CONSTRAINT_DATATYPE = 3091 }; /* SQLite's error codes */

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
    PyTypeObject *type = Py_TYPE(value);
    size += 8 + (type == &PyUnicode_Type ? PyUnicode_GetLength(value) : type == &PyBytes_Type ? PyBytes_Size(value) : 0);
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

PyObject *statement_for(PyObject *statements, PyObject *table, long long code) {
  PyObject *wanted = Py_BuildValue("OL", table, code), *prepared = wanted == NULL ? NULL : PyObject_GetItem(statements, wanted);
  Py_XDECREF(wanted);
  return prepared;
}

int run_bound(sqlite3_stmt *statement, int is_bound, int is_long, int rows) {
  sqlite3 *database = sqlite3_db_handle(statement);
  int code = 0;
  if (is_bound && is_long) {
    Py_BEGIN_ALLOW_THREADS
    code = sqlite3_step(statement);
    Py_END_ALLOW_THREADS
  } else if (is_bound) code = sqlite3_step(statement);
  if (PyErr_Occurred()) code = 0;
  else if (code != SQLITE_DONE) code = sqlite3_extended_errcode(database), raise_failure(database);
  else if (rows && sqlite3_changes64(database) != rows) code = 0, PyErr_SetString(PyExc_LookupError, "a changed row is missing");
  PyObject *problem = PyErr_GetRaisedException();
  sqlite3_reset(statement);
  sqlite3_clear_bindings(statement);
  PyErr_SetRaisedException(problem);
  return code;
}

/* Run a statement for `count` changes from `at` on, with the `version` of their rows. Return what `run_bound` does. */
static int run(PyObject *prepared, PyObject *changes, Py_ssize_t at, int count, int version, int forced) {
  sqlite3_stmt *statement = PyCapsule_GetPointer(PyTuple_GetItem(prepared, 0), "statement");
  PyObject *positions = PyTuple_GetItem(prepared, 1);
  if (statement == NULL || positions == NULL) return 0;
  int pointers = 0, large = 0, done = 1, number = 0;
  for (Py_ssize_t width = PyTuple_Size(positions), end = at + count; done && at < end; at++) {
    PyObject *change = PyList_GetItem(changes, at), *row = PyTuple_GetItem(change, version);
    for (Py_ssize_t i = 0; done && i < width; i++) {
      Py_ssize_t position = PyLong_AsSsize_t(PyTuple_GetItem(positions, i));
      PyObject *value = position < 0 ? PyTuple_GetItem(change, KEY) : PyTuple_GetItem(row, position);
      done = value != NULL && bind_value(statement, ++number, value, &pointers);
      large |= done && is_large(value);
    }
  }
  return run_bound(statement, done, large, forced ? 0 : count);
}

/* Return whether a whole group of insertions into one table begins at `at`. */
static int is_group(PyObject *changes, Py_ssize_t at) {
  if (PyList_Size(changes) - at < GROUP_ROWS) return 0;
  PyObject *table = PyTuple_GetItem(PyList_GetItem(changes, at), TABLE);
  for (int i = 0; i < GROUP_ROWS; i++) {
    PyObject *change = PyList_GetItem(changes, at + i);
    if (!PyTuple_CheckExact(change) || PyTuple_Size(change) != 4) return 0;
    if (PyTuple_GetItem(change, TABLE) != table || PyTuple_GetItem(change, OLD) != Py_None) return 0;
  }
  return 1;
}

/* Apply changes from `*at` on, and move it past them. Return what `run_bound` does, also at one that has no statement. */
static int apply_from(PyObject *changes, Py_ssize_t *at, int backward, int forced, PyObject *statements) {
  while (*at < PyList_Size(changes)) {
    PyObject *change = change_at(changes, *at);
    if (change == NULL) return 0;
    int from = backward ? NEW : OLD, to = backward ? OLD : NEW, count = 1;
    long long code = statement_code(PyTuple_GetItem(change, from), PyTuple_GetItem(change, to), forced);
    if (code != 0) {
      PyObject *table = PyTuple_GetItem(change, TABLE), *prepared = NULL;
      if (code == INSERTS && !backward && is_group(changes, *at)) {
        if ((prepared = statement_for(statements, table, INSERTS_GROUP)) == NULL) return 0;
        if (prepared == Py_None) Py_CLEAR(prepared);
        else count = GROUP_ROWS;
      }
      if (prepared == NULL && (prepared = statement_for(statements, table, code)) == NULL) return 0;
      int is_left = prepared == Py_None;
      int outcome = is_left ? SQLITE_DONE : run(prepared, changes, *at, count, code == DELETES ? from : to, forced);
      if (count > 1 && (outcome & 255) == CONSTRAINT) /* INSERT OR FAIL keeps the earlier rows, unless a trigger has failed */
        *at += sqlite3_changes64(sqlite3_db_handle(PyCapsule_GetPointer(PyTuple_GetItem(prepared, 0), "statement")));
      Py_DECREF(prepared);
      if (is_left || outcome != SQLITE_DONE) return outcome;
    }
    *at += count;
  }
  return SQLITE_DONE;
}

static PyObject *apply_changes(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *changes, *statements;
  Py_ssize_t at;
  int backward, forced;
  if (!PyArg_ParseTuple(arguments, "O!nppO", &PyList_Type, &changes, &at, &backward, &forced, &statements)) return NULL;
  return apply_from(changes, &at, backward, forced, statements) == SQLITE_DONE ? PyLong_FromSsize_t(at) : NULL;
}

static PyObject *insert_changes(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *changes, *statements;
  Py_ssize_t at = 0;
  if (!PyArg_ParseTuple(arguments, "O!O", &PyList_Type, &changes, &statements)) return NULL;
  int outcome = apply_from(changes, &at, 0, 0, statements);
  if ((outcome & 255) == CONSTRAINT && outcome != CONSTRAINT_DATATYPE) PyErr_Clear();
  return PyErr_Occurred() ? NULL : PyLong_FromSsize_t(at);
}

/* --- new rows ------------------------------------------------------------------------------------------------------- */

/* Return whether a column stores the value as it is. `type` is the first letter of its type in a STRICT table, or K for the rowid. */
static int is_stored_as_given(PyObject *value, char type) {
  PyTypeObject *given = Py_TYPE(value);
  int overflow = 0;
  if (given == &PyLong_Type) return PyLong_AsLongLongAndOverflow(value, &overflow), !overflow && (type == 'I' || type == 'K' || type == 'A');
  if (given == &PyUnicode_Type) {
    if (PyUnicode_AsUTF8AndSize(value, NULL) != NULL) return type == 'T' || type == 'A';
    PyErr_Clear();
    return 0;
  }
  if (given == &PyFloat_Type) {
    double number = PyFloat_AsDouble(value);
    return (type == 'R' || type == 'A') && !isnan(number) && !(number == 0 && signbit(number));
  }
  return given == &PyBytes_Type ? type == 'B' || type == 'A' : value == Py_None && type != 'K';
}

/* Return the stored row for these parameters. NULL without an exception: SQLite would store something else. */
static PyObject *stored_row(PyObject *given, PyObject *places, const char *types, long long rowid) {
  int is_tuple = PyTuple_CheckExact(given);
  PyObject *(*item)(PyObject *, Py_ssize_t) = is_tuple ? PyTuple_GetItem : PyList_GetItem;
  Py_ssize_t width = PyTuple_Size(places), count = is_tuple ? PyTuple_Size(given) : PyList_Check(given) ? PyList_Size(given) : 0;
  int is_row = is_tuple && count == width;
  for (Py_ssize_t i = 0; i < width; i++) {
    Py_ssize_t at = PyLong_AsSsize_t(PyTuple_GetItem(places, i));
    if (at >= count || (at >= 0 && !is_stored_as_given(item(given, at), types[i]))) return NULL;
    is_row &= at == i;
  }
  if (is_row) return Py_NewRef(given);
  PyObject *row = PyTuple_New(width);
  for (Py_ssize_t i = 0; row != NULL && i < width; i++) {
    Py_ssize_t at = PyLong_AsSsize_t(PyTuple_GetItem(places, i));
    PyObject *value = at < 0 ? PyLong_FromLongLong(rowid) : Py_NewRef(item(given, at));
    if (value == NULL || PyTuple_SetItem(row, i, value) < 0) Py_CLEAR(row);
  }
  return row;
}

static PyObject *changes_of_rows(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *table, *rows, *places;
  const char *types;
  Py_ssize_t at, width;
  long long rowid;
  if (!PyArg_ParseTuple(arguments, "OO!nO!s#L", &table, &PyList_Type, &rows, &at, &PyTuple_Type, &places, &types, &width, &rowid))
    return NULL;
  const char *key = strchr(types, 'K');
  if (key == NULL || width != PyTuple_Size(places) || at < 0) return wrong("each column needs a place and a type, and one is the rowid");
  PyObject *changes = PyList_New(0), *row;
  for (Py_ssize_t size = 0; changes != NULL && at < PyList_Size(rows) && size < LARGE_BYTES; at++) {
    if ((row = stored_row(PyList_GetItem(rows, at), places, types, rowid++)) == NULL) break;
    size += row_size(row);
    PyObject_GC_UnTrack(row); /* it has only plain values */
    PyObject *change = PyTuple_Pack(4, table, PyTuple_GetItem(row, key - types), Py_None, row);
    if (change == NULL || PyList_Append(changes, change) < 0) Py_CLEAR(changes);
    Py_XDECREF(change);
    Py_DECREF(row);
  }
  if (PyErr_Occurred()) Py_CLEAR(changes);
  return changes;
}

static PyObject *has_large(PyObject *module, PyObject *given) {
  (void)module;
  PyObject *values = PySequence_Tuple(given);
  if (values == NULL) return NULL;
  int large = 0;
  for (Py_ssize_t i = 0; !large && i < PyTuple_Size(values); i++) large = is_large(PyTuple_GetItem(values, i));
  Py_DECREF(values);
  return PyBool_FromLong(large);
}

static PyMethodDef functions[] = {
    {"size_of_changes", size_of_changes, METH_O, "Estimate the bytes of the changes' rows."},
    {"encode_row_changes", encode_row_changes, METH_O, "Encode changes for a block, except those that leave a row as it was."},
    {"seal_block", seal_block, METH_VARARGS, "Return the height, header, raw payload and hash of a block of encoded changes."},
    {"prepare", prepare, METH_VARARGS, "Prepare a statement for `apply_changes`. It must be freed before its connection is closed."},
    {"apply_changes", apply_changes, METH_VARARGS, "Apply changes from a position on; stop at one that has no statement."},
    {"insert_changes", insert_changes, METH_VARARGS, "Apply insertions up to one that breaks a constraint, and return their count."},
    {"changes_of_rows", changes_of_rows, METH_VARARGS, "Return the insertions of rows, up to a megabyte or one that is stored differently."},
    {"has_large", has_large, METH_O, "Return whether one of the values is a text or bytes of a megabyte or more."},
    {NULL, NULL, 0, NULL},
};

int add_changes(PyObject *module) { return PyModule_AddFunctions(module, functions); }
