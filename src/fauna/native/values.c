/* The INSERT fast path: parses `VALUES (…), (…), …` into stored rows. */
#include "stores.h"

enum { NO_BACKSLASH_ESCAPES = 1, ANSI_QUOTES = 2 };

typedef struct {
  const char *at, *end;
  int flags, made;
  PyObject *constants;
  Buffer text; /* of a string that has escapes */
} Reader;

static void pass_space(Reader *reader) {
  while (reader->at < reader->end && (*reader->at == ' ' || (*reader->at >= '\t' && *reader->at <= '\r'))) reader->at++;
}

static int pass(Reader *reader, char wanted) {
  pass_space(reader);
  if (reader->at == reader->end || *reader->at != wanted) return 0;
  reader->at++;
  return 1;
}

/* Return whether the literal that ends here is a whole value. */
static int ends(Reader *reader) {
  pass_space(reader);
  return reader->at < reader->end && (*reader->at == ',' || *reader->at == ')');
}

static int is_word(Reader *reader, const char *word) {
  size_t size = strlen(word);
  if ((size_t)(reader->end - reader->at) <= size) return 0;
  for (size_t i = 0; i < size; i++)
    if ((reader->at[i] | 32) != word[i]) return 0;
  char next = reader->at[size];
  if (next != ',' && next != ')' && next != ' ' && (next < '\t' || next > '\r')) return 0;
  reader->at += size;
  return 1;
}

static PyObject *read_string(Reader *reader, const Store *store) {
  char quote = *reader->at++;
  const char *start = reader->at, *end = reader->end, *at = start, *copied = start;
  int escapes = !(reader->flags & NO_BACKSLASH_ESCAPES);
  reader->text.size = 0;
  for (;;) {
    while (at < end && *at != quote && (*at != '\\' || !escapes)) at++;
    if (end - at < 2) return NULL; /* a row does not end with a string */
    if (*at == quote && at[1] != quote) break;
    buffer_put(&reader->text, copied, (size_t)(at - copied));
    char next = at[1], as = next;
    if (*at == '\\') {
      if (next & 0x80 || next == '%' || next == '_') return NULL;
      as = next == '0' ? 0 : next == 'n' ? '\n' : next == 't' ? '\t' : next == 'r' ? '\r' : next == 'b' ? '\b' : next == 'Z' ? 26 : next;
    }
    buffer_put(&reader->text, &as, 1);
    copied = at += 2;
  }
  reader->at = at + 1;
  if (!ends(reader)) return NULL; /* 'a' 'b' is one string */
  if (copied == start) return store_string(store, start, (size_t)(at - start), reader->made);
  buffer_put(&reader->text, copied, (size_t)(at - copied));
  if (reader->text.failed) {
    PyErr_NoMemory();
    return NULL;
  }
  return store_string(store, (char *)reader->text.data, reader->text.size, reader->made);
}

static PyObject *read_number(Reader *reader, const Store *store) {
  const char *start = reader->at;
  while (reader->at < reader->end) {
    char c = *reader->at;
    if ((c < '0' || c > '9') && c != '.' && c != 'e' && c != 'E' && c != '-') break;
    reader->at++;
  }
  const char *end = reader->at;
  return ends(reader) ? store_number(store, start, (size_t)(end - start), reader->made) : NULL;
}

static PyObject *read_value(Reader *reader, const Store *store) {
  pass_space(reader);
  if (reader->at == reader->end) return NULL;
  char first = *reader->at;
  if (first == '\'' || (first == '"' && !(reader->flags & ANSI_QUOTES))) return read_string(reader, store);
  if ((first >= '0' && first <= '9') || first == '-') return read_number(reader, store);
  if ((first | 32) == 'n' && is_word(reader, "null")) return ends(reader) ? store_null(store) : NULL;
  return NULL;
}

/* Return one row as a new reference, or NULL if it is not plain or an exception is set. */
static PyObject *read_row(Reader *reader, const Stores *stores, PyObject **fields) {
  int count = 0;
  PyObject *row = NULL;
  if (!pass(reader, '(')) return NULL;
  while (count < stores->fields) {
    if (count && !pass(reader, ',')) break;
    if ((fields[count] = read_value(reader, &stores->stores[count])) == NULL) break;
    count++;
  }
  if (count == stores->fields && pass(reader, ')')) row = reader->made ? stored_row(stores, fields, reader->constants) : Py_NewRef(Py_None);
  while (count) Py_DECREF(fields[--count]);
  return row;
}

/* Read up to rows_max rows. Return 1 if the text has ended. */
static int read_rows(Reader *reader, const Stores *stores, PyObject **fields, PyObject *rows, long long rows_max, long long *count) {
  while (*count < rows_max) {
    PyObject *row = read_row(reader, stores, fields);
    if (row == NULL) return -1;
    int failed = rows != NULL && PyList_Append(rows, row) < 0;
    Py_DECREF(row);
    if (failed) return -1;
    ++*count;
    pass_space(reader);
    if (reader->at == reader->end) return 1;
    if (*reader->at++ != ',') return -1;
  }
  return 0;
}

/* read_values(stores, constants, text, position, flags, rows_max): return the rows, their count and the next position (-1 at
   the end), or None if a row is not plain. Without constants the rows are only counted. */
static PyObject *read_values(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  if (number != 6 || !PyObject_TypeCheck(given[0], StoresType)) {
    PyErr_SetString(PyExc_TypeError, "read_values(stores, constants, text, position, flags, rows_max)");
    return NULL;
  }
  const Stores *stores = stores_of(given[0]);
  PyObject *constants = given[1], *text = given[2];
  int made = constants != Py_None;
  if (made && (!PyTuple_Check(constants) || PyTuple_Size(constants) != stores->width)) {
    PyErr_SetString(PyExc_ValueError, "a constant for each stored value");
    return NULL;
  }
  char *data = NULL;
  Py_ssize_t size = 0;
  if (PyBytes_Check(text) ? PyBytes_AsStringAndSize(text, &data, &size) < 0
                              : (data = (char *)PyUnicode_AsUTF8AndSize(text, &size)) == NULL)
    return NULL;
  Py_ssize_t position = PyLong_AsSsize_t(given[3]);
  int flags = (int)PyLong_AsLong(given[4]);
  long long rows_max = PyLong_AsLongLong(given[5]), count = 0;
  if (PyErr_Occurred()) return NULL;
  if (position < 0 || position > size) Py_RETURN_NONE;
  Reader reader = {data + position, data + size, flags, made, constants, {0}};
  PyObject **fields = calloc((size_t)stores->fields + 1, sizeof(PyObject *));
  PyObject *rows = made ? PyList_New(0) : Py_NewRef(Py_None);
  if (fields == NULL || rows == NULL) {
    free(fields);
    Py_XDECREF(rows);
    return PyErr_NoMemory();
  }
  int ended = read_rows(&reader, stores, fields, made ? rows : NULL, rows_max, &count);
  free(fields);
  buffer_free(&reader.text);
  if (ended >= 0) return Py_BuildValue("NLn", rows, count, ended ? (Py_ssize_t)-1 : (Py_ssize_t)(reader.at - data));
  Py_DECREF(rows);
  if (PyErr_Occurred()) return NULL;
  Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"read_values", (PyCFunction)(void (*)(void))read_values, METH_FASTCALL, "Parse the rows of VALUES into stored rows."},
    {NULL, NULL, 0, NULL},
};

int add_values(PyObject *module) {
  return PyModule_AddFunctions(module, methods);
}
