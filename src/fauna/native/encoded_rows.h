/* Reading of rows in the encoding of blocks, as `fauna.chain.encoding` describes it. */
#ifndef FAUNA_ENCODED_ROWS_H
#define FAUNA_ENCODED_ROWS_H

#include "module.h"

enum { COLUMNS_MAX = 2000 };                   /* SQLite's limit */
enum { NONE, INTEGER, REAL, TEXT, BYTES };     /* the tags of values */
typedef const unsigned char *Place;

/* A row's values. Each begins at its place, and ends at the next. */
typedef struct {
  Py_ssize_t count;
  Place places[COLUMNS_MAX + 1];
} Values;

/* Return the place after a varint, or NULL if it does not end in time. */
static inline Place read_varint(Place at, Place end, uint64_t *number) {
  *number = 0;
  for (int shift = 0; at != NULL && at < end && shift < 64; shift += 7) {
    *number |= (uint64_t)(*at & 127) << shift;
    if (*at++ < 128) return at;
  }
  return NULL;
}

static inline Place skip(Place at, Place end, uint64_t size) { return at != NULL && size <= (uint64_t)(end - at) ? at + size : NULL; }

static inline int64_t unzigzag(uint64_t number) { return (int64_t)(number >> 1 ^ (0 - (number & 1))); }

static inline double real_at(Place at) {
  uint64_t bits = 0;
  double number;
  for (int i = 0; i < 8; i++) bits = bits << 8 | at[i];
  memcpy(&number, &bits, sizeof number);
  return number;
}

static inline Place find_values(Place at, Place end, Values *values) {
  uint64_t count, number;
  if ((at = read_varint(at, end, &count)) == NULL || count > COLUMNS_MAX) return NULL;
  values->count = (Py_ssize_t)count;
  for (uint64_t i = 0; i < count; i++) {
    if (at == NULL || at == end || *at > BYTES) return NULL;
    values->places[i] = at;
    int tag = *at++;
    if (tag == REAL) at = skip(at, end, 8);
    else if (tag != NONE) at = read_varint(at, end, &number);
    if (tag >= TEXT) at = skip(at, end, number);
  }
  return values->places[count] = at;
}

static inline PyObject *decoded_row(const Values *values) {
  PyObject *row = PyTuple_New(values->count);
  for (Py_ssize_t i = 0; row != NULL && i < values->count; i++) {
    uint64_t number = 0;
    int tag = *values->places[i];
    Place at = values->places[i] + 1;
    if (tag != NONE && tag != REAL) at = read_varint(at, values->places[i + 1], &number);
    PyObject *value = tag == NONE      ? Py_NewRef(Py_None)
                      : tag == INTEGER ? PyLong_FromLongLong(unzigzag(number))
                      : tag == REAL    ? PyFloat_FromDouble(real_at(at))
                      : tag == TEXT    ? PyUnicode_DecodeUTF8((const char *)at, (Py_ssize_t)number, NULL)
                                       : PyBytes_FromStringAndSize((const char *)at, (Py_ssize_t)number);
    if (value == NULL || PyTuple_SetItem(row, i, value) < 0) Py_CLEAR(row);
  }
  return row;
}

#endif
