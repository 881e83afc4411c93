/* A SELECT that a reader thread may answer on a socket that is lent to it. */
#ifndef FAUNA_OFFLOADED_READ_H
#define FAUNA_OFFLOADED_READ_H

#include "offload.h"
#include "short_result.h"

/* A prepared one, or the texts that fit a template.  Its pointers lead into the loan's `terms`. */
typedef struct {
  uint32_t id;
  const char *template, *sql, *codes, *types, *head, *end;
  Py_ssize_t template_size, sql_size, parameters, head_size, end_size;
  Format format; /* a copy without encoders */
  Wanted wanted;
  sqlite3_stmt *statement; /* prepared when it is first asked for */
  _Atomic long long runs, rows_scanned, sorts, rows_indexed; /* of those answers that took an effort */
} OffloadedRead;

/* From one of the tuples that `ReaderThread.offload_socket` gets; 0 with an exception set. */
int read_offloaded_read(OffloadedRead *self, PyObject *given, long long rows_max, Py_ssize_t bytes_max);

int is_asked_for(const OffloadedRead *read, const unsigned char *payload, size_t size);

/* All of its reply in `reply`; 0: the loop has to answer.  The caller has the connection's mutex. */
int write_reply(OffloadedRead *read, sqlite3 *database, const unsigned char *bytes, size_t size, ShortResult *result, Buffer *reply);

/* Since it was asked last: how many answers took an effort, and the sum of it; NULL with an exception set. */
PyObject *take_all_stats(OffloadedRead *read);

#endif
