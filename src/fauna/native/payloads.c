/* Scans of a block's payload for the changes of some tables. The other changes are skipped without being decoded. */
#include "encoded_rows.h"

enum { INSERT = 1, UPDATE, DELETE, REWRITE, RESET, SCHEMA, PRUNED };

/* A change up to its table's name. `rest` is what follows the name. */
typedef struct {
  int kind;
  Place name, rest, end;
} Head;

/* A remembered set of keys: each slot has 64 neighbours. A slot that is reused forgets its keys. */
typedef struct {
  uint64_t group, bits;
} Slot;

static PyObject *malformed(void) {
  if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "a stored change is malformed");
  return NULL;
}

static int read_head(Place at, Place end, Head *head) {
  uint64_t size;
  at = read_varint(at, end, &size);
  if ((head->end = skip(at, end, size)) == NULL || size == 0) return 0;
  head->kind = *at;
  head->name = read_varint(at + 1, head->end, &size);
  return (head->rest = skip(head->name, head->end, size)) != NULL && head->kind >= INSERT && head->kind <= PRUNED;
}

static int is_named(const Head *head, const char *name, Py_ssize_t size) {
  return head->rest - head->name == size && memcmp(head->name, name, (size_t)size) == 0;
}

/* Decode the row at `*at`, and advance. Only its first `width` values are decoded, and it must have those; -1 stands for all. */
static PyObject *next_row(Place *at, Place end, Values *values, Py_ssize_t width) {
  if ((*at = find_values(*at, end, values)) == NULL || values->count < width) return malformed();
  if (width >= 0) values->count = width;
  return decoded_row(values);
}

static PyObject *decoded_change(const Head *head, PyObject *table, int with_before, Values *values) {
  uint64_t number;
  if (head->kind == RESET || head->kind == PRUNED) return Py_BuildValue("iOiOO", head->kind, table, 0, Py_None, Py_None);
  Place at = read_varint(head->rest, head->end, &number);
  if (at == NULL) return malformed();
  if (head->kind == SCHEMA) {
    PyObject *statement = PyUnicode_DecodeUTF8((const char *)at, head->end - at, "surrogatepass");
    return statement == NULL ? NULL : Py_BuildValue("iOiON", SCHEMA, table, 0, Py_None, statement);
  }
  int has_before = head->kind == UPDATE || head->kind == DELETE;
  PyObject *before = has_before ? next_row(&at, head->end, values, with_before ? -1 : 0) : Py_NewRef(Py_None);
  PyObject *after = before == NULL ? NULL : head->kind == DELETE ? Py_NewRef(Py_None) : next_row(&at, head->end, values, -1);
  PyObject *change = after == NULL ? NULL : Py_BuildValue("iOLOO", head->kind, table, (long long)unzigzag(number), before, after);
  Py_XDECREF(before);
  Py_XDECREF(after);
  return change;
}

static int append(PyObject *list, PyObject *item) {
  int appended = item != NULL && PyList_Append(list, item) == 0;
  Py_XDECREF(item);
  return appended;
}

static PyObject *changes_in(PyObject *module, PyObject *arguments) {
  (void)module;
  const char *payload;
  Py_ssize_t size;
  PyObject *tables;
  int with_before;
  if (!PyArg_ParseTuple(arguments, "y#O!p", &payload, &size, &PyTuple_Type, &tables, &with_before)) return NULL;
  Values *values = PyMem_Malloc(sizeof *values);
  PyObject *changes = values == NULL ? PyErr_NoMemory() : PyList_New(0);
  Head head;
  for (Place at = (Place)payload, end = at + size; changes != NULL && at < end; at = head.end) {
    int is_read = read_head(at, end, &head);
    for (Py_ssize_t i = 0, length; is_read && i < PyTuple_Size(tables); i++) {
      PyObject *table = PyTuple_GetItem(tables, i);
      const char *name = PyUnicode_AsUTF8AndSize(table, &length);
      is_read = name != NULL && (!is_named(&head, name, length) || append(changes, decoded_change(&head, table, with_before, values)));
    }
    if (is_read) continue;
    Py_DECREF(changes);
    changes = malformed();
    break;
  }
  PyMem_Free(values);
  return changes;
}

static PyObject *kinds_in(PyObject *module, PyObject *payload) {
  (void)module;
  char *bytes;
  Py_ssize_t size;
  PyObject *kinds = PyBytes_AsStringAndSize(payload, &bytes, &size) < 0 ? NULL : PyList_New(0);
  Head head, last = {0};
  for (Place at = (Place)bytes, end = at + size; kinds != NULL && at < end; at = head.end, last = head) {
    int is_read = read_head(at, end, &head);
    if (is_read && head.kind == last.kind && is_named(&head, (const char *)last.name, last.rest - last.name)) continue;
    if (is_read && append(kinds, Py_BuildValue("is#", head.kind, (const char *)head.name, (Py_ssize_t)(head.rest - head.name)))) continue;
    Py_DECREF(kinds);
    return malformed();
  }
  return kinds;
}

/* Add a key to the set, and return whether it is known to have been there. */
static int was_seen(Slot *slots, size_t count, int64_t key) {
  uint64_t group = (uint64_t)key >> 6, bit = (uint64_t)1 << (key & 63);
  Slot *slot = &slots[group % count];
  if (slot->group != group) slot->group = group, slot->bits = 0;
  int seen = (slot->bits & bit) != 0;
  slot->bits |= bit;
  return seen;
}

/* Return the key and the first `width` values of the row at `at`; NULLs if `at` is NULL. */
static PyObject *keyed_row(int64_t key, Place at, Place end, Values *values, Py_ssize_t width) {
  PyObject *row = at == NULL ? Py_NewRef(Py_None) : next_row(&at, end, values, width);
  PyObject *keyed = row == NULL ? NULL : PyTuple_New(width + 1);
  for (Py_ssize_t i = 0; keyed != NULL && i <= width; i++) {
    PyObject *value = i == 0 ? PyLong_FromLongLong(key) : Py_NewRef(row == Py_None ? row : PyTuple_GetItem(row, i - 1));
    if (value == NULL || PyTuple_SetItem(keyed, i, value) < 0) Py_CLEAR(keyed);
  }
  Py_XDECREF(row);
  return keyed;
}

static PyObject *rows_before(PyObject *module, PyObject *arguments) {
  (void)module;
  const char *payload, *name;
  Py_ssize_t size, start, length, width;
  PyObject *which;
  int is_rewritten;
  if (!PyArg_ParseTuple(arguments, "y#ns#nOp", &payload, &size, &start, &name, &length, &width, &which, &is_rewritten)) return NULL;
  Slot *slots = PyByteArray_Check(which) ? (Slot *)PyByteArray_AsString(which) : NULL;
  size_t count = slots == NULL ? 0 : (size_t)PyByteArray_Size(which) / sizeof *slots;
  int64_t wanted = count ? 0 : PyLong_AsLongLong(which);
  if (PyErr_Occurred() || start < 0 || start > size || width < 0) return malformed();
  Values *values = PyMem_Malloc(sizeof *values);
  PyObject *rows = values == NULL ? PyErr_NoMemory() : PyList_New(0);
  Place at = (Place)payload + start, end = (Place)payload + size;
  int obstacle = 0;
  while (rows != NULL && at < end && !obstacle) {
    Head head;
    uint64_t number = 0;
    int is_read = read_head(at, end, &head), is_ours = is_read && is_named(&head, name, length);
    Place row = is_ours && head.kind <= REWRITE ? read_varint(head.rest, head.end, &number) : NULL;
    int64_t key = unzigzag(number);
    if (is_ours && head.kind > REWRITE) obstacle = head.kind;
    else if (is_ours && row == NULL) is_read = 0;
    else if (is_ours && (count ? !was_seen(slots, count, key) : key == wanted)) {
      int existed = head.kind == REWRITE ? is_rewritten : head.kind != INSERT;
      is_read = append(rows, keyed_row(key, existed ? row : NULL, head.end, values, width));
      if (!count) head.end = end;
    }
    if (is_read) at = head.end;
    else Py_CLEAR(rows);
  }
  PyMem_Free(values);
  return rows == NULL ? malformed() : Py_BuildValue("Nin", rows, obstacle, (Py_ssize_t)(at - (Place)payload));
}

static PyMethodDef functions[] = {
    {"changes_in", changes_in, METH_VARARGS, "Decode the changes of some tables in a payload."},
    {"kinds_in", kinds_in, METH_O, "Return the kinds and tables of the changes in a payload."},
    {"rows_before", rows_before, METH_VARARGS, "Return the rows of a table as they were before their changes in a payload."},
    {NULL, NULL, 0, NULL},
};

int add_payloads(PyObject *module) { return PyModule_AddFunctions(module, functions); }
