#include "binding.h"

int is_large(PyObject *value) {
  PyTypeObject *type = Py_TYPE(value); /* each check of a type is a call */
  if (type == &PyLong_Type) return 0;
  if (type == &PyUnicode_Type) return PyUnicode_GetLength(value) >= LARGE_BYTES;
  return (PyUnicode_Check(value) && PyUnicode_GetLength(value) >= LARGE_BYTES) ||
         (PyBytes_Check(value) && PyBytes_Size(value) >= LARGE_BYTES);
}

int bind_value(sqlite3_stmt *statement, int number, PyObject *value, int *pointers) {
  Py_ssize_t size;
  PyTypeObject *type = Py_TYPE(value);
  int is_text = type == &PyUnicode_Type;
  if (type == &PyLong_Type || (!is_text && PyLong_Check(value))) {
    int64_t integer = PyLong_AsLongLong(value);
    return !(integer == -1 && PyErr_Occurred()) && sqlite3_bind_int64(statement, number, integer) == SQLITE_OK;
  }
  if (!is_text && value == Py_None) return sqlite3_bind_null(statement, number) == SQLITE_OK;
  if (!is_text && PyFloat_Check(value)) return sqlite3_bind_double(statement, number, PyFloat_AsDouble(value)) == SQLITE_OK;
  if (is_text || PyUnicode_Check(value)) {
    const char *text = PyUnicode_AsUTF8AndSize(value, &size);
    *pointers = 1;
    return text != NULL && sqlite3_bind_text64(statement, number, text, (uint64_t)size, SQLITE_STATIC, SQLITE_UTF8) == SQLITE_OK;
  }
  char *bytes;
  if (!PyBytes_Check(value) || PyBytes_AsStringAndSize(value, &bytes, &size) < 0) return 0;
  *pointers = 1;
  return sqlite3_bind_blob64(statement, number, bytes, (uint64_t)size, SQLITE_STATIC) == SQLITE_OK;
}

PyObject *raise_failure(sqlite3 *database) {
  if (PyErr_Occurred()) return NULL;
  int code = sqlite3_extended_errcode(database);
  PyObject *all = Py_BuildValue("(s)", sqlite3_errmsg(database)), *apsw = all == NULL ? NULL : PyImport_ImportModule("apsw");
  PyObject *problem = apsw == NULL ? NULL : PyObject_CallMethod(apsw, "exception_for", "i", code);
  if (problem != NULL && PyObject_SetAttrString(problem, "args", all) == 0) PyErr_SetObject((PyObject *)Py_TYPE(problem), problem);
  Py_XDECREF(all);
  Py_XDECREF(problem);
  Py_XDECREF(apsw);
  return NULL;
}
