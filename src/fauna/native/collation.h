/* Collations, matching `fauna.sql.runtime.collation`: comparison of two texts, and sort keys. */
#ifndef FAUNA_COLLATION_H
#define FAUNA_COLLATION_H

#include <stdatomic.h>

#include "callback.h"

enum { PAGE_POINTS = 256, PAGES = 0x110000 / PAGE_POINTS, ASCII_POINTS = 128 };

/* The weights of 256 characters. A weight is a code point plus 1, or 0 for an ignored character. With SEVERAL set, it is the
   position in `more` of a zero-terminated list of weights. */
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
  PyObject *weights_of_page; /* called once per page, on first use; None: a character is its own weight */
  int pads;                  /* the shorter text is padded with spaces */
  uint32_t space;
  uint32_t ascii[ASCII_POINTS]; /* the first half of page 0 */
  _Atomic(Page *) *pages;
  Contraction *contractions; /* in ascending order; NULL: none */
  size_t contraction_count;
  unsigned char may_be_head[HEAD_FILTER]; /* by the remainder of a contraction's first code point */
  unsigned char is_tail[ASCII_POINTS];    /* the ASCII characters that continue a contraction */
  int has_ascii_tails;
} Collation;

extern PyTypeObject *CollationType;

/* Compare two UTF-8 texts, returning -1, 0 or 1. An invalid byte counts as a character. The GIL is optional. */
int collation_compare(const Collation *collation, const unsigned char *a, size_t a_size, const unsigned char *b, size_t b_size);

/* Append the sort key to `out`, identical to that of Python's `sort_key`. Return 0 if memory runs out. */
int collation_key(const Collation *collation, const unsigned char *utf8, size_t size, Buffer *out);

/* An iterator over the weights of a text. */
typedef struct {
  const Collation *collation;
  const unsigned char *at, *end;
  const uint32_t *several;
} Reader;

/* Read the next character, which must exist. An invalid byte stands for itself. */
uint32_t next_point(Reader *reader);
uint32_t next_beyond_ascii(Reader *reader);

/* Return whether the character that begins with this byte may continue a contraction. */
static inline int may_be_tail(const Collation *collation, unsigned char byte) {
  return byte >= ASCII_POINTS || collation->is_tail[byte];
}

/* Return whether a contraction may begin at the next byte, which is ASCII. */
static inline int may_contract(const Reader *reader) {
  return reader->collation->contractions != NULL && reader->end - reader->at > 1 && may_be_tail(reader->collation, reader->at[1]);
}

/* Return the next weight, or 0 at the end. */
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

/* The user data of an SQL function. Both members are module-level functions, which like collations are never freed. */
typedef struct {
  PyObject *python;       /* the fallback for values that are not text */
  PyObject *collation_of; /* a collation's name -> a Collation */
} TextFunction;

/* Return the value's UTF-8, or NULL if it is not a text. */
const unsigned char *text_of(sqlite3_value *value, size_t *size);

/* Return the named collation, or NULL if the Python fallback must run and report the error. */
const Collation *collation_named(const TextFunction *function, sqlite3_value *name);

void like(sqlite3_context *context, int count, sqlite3_value **arguments);

/* register_collation(connection, name, collation): register a collation with SQLite.
   register_function(connection, name, python, collation_of): register "sk" or "lk"; see
   `fauna.sql.runtime.collation_callbacks`. */
PyObject *register_collation(PyObject *module, PyObject *arguments);
PyObject *register_function(PyObject *module, PyObject *arguments);

#endif
