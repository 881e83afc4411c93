/* Texts in the order of one collation, as `fauna.sql.runtime.collation` has it: to compare two, and to make keys that sort as they do. */
#ifndef FAUNA_COLLATION_H
#define FAUNA_COLLATION_H

#include <stdatomic.h>

#include "callback.h"

enum { PAGE_POINTS = 256, PAGES = 0x110000 / PAGE_POINTS, ASCII_POINTS = 128 };

/* The weights of 256 characters.  A weight is a code point and 1; 0: it is ignored; with SEVERAL the place of the first in `more`,
   where a 0 stands behind the last. */
#define SEVERAL 0x80000000u
typedef struct {
  uint32_t weights[PAGE_POINTS];
  uint32_t more[];
} Page;

enum { CONTRACTION_POINTS = 3, CONTRACTION_WEIGHTS = 3, HEAD_FILTER = 2048 };

/* Characters that are weighed together; see `fauna.sql.runtime.contractions`.  Unused places are 0. */
typedef struct {
  uint32_t points[CONTRACTION_POINTS];
  uint32_t weights[CONTRACTION_WEIGHTS + 1];
} Contraction;

typedef struct {
  PyObject_HEAD
  PyObject *weights_of_page; /* asked once for each page that is met; None: a character weighs itself */
  int pads;                  /* the shorter of two texts goes on with spaces */
  uint32_t space;
  uint32_t ascii[ASCII_POINTS]; /* the first half of page 0 */
  _Atomic(Page *) *pages;
  Contraction *contractions; /* in ascending order; NULL: none */
  size_t contraction_count;
  unsigned char may_be_head[HEAD_FILTER]; /* by the remainder of a contraction's first code point */
} Collation;

extern PyTypeObject *CollationType;

/* -1, 0 or 1.  Both are UTF-8; a byte that is none there counts as a character of its own.  With or without Python's lock. */
int collation_compare(const Collation *collation, const unsigned char *a, size_t a_size, const unsigned char *b, size_t b_size);

/* Adds to `out` bytes that order as the texts do: those that Python's `sort_key` makes.  0: no memory. */
int collation_key(const Collation *collation, const unsigned char *utf8, size_t size, Buffer *out);

/* A text's weights, one by one. */
typedef struct {
  const Collation *collation;
  const unsigned char *at, *end;
  const uint32_t *several;
} Reader;

/* The next character; a byte that begins none stands for itself.  There is one. */
uint32_t next_point(Reader *reader);
uint32_t next_beyond_ascii(Reader *reader);

/* Whether a contraction may begin at the next byte, which is ASCII: its later characters never are. */
static inline int may_contract(const Reader *reader) {
  return reader->collation->contractions != NULL && reader->end - reader->at > 1 && reader->at[1] >= ASCII_POINTS;
}

/* 0: there is none any more. */
static inline uint32_t next_weight(Reader *reader) {
  uint32_t weight;
  if (reader->several != NULL) {
    if ((weight = *reader->several++) != 0) return weight;
    reader->several = NULL;
  }
  while (reader->at < reader->end) {
    int is_simple = *reader->at < ASCII_POINTS && !may_contract(reader);
    weight = is_simple ? reader->collation->ascii[*reader->at++] : next_beyond_ascii(reader);
    if (weight) return weight;
  }
  return 0;
}

/* What a function of SQLite's has.  Both are functions of modules, which stay as long as the process, as collations do. */
typedef struct {
  PyObject *python;       /* what answers for values that are no text */
  PyObject *collation_of; /* a collation's name -> a Collation */
} TextFunction;

/* The value's UTF-8; NULL when it is none. */
const unsigned char *text_of(sqlite3_value *value, size_t *size);

/* NULL: Python is to answer, and tells why. */
const Collation *collation_named(const TextFunction *function, sqlite3_value *name);

void like(sqlite3_context *context, int count, sqlite3_value **arguments);

/* register_collation(connection, name, collation): SQLite compares by it what has this name.
   register_function(connection, name, python, collation_of): "sk" or "lk", see `fauna.sql.runtime.collation_callbacks`. */
PyObject *register_collation(PyObject *module, PyObject *arguments);
PyObject *register_function(PyObject *module, PyObject *arguments);

#endif
