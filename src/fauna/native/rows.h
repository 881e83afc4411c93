/* Rows as the client/server protocol has them, written straight from SQLite's columns. */
#ifndef FAUNA_ROWS_H
#define FAUNA_ROWS_H

#include "module.h"

enum { PACKET_BYTES_MAX = 0xffffff, HEADER_BYTES = 4 };

/* How the columns of a result are written: see `fauna.wire.native_format`. */
typedef struct {
  PyObject_HEAD
  int columns, binary;
  unsigned char *kinds;  /* two bytes a column: what it is, and one number that this needs */
  PyObject *encoders;    /* a tuple: what writes the values of a column that this does not know; NULL: nothing does */
} Format;

extern PyTypeObject *FormatType;

typedef enum { WRITTEN, UNKNOWN, FAILED } Outcome;

int is_ascii(const unsigned char *text, size_t size);

/* The row that `statement` stands on, in a packet with the id `sequence`, which becomes that of the next; a very long one in several.
   With or without Python's lock.  UNKNOWN: there is no memory for it, or no encoder; FAILED: an exception is set. */
Outcome write_row(Buffer *out, const Format *format, sqlite3_stmt *statement, unsigned *sequence);

#endif
