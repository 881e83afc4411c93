/* Encoding of rows for the client/server protocol, straight from SQLite's columns. */
#ifndef FAUNA_ROWS_H
#define FAUNA_ROWS_H

#include "module.h"

enum { PACKET_BYTES_MAX = 0xffffff, HEADER_BYTES = 4 };

/* The encoding of a result's columns; see `fauna.wire.native_format`. */
typedef struct {
  PyObject_HEAD
  int columns, binary;
  unsigned char *kinds;  /* two bytes per column: its kind and that kind's argument */
  PyObject *encoders;    /* a tuple of per-column fallback encoders, or NULL */
} Format;

extern PyTypeObject *FormatType;

typedef enum { WRITTEN, UNKNOWN, FAILED } Outcome;

int is_ascii(const unsigned char *text, size_t size);

/* Read a wide DECIMAL as a scaled integer. Return 0 if it exceeds 64 bits. Defined in decimals.c. */
int narrow_wide_decimal(sqlite3_value *blob, int64_t *scaled);

/* Write the statement's current row as one packet, or several if it is very long, and advance `sequence`. The GIL is
   optional. UNKNOWN: there is no memory or no encoder. FAILED: an exception is set. */
Outcome write_row(Buffer *out, const Format *format, sqlite3_stmt *statement, unsigned *sequence);

#endif
