#include "generation.h"

PyTypeObject *GenerationType;

/* Python's lock keeps those who write it apart. */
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
    {"unsettle", Generation_unsettle, METH_NOARGS, "A change begins; `rise` follows, whatever becomes of it."},
    {"rise", Generation_rise, METH_NOARGS, "Something has changed."},
    {"number", Generation_number, METH_NOARGS, "Another one after each change."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot slots[] = {{Py_tp_new, PyType_GenericNew}, {Py_tp_methods, methods}, {0, NULL}};
static PyType_Spec spec = {"fauna.native.library.Generation", sizeof(Generation), 0, Py_TPFLAGS_DEFAULT, slots};

int add_generations(PyObject *module) {
  GenerationType = (PyTypeObject *)PyType_FromSpec(&spec);
  return GenerationType == NULL ? -1 : PyModule_AddObjectRef(module, "Generation", (PyObject *)GenerationType);
}
