#include "callback.h"

sqlite3 *database_of(PyObject *connection) {
  PyObject *pointer = sqlite_api == NULL ? NULL : PyObject_CallMethod(connection, "sqlite3_pointer", NULL);
  if (pointer == NULL) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_RuntimeError, "the library is not loaded");
    return NULL;
  }
  sqlite3 *database = PyLong_AsVoidPtr(pointer);
  Py_DECREF(pointer);
  if (database == NULL && !PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "the connection is closed");
  return database;
}

static PyObject *from_sqlite(sqlite3_value *value) {
  const char *bytes;
  switch (sqlite3_value_type(value)) {
    case SQLITE_INTEGER: return PyLong_FromLongLong(sqlite3_value_int64(value));
    case SQLITE_FLOAT: return PyFloat_FromDouble(sqlite3_value_double(value));
    case SQLITE_TEXT:
      bytes = (const char *)sqlite3_value_text(value);
      return bytes == NULL ? PyErr_NoMemory() : PyUnicode_DecodeUTF8(bytes, sqlite3_value_bytes(value), NULL);
    case SQLITE_BLOB:
      bytes = sqlite3_value_blob(value);
      return PyBytes_FromStringAndSize(bytes, sqlite3_value_bytes(value));
    default: return Py_NewRef(Py_None);
  }
}

/* Set a Python value as the function's result. Return 0 with an exception set on failure. */
static int to_sqlite(sqlite3_context *context, PyObject *value) {
  Py_ssize_t size;
  char *bytes;
  if (value == Py_None) {
    sqlite3_result_null(context);
  } else if (PyLong_Check(value)) {
    int64_t integer = PyLong_AsLongLong(value);
    if (integer == -1 && PyErr_Occurred()) return 0;
    sqlite3_result_int64(context, integer);
  } else if (PyFloat_Check(value)) {
    sqlite3_result_double(context, PyFloat_AsDouble(value));
  } else if (PyUnicode_Check(value)) {
    const char *text = PyUnicode_AsUTF8AndSize(value, &size);
    if (text == NULL) return 0;
    sqlite3_result_text64(context, text, (uint64_t)size, SQLITE_TRANSIENT, SQLITE_UTF8);
  } else {
    if (PyBytes_AsStringAndSize(value, &bytes, &size) < 0) return 0;
    sqlite3_result_blob64(context, bytes, (uint64_t)size, SQLITE_TRANSIENT);
  }
  return 1;
}

void answer_in_python(sqlite3_context *context, PyObject *function, int count, sqlite3_value **arguments) {
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *given = PyErr_Occurred() ? NULL : PyTuple_New(count), *answer = NULL;
  for (int i = 0; given != NULL && i < count; i++) {
    PyObject *value = from_sqlite(arguments[i]);
    if (value == NULL || PyTuple_SetItem(given, i, value) < 0) Py_CLEAR(given);
  }
  if (given != NULL) answer = PyObject_CallObject(function, given);
  if (answer == NULL || !to_sqlite(context, answer)) sqlite3_result_error(context, "a function raised an exception", -1);
  Py_XDECREF(answer);
  Py_XDECREF(given);
  PyGILState_Release(state);
}
