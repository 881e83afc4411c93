/* Rows and changes in the encoding of blocks, as `fauna.chain.encoding` describes it. */
#include "images.h"

/* encode_row(values, before or None, unchanged): return the encoded row, or None if Python must encode it. */
static PyObject *encode_row(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  Buffer out = {0};
  int done = number == 3 && put_tuple(&out, given[0], given[1] == Py_None ? NULL : given[1], given[2]) && !out.failed;
  PyErr_Clear(); /* the Python fallback reports the error */
  PyObject *row = done ? PyBytes_FromStringAndSize((char *)out.data, (Py_ssize_t)out.size) : Py_NewRef(Py_None);
  buffer_free(&out);
  return row;
}

static int append_bytes(PyObject *list, const void *bytes, size_t size) {
  PyObject *item = PyBytes_FromStringAndSize(bytes, (Py_ssize_t)size);
  int appended = item != NULL && PyList_Append(list, item) == 0;
  Py_XDECREF(item);
  return appended;
}

/* Encode `head`, then the rowid and the values of a (rowid, values...) tuple. */
static int put_keyed_row(Buffer *out, PyObject *head, PyObject *row) {
  Py_ssize_t size = PyTuple_Check(row) ? PyTuple_Size(row) : 0;
  int64_t key = size > 0 ? PyLong_AsLongLong(PyTuple_GetItem(row, 0)) : 0;
  PyObject *values = size > 0 && !PyErr_Occurred() ? PyTuple_GetSlice(row, 1, size) : NULL;
  if (values == NULL) return 0;
  buffer_put(out, PyBytes_AsString(head), (size_t)PyBytes_Size(head));
  put_zigzag(out, key);
  int done = put_tuple(out, values, NULL, NULL) && !out->failed;
  Py_DECREF(values);
  return done;
}

/* encode_changes(head, rows): return a change with one image for each row, or None if Python must encode them. `head` is the
   kind and the encoded table name. */
static PyObject *encode_changes(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  if (number != 2 || !PyBytes_Check(given[0]) || !PyList_Check(given[1])) {
    PyErr_SetString(PyExc_TypeError, "encode_changes(head, rows)");
    return NULL;
  }
  Buffer out = {0};
  PyObject *changes = PyList_New(0);
  for (Py_ssize_t i = 0; changes != NULL && i < PyList_Size(given[1]); i++) {
    out.size = 0;
    if (!put_keyed_row(&out, given[0], PyList_GetItem(given[1], i)) || !append_bytes(changes, out.data, out.size)) Py_CLEAR(changes);
  }
  buffer_free(&out);
  PyErr_Clear(); /* the Python fallback reports the error */
  return changes != NULL ? changes : Py_NewRef(Py_None);
}

/* split_changes(data): return the complete length-prefixed changes at the start of `data`, and the offset of the rest. */
static PyObject *split_changes(PyObject *module, PyObject *data) {
  (void)module;
  char *bytes;
  Py_ssize_t size, start = 0;
  PyObject *changes = PyBytes_AsStringAndSize(data, &bytes, &size) < 0 ? NULL : PyList_New(0);
  while (changes != NULL) {
    Py_ssize_t at = start;
    uint64_t length = 0;
    int more = 1;
    for (int shift = 0; more && at < size && shift < 63; shift += 7) {
      length |= (uint64_t)(bytes[at] & 127) << shift;
      more = bytes[at++] & 128;
    }
    if (more || length > (uint64_t)(size - at)) return Py_BuildValue("Nn", changes, start);
    if (!append_bytes(changes, bytes + at, (size_t)length)) Py_CLEAR(changes);
    start = at + (Py_ssize_t)length;
  }
  return NULL;
}

static PyMethodDef functions[] = {
    {"encode_changes", (PyCFunction)(void (*)(void))encode_changes, METH_FASTCALL, "Encode rows as changes."},
    {"split_changes", split_changes, METH_O, "Split length-prefixed changes."},
    {"encode_row", (PyCFunction)(void (*)(void))encode_row, METH_FASTCALL, "Encode the values of a row."},
    {NULL, NULL, 0, NULL},
};

int add_blocks(PyObject *module) { return PyModule_AddFunctions(module, functions); }
