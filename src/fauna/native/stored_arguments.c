/* Conversion of plain COM_STMT_EXECUTE arguments into stored values. */
#include "stores.h"

enum { ARGUMENTS_MAX = 64 };

typedef struct {
  PyObject_HEAD
  PyObject *stores, *types, *codes;
} StoredArguments;

static int StoredArguments_init(PyObject *object, PyObject *arguments, PyObject *named) {
  StoredArguments *self = (StoredArguments *)object;
  PyObject *stores, *types, *codes;
  if (named != NULL || !PyArg_ParseTuple(arguments, "O!SS", StoresType, &stores, &types, &codes)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "StoredArguments takes no named arguments");
    return -1;
  }
  Py_ssize_t count = PyBytes_Size(codes);
  if (self->stores != NULL || count > ARGUMENTS_MAX || count != stores_of(stores)->fields || PyBytes_Size(types) != 2 * count) {
    PyErr_SetString(PyExc_ValueError, "each argument needs a store, two type bytes and a code letter");
    return -1;
  }
  self->stores = Py_NewRef(stores);
  self->types = Py_NewRef(types);
  self->codes = Py_NewRef(codes);
  return 0;
}

static void StoredArguments_dealloc(PyObject *object) {
  StoredArguments *self = (StoredArguments *)object;
  PyTypeObject *type = Py_TYPE(object);
  Py_XDECREF(self->stores);
  Py_XDECREF(self->types);
  Py_XDECREF(self->codes);
  PyObject_Free(object);
  Py_DECREF(type);
}

/* read(packet): return a tuple in the order of `Stores`, or None if an argument is not plain or has another type. */
static PyObject *StoredArguments_read(PyObject *object, PyObject *packet) {
  StoredArguments *self = (StoredArguments *)object;
  char *bytes;
  Py_ssize_t size;
  if (self->stores == NULL || PyBytes_AsStringAndSize(packet, &bytes, &size) < 0) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_RuntimeError, "StoredArguments is not initialized");
    return NULL;
  }
  const Stores *stores = stores_of(self->stores);
  PyObject *fields[ARGUMENTS_MAX], *row = NULL;
  Arguments arguments;
  Argument argument;
  int read = 0, plain = begin_arguments(&arguments, bytes, (size_t)size, PyBytes_AsString(self->codes), PyBytes_AsString(self->types),
                                        (size_t)stores->fields);
  while (plain && read < stores->fields) {
    plain = next_argument(&arguments, &argument) && (fields[read] = store_argument(&stores->stores[read], &argument)) != NULL;
    read += plain;
  }
  if (plain) row = stored_row(stores, fields, NULL);
  while (read) Py_DECREF(fields[--read]);
  if (plain || PyErr_Occurred()) return row;
  Py_RETURN_NONE;
}

static PyMethodDef StoredArguments_methods[] = {
    {"read", StoredArguments_read, METH_O, "Return a packet's arguments, or None if Python must read them."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot StoredArguments_slots[] = {
    {Py_tp_init, StoredArguments_init}, {Py_tp_dealloc, StoredArguments_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, StoredArguments_methods}, {0, NULL},
};
static PyType_Spec StoredArguments_spec = {
    "fauna.native.library.StoredArguments", sizeof(StoredArguments), 0, Py_TPFLAGS_DEFAULT, StoredArguments_slots,
};

int add_stored_arguments(PyObject *module) { return add_type(module, "StoredArguments", &StoredArguments_spec); }
