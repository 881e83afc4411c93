/* Changes of a block as leaves of its Merkle tree.  See fauna.chain.merkle. */
#include "digest.h"
#include "images.h"

enum { PEAKS_MAX = 65, LONG_BYTES = 1 << 16 }; /* other threads run while a longer payload is hashed */

/* The roots of the complete subtrees, largest first, of a tree with `size` leaves. */
typedef struct {
  unsigned char peaks[PEAKS_MAX][DIGEST_BYTES];
  Py_ssize_t count;
  uint64_t size;
} Tree;

static int read_tree(Tree *tree, PyObject *peaks, PyObject *size) {
  tree->size = PyLong_AsUnsignedLongLong(size);
  if (PyErr_Occurred()) return 0;
  tree->count = PyList_Size(peaks);
  int fits = tree->count == __builtin_popcountll(tree->size);
  for (Py_ssize_t i = 0; fits && i < tree->count; i++) {
    PyObject *peak = PyList_GetItem(peaks, i);
    fits = PyBytes_Check(peak) && PyBytes_Size(peak) == DIGEST_BYTES;
    if (fits) memcpy(tree->peaks[i], PyBytes_AsString(peak), DIGEST_BYTES);
  }
  if (!fits) PyErr_SetString(PyExc_ValueError, "the tree is not that large");
  return fits;
}

static int write_peaks(const Tree *tree, PyObject *peaks) {
  if (PyList_SetSlice(peaks, 0, PyList_Size(peaks), NULL) < 0) return 0;
  for (Py_ssize_t i = 0; i < tree->count; i++) {
    PyObject *peak = PyBytes_FromStringAndSize((const char *)tree->peaks[i], DIGEST_BYTES);
    int added = peak != NULL && PyList_Append(peaks, peak) == 0;
    Py_XDECREF(peak);
    if (!added) return 0;
  }
  return 1;
}

/* Add each change of a payload as a leaf. */
static int grow(Tree *tree, const unsigned char *at, size_t bytes) {
  for (size_t done = 0; done < bytes;) {
    size_t length = 0;
    for (int shift = 0;; shift += 7) {
      length |= (size_t)(at[done] & 0x7F) << shift;
      if (at[done++] < 0x80) break;
    }
    unsigned char leaf[DIGEST_BYTES];
    if (!sha256(0, at + done, length, NULL, 0, leaf)) return 0;
    done += length;
    for (uint64_t size = tree->size++; size & 1; size >>= 1)
      if (!sha256(1, tree->peaks[--tree->count], DIGEST_BYTES, leaf, DIGEST_BYTES, leaf)) return 0;
    memcpy(tree->peaks[tree->count++], leaf, DIGEST_BYTES);
  }
  return 1;
}

/* add_leaves(changes, peaks, size): add the changes to `peaks`, and return them in payload format. */
static PyObject *add_leaves(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  if (number != 3 || !PyList_Check(given[0]) || !PyList_Check(given[1])) {
    PyErr_SetString(PyExc_TypeError, "add_leaves(changes, peaks, size)");
    return NULL;
  }
  Tree tree;
  Buffer payload = {0};
  int is_done = read_tree(&tree, given[1], given[2]);
  for (Py_ssize_t i = 0; is_done && i < PyList_Size(given[0]); i++) {
    char *bytes;
    Py_ssize_t length;
    is_done = PyBytes_AsStringAndSize(PyList_GetItem(given[0], i), &bytes, &length) == 0;
    if (!is_done) break;
    put_varint(&payload, (uint64_t)length);
    buffer_put(&payload, bytes, (size_t)length);
  }
  if (is_done && payload.failed) is_done = PyErr_NoMemory() != NULL;
  if (is_done) {
    PyThreadState *state = payload.size > LONG_BYTES && hashes_without_python() ? PyEval_SaveThread() : NULL;
    is_done = grow(&tree, payload.data, payload.size);
    if (state != NULL) PyEval_RestoreThread(state);
  }
  is_done = is_done && write_peaks(&tree, given[1]);
  PyObject *found = is_done ? PyBytes_FromStringAndSize((char *)payload.data, (Py_ssize_t)payload.size) : NULL;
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
