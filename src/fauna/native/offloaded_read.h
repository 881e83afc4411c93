/* A SELECT that a reader thread may serve on an offloaded socket. */
#ifndef FAUNA_OFFLOADED_READ_H
#define FAUNA_OFFLOADED_READ_H

#include "durations.h"
#include "offload.h"
#include "short_result.h"

/* A prepared statement, or the texts that fit a template. Its pointers refer into the offload's `terms`. */
typedef struct {
  uint32_t id;
  const char *template, *sql, *codes, *types, *head, *end;
  Py_ssize_t template_size, sql_size, parameters, head_size, end_size;
  Format format; /* a copy without encoders */
  Wanted wanted;
  sqlite3_stmt *statement; /* prepared on first use */
  _Atomic long long runs, rows_scanned, sorts, rows_indexed; /* totals over the runs with non-zero statistics */
  PyObject *text; /* for the statistics: a statement with this digest */
  Durations durations;
} OffloadedRead;

/* Parse one of the tuples passed to `ReaderThread.offload_socket`. Return 0 with an exception set on failure. */
int read_offloaded_read(OffloadedRead *self, PyObject *given, long long rows_max, Py_ssize_t bytes_max);

int is_asked_for(const OffloadedRead *read, const unsigned char *payload, size_t size);

/* Write the whole reply into `reply`, or return 0 if the event loop must serve it. Requires the connection's mutex. */
int write_reply(OffloadedRead *read, sqlite3 *database, const unsigned char *bytes, size_t size, ShortResult *result, Buffer *reply);

/* Return and reset the number of runs with non-zero statistics and their totals, or NULL with an exception set. */
PyObject *take_all_stats(OffloadedRead *read);

#endif
