/* Conversion of plain literals, from a statement or a file, into stored values. A value is plain if it fits its column and
   causes no warning. Python converts all others; see fauna.sql.convert.plain. */
#ifndef FAUNA_STORES_H
#define FAUNA_STORES_H

#include "module.h"

/* As fauna.sql.convert.plain numbers them. */
typedef enum {
  STORES_INTEGER = 1, /* from low to high */
  STORES_DECIMAL,     /* the number times ten to the scale, from low to high */
  STORES_DOUBLE,
  STORES_FLOAT,
  STORES_CHARACTERS, /* at most `high` characters */
  STORES_CHAR,       /* the same, without trailing spaces */
  STORES_TEXT,       /* at most `high` bytes */
  STORES_BYTES,      /* from low to high */
  STORES_DATE,
  STORES_DATETIME,  /* with `scale` digits of a second */
  STORES_TIMESTAMP, /* the same, in UTC; or the result of the callable `members`, where None means not plain */
  STORES_MEMBER,    /* ENUM or SET: the value's entry in `members` */
  STORES_WIDE,      /* a wide DECIMAL of `high` digits, unsigned if `low` is 0 */
  STORES_TIME,      /* a time of day with at most `scale` digits of a second */
  STORES_NULL_ONLY  /* no other value is plain */
} StoreKind;

/* The characters that a text may contain. */
enum { ASCII_ALONE = 0, THREE_BYTES = 1, ALL_CHARACTERS = 2 };

/* Count the characters of UTF-8. Return -1 if one is invalid or beyond `reach`. */
int64_t count_characters(const char *text, size_t size, int reach);

typedef struct {
  StoreKind kind;
  int scale, nullable, reach;
  int64_t low, high;
  PyObject *members;
} Store;

typedef struct {
  Store *stores; /* one per field, in order */
  int fields, width;
  int *places; /* per stored value: its field, or -1 for a constant */
} Stores;

/* Return the stored value as a new reference, or NULL without an exception if it is not plain. With `made` 0, only check it
   and return None. */
PyObject *store_number(const Store *store, const char *text, size_t size, int made);
PyObject *store_string(const Store *store, const char *text, size_t size, int made);
PyObject *store_null(const Store *store);

/* A tuple of stored values from those of the fields and `constants`, a tuple as wide as the row. */
PyObject *stored_row(const Stores *stores, PyObject **fields, PyObject *constants);

extern PyTypeObject *StoresType;
const Stores *stores_of(PyObject *object);

#endif
