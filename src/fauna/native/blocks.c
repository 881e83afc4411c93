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

static PyMethodDef functions[] = {
    {"encode_row", (PyCFunction)(void (*)(void))encode_row, METH_FASTCALL, "Encode the values of a row."},
    {NULL, NULL, 0, NULL},
};

int add_blocks(PyObject *module) { return PyModule_AddFunctions(module, functions); }
