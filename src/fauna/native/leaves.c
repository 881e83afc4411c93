/* Changes of a block as leaves of its Merkle tree.  See fauna.chain.merkle. */
#include "digest.h"
#include "images.h"

/* Add a leaf to the roots of the complete subtrees, largest first, of a tree with `size` leaves. */
static int add_leaf(PyObject *peaks, uint64_t size, unsigned char *leaf) {
  for (; size & 1; size >>= 1) {
    Py_ssize_t last = PyList_Size(peaks) - 1;
    PyObject *peak = last < 0 ? NULL : PyList_GetItem(peaks, last);
    if (peak == NULL || !PyBytes_Check(peak)) {
      if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "the tree is not that large");
      return -1;
    }
    if (!sha256(1, PyBytes_AsString(peak), (size_t)PyBytes_Size(peak), leaf, DIGEST_BYTES, leaf)) return -1;
    if (PyList_SetSlice(peaks, last, last + 1, NULL) < 0) return -1;
  }
  PyObject *bytes = PyBytes_FromStringAndSize((char *)leaf, DIGEST_BYTES);
  int added = bytes == NULL ? -1 : PyList_Append(peaks, bytes);
  Py_XDECREF(bytes);
  return added;
}

/* add_leaves(changes, peaks, size): add the changes to `peaks`, and return them in payload format. */
static PyObject *add_leaves(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  if (number != 3 || !PyList_Check(given[0]) || !PyList_Check(given[1])) {
    PyErr_SetString(PyExc_TypeError, "add_leaves(changes, peaks, size)");
    return NULL;
  }
  uint64_t size = PyLong_AsUnsignedLongLong(given[2]);
  if (PyErr_Occurred()) return NULL;
  Buffer payload = {0};
  int failed = 0;
  for (Py_ssize_t i = 0; !failed && i < PyList_Size(given[0]); i++) {
    PyObject *change = PyList_GetItem(given[0], i);
    unsigned char leaf[DIGEST_BYTES];
    char *bytes;
    Py_ssize_t length;
    failed = change == NULL || PyBytes_AsStringAndSize(change, &bytes, &length) < 0;
    if (failed) break;
    put_varint(&payload, (uint64_t)length);
    buffer_put(&payload, bytes, (size_t)length);
    failed = !sha256(0, bytes, (size_t)length, NULL, 0, leaf) || add_leaf(given[1], size++, leaf) < 0;
  }
  if (!failed && payload.failed) {
    PyErr_NoMemory();
    failed = 1;
  }
  PyObject *found = failed ? NULL : PyBytes_FromStringAndSize((char *)payload.data, (Py_ssize_t)payload.size);
  buffer_free(&payload);
  return found;
}

static PyMethodDef methods[] = {
    {"add_leaves", (PyCFunction)(void (*)(void))add_leaves, METH_FASTCALL, "Add changes as leaves of a Merkle tree."},
    {NULL, NULL, 0, NULL},
};

int add_trees(PyObject *module) {
  return PyModule_AddFunctions(module, methods);
}
