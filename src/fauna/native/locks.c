/* Filters for the lock table, whose cost grows with the number of open transactions.

   They only leave out what cannot conflict; fauna.shard.sqlite.transactions.locks decides about the rest. */
#include "module.h"

enum { OLD = 2, NEW = 3 }; /* in a change */
enum { ROWS, SHARES, ENTRIES, WANTED, IS_WHOLE, SEARCHES, FREES, FIELDS };
static const char *const field_names[FIELDS] = {"rows", "shares", "entries", "wanted", "is_whole", "searches", "frees"};
static PyObject *fields[FIELDS];

/* Return 1 if a field of a footprint concerns the key, 0 if not, and -1 on failure. */
static int concerns(PyObject *footprint, int field, PyObject *key) {
  PyObject *value = PyObject_GetAttr(footprint, fields[field]);
  if (value == NULL) return -1;
  int found = field <= ENTRIES ? PySequence_Contains(value, key) : field == WANTED ? value != Py_None : PyObject_IsTrue(value);
  Py_DECREF(value);
  return found;
}

/* rivals(users, mine, key, changes): return the other footprints that hold the key or wait for one. If the caller `changes` the
   row, add those that have searches or have freed a unique value. */
static PyObject *rivals(PyObject *module, PyObject *const *given, Py_ssize_t count) {
  (void)module;
  if (count != 4 || !PyDict_Check(given[0])) return PyErr_Format(PyExc_TypeError, "rivals(users, mine, key, changes)");
  PyObject *found = PyList_New(0), *footprint;
  int last = given[3] == Py_True ? FREES : IS_WHOLE;
  for (Py_ssize_t at = 0; found != NULL && PyDict_Next(given[0], &at, NULL, &footprint);) {
    int is_rival = 0;
    for (int field = 0; footprint != given[1] && !is_rival && field <= last; field++) is_rival = concerns(footprint, field, given[2]);
    if (is_rival < 0 || (is_rival && PyList_Append(found, footprint) < 0)) Py_CLEAR(found);
  }
  return found;
}

static int has_key(PyObject *change, int version, PyObject *key_of, PyObject *keys) {
  PyObject *row = PyTuple_GetItem(change, version);
  if (row == Py_None) return 0;
  PyObject *key = row == NULL ? NULL : PyObject_Vectorcall(key_of, &row, 1, NULL);
  int found = key == NULL ? -1 : PySequence_Contains(keys, key);
  Py_XDECREF(key);
  return found;
}

/* changes_with(changes, key_of, keys): return the changes for whose old or new row `key_of` gives one of the keys. */
static PyObject *changes_with(PyObject *module, PyObject *const *given, Py_ssize_t count) {
  (void)module;
  if (count != 3 || !PyList_Check(given[0])) return PyErr_Format(PyExc_TypeError, "changes_with(changes, key_of, keys)");
  PyObject *found = PyList_New(0);
  for (Py_ssize_t at = 0; found != NULL && at < PyList_Size(given[0]); at++) {
    PyObject *change = PyList_GetItemRef(given[0], at);
    int has = has_key(change, OLD, given[1], given[2]);
    if (!has) has = has_key(change, NEW, given[1], given[2]);
    if (has < 0 || (has && PyList_Append(found, change) < 0)) Py_CLEAR(found);
    Py_DECREF(change);
  }
  return found;
}

static PyMethodDef functions[] = {
    {"rivals", (PyCFunction)(void (*)(void))rivals, METH_FASTCALL, "Return the footprints that may block a lock or a change."},
    {"changes_with", (PyCFunction)(void (*)(void))changes_with, METH_FASTCALL, "Return the changes that have one of the keys."},
    {NULL, NULL, 0, NULL},
};

int add_locks(PyObject *module) {
  for (int i = 0; i < FIELDS; i++)
    if ((fields[i] = PyUnicode_InternFromString(field_names[i])) == NULL) return -1;
  return PyModule_AddFunctions(module, functions);
}
