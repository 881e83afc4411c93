#include "generation.h"

PyTypeObject *GenerationType;

/* The GIL serializes writers. */
static PyObject *Generation_unsettle(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ((Generation *)object)->number |= 1;
  Py_RETURN_NONE;
}

static PyObject *Generation_rise(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Generation *self = (Generation *)object;
  self->number = (self->number | 1) + 1;
  Py_RETURN_NONE;
}

static PyObject *Generation_number(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromUnsignedLongLong(((Generation *)object)->number);
}

static PyMethodDef methods[] = {
    {"unsettle", Generation_unsettle, METH_NOARGS, "Mark the start of a change. Call `rise` afterwards, whatever the outcome."},
    {"rise", Generation_rise, METH_NOARGS, "Record a change."},
    {"number", Generation_number, METH_NOARGS, "Return the counter, which differs after each change."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot slots[] = {{Py_tp_new, PyType_GenericNew}, {Py_tp_methods, methods}, {0, NULL}};
static PyType_Spec spec = {"fauna.native.library.Generation", sizeof(Generation), 0, Py_TPFLAGS_DEFAULT, slots};

int add_generations(PyObject *module) {
  GenerationType = (PyTypeObject *)PyType_FromSpec(&spec);
  return GenerationType == NULL ? -1 : PyModule_AddObjectRef(module, "Generation", (PyObject *)GenerationType);
}
