/* The INSERT fast path: parses `VALUES (…), (…), …` into stored rows. A field that is not a plain literal is a leftover, whose text
   goes to Python. */
#include "scalars.h"
#include "stores.h"

enum { NO_BACKSLASH_ESCAPES = 1, ANSI_QUOTES = 2 };
enum { SHORT_NUMBER_BYTES = 15 };
enum { LONG_BYTES = 1 << 20 }; /* other threads may run while a longer text is measured */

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
  size_t size = (size_t)(reader->at - start);
  if (!ends(reader)) return NULL;
  if (store->kind == STORES_CHARACTERS && size <= SHORT_NUMBER_BYTES && *start != '0' && strspn(start, "0123456789") == size)
    return store_string(store, start, size, reader->made);
  /* Drivers write a float as 1.25e0. A double with so few digits converts back to the same decimal. */
  int is_decimal = store->kind == STORES_DECIMAL || store->kind == STORES_WIDE;
  if (is_decimal && size > 2 && size - 2 <= SHORT_NUMBER_BYTES && memcmp(start + size - 2, "e0", 2) == 0) size -= 2;
  return store_number(store, start, size, reader->made);
}

/* 0x4142 or x'4142', for a column of bytes. */
static PyObject *read_hex(Reader *reader, const Store *store, int quoted) {
  reader->text.size = 0;
  for (reader->at += 2; reader->end - reader->at > 2 && hex_digit(reader->at[0]) >= 0 && hex_digit(reader->at[1]) >= 0; reader->at += 2)
    buffer_put(&reader->text, &(char){(char)(hex_digit(reader->at[0]) * 16 + hex_digit(reader->at[1]))}, 1);
  if (reader->text.failed) return PyErr_NoMemory();
  Py_ssize_t size = (Py_ssize_t)reader->text.size;
  if ((quoted && *reader->at++ != '\'') || !ends(reader) || size == 0 || !within(size, store->low, store->high)) return NULL;
  return PyBytes_FromStringAndSize((char *)reader->text.data, size);
}

static PyObject *read_value(Reader *reader, const Store *store) {
  pass_space(reader);
  if (reader->at == reader->end) return NULL;
  char first = *reader->at;
  if (first == '\'' || (first == '"' && !(reader->flags & ANSI_QUOTES))) return read_string(reader, store);
  if (store->kind == STORES_BYTES && reader->end - reader->at > 2) {
    if (first == '0' ? reader->at[1] == 'x' : (first | 32) == 'x' && reader->at[1] == '\'') return read_hex(reader, store, first != '0');
  }
  if ((first >= '0' && first <= '9') || first == '-') return read_number(reader, store);
  if ((first | 32) == 'n' && is_word(reader, "null")) return ends(reader) ? store_null(store) : NULL;
  if (is_word(reader, "true") || is_word(reader, "false"))
    return ends(reader) ? store_number(store, (first | 32) == 't' ? "1" : "0", 1, reader->made) : NULL;
  return NULL;
}

/* Move to the comma or parenthesis after a field. Return 0 if there is none, or at a comment, a quoted name or a semicolon. */
static int pass_field(Reader *reader) {
  const char *at = reader->at, *end = reader->end;
  for (size_t depth = 0; at < end; at++) {
    char c = *at, next = end - at > 1 ? at[1] : 0;
    if (c == '\'' || (c == '"' && !(reader->flags & ANSI_QUOTES))) {
      for (at++; at < end && *at != c; at++) at += *at == '\\' && !(reader->flags & NO_BACKSLASH_ESCAPES) && end - at > 1;
      if (at == end) return 0;
    } else if (depth == 0 && (c == ',' || c == ')')) {
      reader->at = at;
      return 1;
    } else if (c == '(') {
      depth++;
    } else if (c == ')') {
      depth--;
    } else if (c == '"' || c == '`' || c == '#' || c == ';' || (c == '-' && next == '-') || (c == '/' && next == '*')) {
      return 0;
    }
  }
  return 0;
}

/* Return a field's value as a new reference. For a leftover, return None and extend the list `*left`, which may be NULL. */
static PyObject *read_field(Reader *reader, const Store *store, int place, PyObject **left) {
  pass_space(reader);
  const char *start = reader->at;
  PyObject *value = read_value(reader, store);
  if (value != NULL || PyErr_Occurred()) return value;
  reader->at = start;
  if (!pass_field(reader) || reader->at == start || count_characters(start, (size_t)(reader->at - start), ALL_CHARACTERS) < 0) return NULL;
  PyObject *leftover = Py_BuildValue("is#", place, start, (Py_ssize_t)(reader->at - start));
  int added = leftover != NULL && (*left != NULL || (*left = PyList_New(0)) != NULL) && PyList_Append(*left, leftover) == 0;
  Py_XDECREF(leftover);
  return added ? Py_NewRef(Py_None) : NULL;
}

/* Append a new reference, which may be NULL after a failure. */
static int append(PyObject *list, PyObject *item) {
  int appended = item != NULL && PyList_Append(list, item) == 0;
  Py_XDECREF(item);
  return appended;
}

/* Append one row and its leftovers. Return 0 if it is malformed or an exception is set. */
static int read_row(Reader *reader, const Stores *stores, PyObject **fields, PyObject *rows, PyObject *leftovers) {
  int count = 0;
  PyObject *row = NULL, *left = NULL;
  while (count < stores->fields && pass(reader, count ? ',' : '(') && (fields[count] = read_field(reader, &stores->stores[count], count, &left)) != NULL)
    count++;
  if (count == stores->fields && pass(reader, ')')) row = reader->made ? stored_row(stores, fields, reader->constants) : Py_NewRef(Py_None);
  int is_read = row != NULL && append(rows, left != NULL && reader->made ? PySequence_List(row) : Py_NewRef(row)) &&
                append(leftovers, left != NULL ? PyList_AsTuple(left) : PyTuple_New(0));
  while (count) Py_DECREF(fields[--count]);
  Py_XDECREF(row);
  Py_XDECREF(left);
  return is_read;
}

/* read_values(stores, constants, text, position, flags, rows_max): return the rows, the leftovers of each and the next position
   (-1 after the last row), or None if a row is malformed. Without constants, each row is None. */
static PyObject *read_values(PyObject *module, PyObject *given) {
  (void)module;
  PyObject *object, *constants;
  const char *data;
  Py_ssize_t size, position, rows_max;
  int flags, more = 1;
  if (!PyArg_ParseTuple(given, "O!Os#nin", StoresType, &object, &constants, &data, &size, &position, &flags, &rows_max)) return NULL;
  const Stores *stores = stores_of(object);
  int made = constants != Py_None;
  if (made && (!PyTuple_Check(constants) || PyTuple_Size(constants) != stores->width))
    return PyErr_Format(PyExc_ValueError, "there must be a constant for each stored value");
  if (position < 0 || position > size) Py_RETURN_NONE;
  Reader reader = {data + position, data + size, flags, made, constants, {0}};
  PyObject **fields = calloc((size_t)stores->fields + 1, sizeof(PyObject *));
  PyObject *rows = fields == NULL ? PyErr_NoMemory() : PyList_New(0), *leftovers = rows == NULL ? NULL : PyList_New(0);
  int is_read = leftovers != NULL;
  for (; is_read && more && rows_max > 0; rows_max--) {
    is_read = read_row(&reader, stores, fields, rows, leftovers);
    more = pass(&reader, ',');
  }
  free(fields);
  buffer_free(&reader.text);
  if (is_read) return Py_BuildValue("NNn", rows, leftovers, more ? (Py_ssize_t)(reader.at - data) : (Py_ssize_t)-1);
  Py_XDECREF(rows);
  Py_XDECREF(leftovers);
  return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

/* Move past all rows, and return their number, or 0 if one is malformed. `width` becomes the number of the last one's fields. */
static Py_ssize_t pass_rows(Reader *reader, Py_ssize_t *width) {
  Py_ssize_t count = 0;
  do {
    for (*width = 0; pass(reader, *width ? ',' : '('); ++*width)
      if (!pass_field(reader)) return 0;
    if (*width == 0 || !pass(reader, ')')) return 0;
    count++;
  } while (pass(reader, ','));
  return count;
}

/* measure_values(text, position, flags): return the results of `pass_rows`, and the position after the rows. */
static PyObject *measure_values(PyObject *module, PyObject *given) {
  (void)module;
  const char *data;
  Py_ssize_t size, position, width = 0;
  int flags;
  if (!PyArg_ParseTuple(given, "s#ni", &data, &size, &position, &flags)) return NULL;
  if (position < 0 || position > size) return PyErr_Format(PyExc_ValueError, "the position is outside the text");
  Reader reader = {.at = data + position, .end = data + size, .flags = flags};
  PyThreadState *state = size > LONG_BYTES ? PyEval_SaveThread() : NULL;
  Py_ssize_t count = pass_rows(&reader, &width);
  if (state != NULL) PyEval_RestoreThread(state);
  return Py_BuildValue("nnn", count, width, (Py_ssize_t)(reader.at - data));
}

static PyMethodDef methods[] = {
    {"read_values", read_values, METH_VARARGS, "Parse the rows of VALUES into stored rows."},
    {"measure_values", measure_values, METH_VARARGS, "Count the rows of VALUES and find their end."},
    {NULL, NULL, 0, NULL},
};

int add_values(PyObject *module) {
  return PyModule_AddFunctions(module, methods);
}
