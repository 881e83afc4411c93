/* The LOAD DATA fast path: parses plain lines of a file into stored values. See fauna.sql.infile.records. */
#include "stores.h"

typedef struct {
  const char *data;
  Py_ssize_t size;
} Separator;

typedef struct {
  const char *at, *end;
  Separator field_end, line_end, quote, escape;
  Buffer text; /* of a field that has escapes */
} Lines;

typedef enum { NO_END, FIELD_END, LINE_END } End;

static int stands_at(const Separator *separator, const char *at, const char *end) {
  return separator->size && end - at >= separator->size && memcmp(at, separator->data, (size_t)separator->size) == 0;
}

/* Return the separator at `at`, and move `at` past it. */
static End end_at(const Lines *lines, const char **at) {
  if (stands_at(&lines->line_end, *at, lines->end)) {
    *at += lines->line_end.size;
    return LINE_END;
  }
  if (stands_at(&lines->field_end, *at, lines->end)) {
    *at += lines->field_end.size;
    return FIELD_END;
  }
  return NO_END;
}

/* Append the character after an escape. Return 0 if Python must handle it. */
static int put_escaped(Buffer *text, char next) {
  char as = next == '0' ? 0 : next == 'n' ? '\n' : next == 't' ? '\t' : next == 'r' ? '\r' : next == 'b' ? '\b' : next == 'Z' ? 26 : next;
  buffer_put(text, &as, 1);
  return next != 'N' && !(next & 0x80);
}

/* Read one field. Return NO_END if it is incomplete or not plain. `null` is set for \N. */
static End read_field(Lines *lines, const char **start, size_t *size, int *null) {
  const char *at = lines->at, *end = lines->end;
  char escape = lines->escape.size ? *lines->escape.data : 0, quote = lines->quote.size ? *lines->quote.data : 0;
  int quoted = quote && at < end && *at == quote, escaped = 0;
  at += quoted;
  const char *copied = at, *begin = at;
  End found = NO_END;
  lines->text.size = 0;
  *null = 0;
  for (;;) {
    if (at == end) return NO_END;
    if (escape && *at == escape) {
      if (end - at < 2) return NO_END;
      if (at == begin && at[1] == 'N' && !quoted) {
        at += 2;
        *null = 1;
        lines->at = at;
        return (found = end_at(lines, &lines->at));
      }
      buffer_put(&lines->text, copied, (size_t)(at - copied));
      if (!put_escaped(&lines->text, at[1])) return NO_END;
      copied = at += 2;
      escaped = 1;
    } else if (quoted && *at == quote) {
      if (end - at < 2) return NO_END;
      if (at[1] == quote) {
        buffer_put(&lines->text, copied, (size_t)(at + 1 - copied));
        copied = at += 2;
        escaped = 1;
        continue;
      }
      lines->at = at + 1;
      if ((found = end_at(lines, &lines->at)) == NO_END) return NO_END;
      break;
    } else if (!quoted && (*at == *lines->field_end.data || *at == *lines->line_end.data)) {
      lines->at = at;
      if ((found = end_at(lines, &lines->at)) != NO_END) break;
      at++;
    } else {
      at++;
    }
  }
  if (escaped) buffer_put(&lines->text, copied, (size_t)(at - copied));
  *start = escaped ? (char *)lines->text.data : begin;
  *size = escaped ? lines->text.size : (size_t)(at - begin);
  if (quote && *size == 4 && memcmp(*start, "NULL", 4) == 0) return NO_END;
  return lines->text.failed ? NO_END : found;
}

/* Return the values of one line as a new reference, or NULL if it is incomplete or not plain. */
static PyObject *read_line(Lines *lines, const Stores *stores, PyObject **fields, PyObject *constants) {
  int count = 0;
  End found = FIELD_END;
  PyObject *row = NULL;
  while (count < stores->fields && found == FIELD_END) {
    const char *text;
    size_t size;
    int null;
    found = read_field(lines, &text, &size, &null);
    if (found == NO_END) break;
    const Store *store = &stores->stores[count];
    fields[count] = null ? store_null(store) : store_string(store, text, size, 1);
    if (fields[count] == NULL) break;
    count++;
  }
  if (count == stores->fields && found == LINE_END) row = stored_row(stores, fields, constants);
  while (count) Py_DECREF(fields[--count]);
  return row;
}

/* read_lines(stores, constants, text, position, (field_end, line_end, quote, escape), rows_max): return the rows and the
   position of the first unread line, which is incomplete, not plain, or beyond the limit. */
static PyObject *read_lines(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  if (number != 6 || !PyObject_TypeCheck(given[0], StoresType) || !PyTuple_Check(given[1]) || !PyTuple_Check(given[4])) {
    PyErr_SetString(PyExc_TypeError, "read_lines(stores, constants, text, position, separators, rows_max)");
    return NULL;
  }
  const Stores *stores = stores_of(given[0]);
  Lines lines = {0};
  char *data;
  Py_ssize_t size;
  if (!PyArg_ParseTuple(given[4], "y#y#y#y#", &lines.field_end.data, &lines.field_end.size, &lines.line_end.data,
                        &lines.line_end.size, &lines.quote.data, &lines.quote.size, &lines.escape.data, &lines.escape.size))
    return NULL;
  if (PyBytes_Check(given[2]) ? PyBytes_AsStringAndSize(given[2], &data, &size) < 0
                              : (data = (char *)PyUnicode_AsUTF8AndSize(given[2], &size)) == NULL)
    return NULL;
  Py_ssize_t position = PyLong_AsSsize_t(given[3]), rows_max = PyLong_AsSsize_t(given[5]), done = 0;
  if (PyErr_Occurred()) return NULL;
  if (position < 0 || position > size || !lines.field_end.size || !lines.line_end.size ||
      PyTuple_Size(given[1]) != stores->width) {
    PyErr_SetString(PyExc_ValueError, "the position is out of range, or a separator or a constant is missing");
    return NULL;
  }
  lines.end = data + size;
  PyObject **fields = calloc((size_t)stores->fields + 1, sizeof(PyObject *)), *rows = PyList_New(0);
  while (fields != NULL && rows != NULL && done < rows_max && position < size) {
    lines.at = data + position;
    PyObject *row = read_line(&lines, stores, fields, given[1]);
    if (row == NULL) break;
    if (PyList_Append(rows, row) < 0) Py_CLEAR(rows);
    Py_DECREF(row);
    position = lines.at - data;
    done++;
  }
  buffer_free(&lines.text);
  if (fields == NULL) PyErr_NoMemory();
  free(fields);
  if (PyErr_Occurred() || rows == NULL) {
    Py_XDECREF(rows);
    return NULL;
  }
  return Py_BuildValue("Nn", rows, position);
}

static PyMethodDef methods[] = {
    {"read_lines", (PyCFunction)(void (*)(void))read_lines, METH_FASTCALL, "Parse lines of a file into stored values."},
    {NULL, NULL, 0, NULL},
};

int add_lines(PyObject *module) {
  return PyModule_AddFunctions(module, methods);
}
