/* Kernels for the changes of one table that `encode_row_changes` has encoded: decoding them, and applying them as they are. */
#include "binding.h"
#include "changes.h"
#include "encoded_rows.h"

typedef struct {
  int kind;
  int64_t key;
  Values old, new;
} Parsed;

/* Parse the change at `index`, and return its size. Return 0 with an exception set if it is malformed. */
static Py_ssize_t parse(PyObject *encoded, Py_ssize_t index, Parsed *change) {
  char *bytes;
  Py_ssize_t size;
  uint64_t number;
  PyObject *item = PyList_GetItem(encoded, index);
  if (item == NULL || PyBytes_AsStringAndSize(item, &bytes, &size) < 0) return 0;
  Place end = (Place)bytes + size, at = read_varint(skip((Place)bytes, end, 1), end, &number);
  at = read_varint(skip(at, end, number), end, &number);
  change->kind = bytes[0], change->key = unzigzag(number), change->old.count = change->new.count = 0;
  if (change->kind != INSERT) at = find_values(at, end, &change->old);
  if (change->kind != DELETE) at = find_values(at, end, &change->new);
  if (at == end && change->kind >= INSERT && change->kind <= DELETE) return size;
  PyErr_SetString(PyExc_ValueError, "a stored change is malformed");
  return 0;
}

static PyObject *decode_row_changes(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *table, *encoded;
  if (!PyArg_ParseTuple(arguments, "OO!", &table, &PyList_Type, &encoded)) return NULL;
  Parsed *parsed = PyMem_Malloc(sizeof *parsed);
  PyObject *changes = parsed == NULL ? PyErr_NoMemory() : PyList_New(0);
  for (Py_ssize_t i = 0; changes != NULL && i < PyList_Size(encoded); i++) {
    PyObject *old = !parse(encoded, i, parsed) ? NULL : parsed->kind == INSERT ? Py_NewRef(Py_None) : decoded_row(&parsed->old);
    PyObject *new = old == NULL ? NULL : parsed->kind == DELETE ? Py_NewRef(Py_None) : decoded_row(&parsed->new);
    PyObject *change = new == NULL ? NULL : Py_BuildValue("OLOO", table, (long long)parsed->key, old, new);
    if (change == NULL || PyList_Append(changes, change) < 0) Py_CLEAR(changes);
    Py_XDECREF(old);
    Py_XDECREF(new);
    Py_XDECREF(change);
  }
  PyMem_Free(parsed);
  return changes;
}

/* Choose the statement for a change, as `apply_changes` does. */
static long long statement_code(const Parsed *change) {
  if (change->kind != UPDATE) return change->kind == INSERT ? INSERTS : DELETES;
  if (change->new.count > MASK_BITS || change->old.count != change->new.count) return SETS_ALL;
  const Place *old = change->old.places, *new = change->new.places;
  long long mask = 0;
  for (Py_ssize_t i = 0; i < change->new.count; i++)
    mask |= (long long)(old[i + 1] - old[i] != new[i + 1] - new[i] || memcmp(old[i], new[i], (size_t)(old[i + 1] - old[i]))) << i;
  return mask ? mask : SETS_ALL;
}

static int is_group(PyObject *encoded, Py_ssize_t at) {
  if (PyList_Size(encoded) - at < GROUP_ROWS) return 0;
  for (int i = 0; i < GROUP_ROWS; i++) {
    PyObject *change = PyList_GetItem(encoded, at + i);
    if (!PyBytes_CheckExact(change) || *PyBytes_AsString(change) != INSERT) return 0;
  }
  return 1;
}

/* Bind a change's parameters after the first `*number`. Return 0 on failure; an exception may be set. */
static int bind_change(sqlite3_stmt *statement, int *number, PyObject *positions, const Parsed *change) {
  int code = SQLITE_OK;
  for (Py_ssize_t i = 0, width = PyTuple_Size(positions); code == SQLITE_OK && i < width; i++) {
    Py_ssize_t position = PyLong_AsSsize_t(PyTuple_GetItem(positions, i));
    if (position < 0) {
      code = sqlite3_bind_int64(statement, ++*number, change->key);
      continue;
    }
    if (position >= change->new.count) return PyErr_SetString(PyExc_LookupError, "a changed row lacks a column"), 0;
    uint64_t value = 0;
    int tag = *change->new.places[position], place = ++*number;
    Place at = change->new.places[position] + 1;
    if (tag != NONE && tag != REAL) at = read_varint(at, change->new.places[position + 1], &value);
    code = tag == NONE      ? sqlite3_bind_null(statement, place)
           : tag == INTEGER ? sqlite3_bind_int64(statement, place, unzigzag(value))
           : tag == REAL    ? sqlite3_bind_double(statement, place, real_at(at))
           : tag == TEXT    ? sqlite3_bind_text64(statement, place, (const char *)at, value, SQLITE_STATIC, SQLITE_UTF8)
                            : sqlite3_bind_blob64(statement, place, at, value, SQLITE_STATIC);
  }
  return code == SQLITE_OK;
}

/* Run a statement for `count` changes from `at` on. The first is `parsed` already, and has this `size`. */
static int run(PyObject *prepared, PyObject *encoded, Py_ssize_t at, int count, Parsed *parsed, Py_ssize_t size) {
  sqlite3_stmt *statement = PyCapsule_GetPointer(PyTuple_GetItem(prepared, 0), "statement");
  PyObject *positions = PyTuple_GetItem(prepared, 1);
  if (statement == NULL || positions == NULL) return 0;
  int number = 0, done = bind_change(statement, &number, positions, parsed);
  for (int i = 1; done && i < count; i++) {
    Py_ssize_t more = parse(encoded, at + i, parsed);
    size += more, done = more && bind_change(statement, &number, positions, parsed);
  }
  return run_bound(statement, done, size >= LARGE_BYTES, count) == SQLITE_DONE;
}

static PyObject *apply_encoded(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *table, *encoded, *statements, *prepared = NULL;
  if (!PyArg_ParseTuple(arguments, "OO!O", &table, &PyList_Type, &encoded, &statements)) return NULL;
  Parsed *parsed = PyMem_Malloc(sizeof *parsed);
  if (parsed == NULL) return PyErr_NoMemory();
  Py_ssize_t at = 0, size;
  long long known = 0; /* the code of `prepared` */
  while (at < PyList_Size(encoded) && (size = parse(encoded, at, parsed))) {
    long long code = parsed->kind == INSERT && is_group(encoded, at) ? INSERTS_GROUP : statement_code(parsed);
    if (code != known) {
      Py_XDECREF(prepared);
      prepared = statement_for(statements, table, known = code);
    }
    int count = code == INSERTS_GROUP ? GROUP_ROWS : 1;
    if (prepared == NULL || prepared == Py_None || !run(prepared, encoded, at, count, parsed, size)) break;
    at += count;
  }
  Py_XDECREF(prepared);
  PyMem_Free(parsed);
  return PyErr_Occurred() ? NULL : PyLong_FromSsize_t(at);
}

static PyMethodDef functions[] = {
    {"decode_row_changes", decode_row_changes, METH_VARARGS, "Return the changes of a table with rowids that are encoded."},
    {"apply_encoded", apply_encoded, METH_VARARGS, "Apply encoded changes up to one that has no statement, and return their count."},
    {NULL, NULL, 0, NULL},
};

int add_encoded_changes(PyObject *module) { return PyModule_AddFunctions(module, functions); }
