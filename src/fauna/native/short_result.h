/* One run of a query whose rows fit into memory: from the arguments in a client's packet to the packets of all rows. The GIL
   is optional; without it the format has no encoders. */
#ifndef FAUNA_SHORT_RESULT_H
#define FAUNA_SHORT_RESULT_H

#include "packet_arguments.h"
#include "sorting.h"

typedef struct {
  const Format *format;
  unsigned sequence;
  long long rows_max;
  size_t bytes_max;
  const Sort *sort; /* NULL: unsorted */
} Wanted;

/* The result buffers, which are reused between runs. */
typedef struct {
  Buffer out;
  long long count;
  SortedRows rows;
} ShortResult;

/* Return whether a statement has the expected columns. */
int has_columns(sqlite3_stmt *statement, const Wanted *wanted);

/* Bind an argument. Return 0 if its value does not match the code. */
int bind_argument(sqlite3_stmt *statement, int number, char code, const Argument *argument);

/* Bind the `count` arguments of a COM_STMT_EXECUTE. Return 0 if they do not match these codes and types. */
int bind_packet(sqlite3_stmt *statement, const char *packet, size_t size, const char *codes, const char *types, size_t count);

/* Step through the rows. Return 1 if all are in `out`, in order. After 0, a set exception is the one that stopped SQLite. */
int read_result(ShortResult *self, sqlite3_stmt *statement, const Wanted *wanted);

/* Finish with a result, and free its buffers if they are large. */
void short_result_done(ShortResult *self);

void short_result_free(ShortResult *self);

#endif
