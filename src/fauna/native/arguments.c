/* A statement's arguments as Python values: from a COM_STMT_EXECUTE, and on their way to SQLite's parameters. */
#include "packet_arguments.h"
#include "rows.h"

static PyObject *value_of(const Argument *argument) {
  switch (argument->kind) {
    case IS_NULL: return Py_NewRef(Py_None);
    case IS_INTEGER: return PyLong_FromLongLong(argument->integer);
    case IS_REAL: return PyFloat_FromDouble(argument->real);
    default: return PyUnicode_DecodeUTF8(argument->text, (Py_ssize_t)argument->size, NULL);
  }
}

/* packet_params(codes, types, given, declared, packet): return a list of (type, value), or None if Python must read the packet.
   The tuples `given` and `declared` have each parameter's type with a value, and with NULL. */
static PyObject *packet_params(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  char *codes, *types, *packet;
  Py_ssize_t count, types_size, size;
  if (number != 5) return PyErr_Format(PyExc_TypeError, "packet_params takes five arguments");
  if (PyBytes_AsStringAndSize(given[0], &codes, &count) < 0 || PyBytes_AsStringAndSize(given[1], &types, &types_size) < 0 ||
      PyBytes_AsStringAndSize(given[4], &packet, &size) < 0)
    return NULL;
  if (types_size != 2 * count || PyTuple_Size(given[2]) != count || PyTuple_Size(given[3]) != count)
    return PyErr_Occurred() ? NULL : PyErr_Format(PyExc_ValueError, "a code and three types for each parameter");
  Arguments arguments;
  Argument argument = {0};
  if (!begin_arguments(&arguments, packet, (size_t)size, codes, types, (size_t)count)) Py_RETURN_NONE;
  PyObject *params = PyList_New(count);
  for (Py_ssize_t i = 0; params != NULL && i < count; i++) {
    PyObject *value = next_argument(&arguments, &argument) ? value_of(&argument) : NULL;
    PyObject *param = value == NULL ? NULL : PyTuple_Pack(2, PyTuple_GetItem(given[value == Py_None ? 3 : 2], i), value);
    Py_XDECREF(value);
    if (param == NULL) {
      PyErr_Clear(); /* invalid UTF-8 stays bytes */
      Py_DECREF(params);
      Py_RETURN_NONE;
    }
    PyList_SetItem(params, i, param);
  }
  return params;
}

/* One source of `build_values`; `index` is negative if its value is always made. */
typedef struct {
  int64_t index, low, high, characters;
} Source;

static int is_unchanged(PyObject *value, const Source *source) {
  if (source->characters == INT64_MAX) return 1; /* it has no conversion */
  if (PyLong_CheckExact(value)) {
    int overflows;
    long long number = PyLong_AsLongLongAndOverflow(value, &overflows);
    return !overflows && source->low <= number && number <= source->high;
  }
  if (!PyUnicode_CheckExact(value)) return 0;
  Py_ssize_t length = PyUnicode_GetLength(value), size = -1;
  if (length <= source->characters && length <= 65536 && PyUnicode_AsUTF8AndSize(value, &size) == NULL) PyErr_Clear();
  return size == length; /* ASCII */
}

/* build_values(sources, makers, args, supply): return a list with args[index] for each packed `Source` that leaves it unchanged,
   and maker(args, supply) for the others. */
static PyObject *build_values(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  char *packed;
  Py_ssize_t size;
  if (number != 4) return PyErr_Format(PyExc_TypeError, "build_values takes four arguments");
  Py_ssize_t count = PyTuple_Size(given[1]);
  if (count < 0 || PyBytes_AsStringAndSize(given[0], &packed, &size) < 0) return NULL;
  if ((size_t)size != (size_t)count * sizeof(Source)) return PyErr_Format(PyExc_ValueError, "a source for each maker");
  PyObject *values = PyList_New(count);
  for (Py_ssize_t i = 0; values != NULL && i < count; i++) {
    Source source;
    memcpy(&source, packed + (size_t)i * sizeof source, sizeof source);
    PyObject *value = source.index < 0 ? NULL : PySequence_GetItem(given[2], (Py_ssize_t)source.index);
    if (source.index < 0 || (value != NULL && !is_unchanged(value, &source))) {
      Py_XDECREF(value);
      value = PyObject_Vectorcall(PyTuple_GetItem(given[1], i), given + 2, 2, NULL);
    }
    if (value == NULL || PyList_SetItem(values, i, value) < 0) Py_CLEAR(values);
  }
  return values;
}

static PyMethodDef functions[] = {
    {"packet_params", (PyCFunction)(void (*)(void))packet_params, METH_FASTCALL, "Return a packet's parameters, or None."},
    {"build_values", (PyCFunction)(void (*)(void))build_values, METH_FASTCALL, "Return the values of an engine statement."},
    {NULL, NULL, 0, NULL},
};

int add_arguments(PyObject *module) { return PyModule_AddFunctions(module, functions); }
