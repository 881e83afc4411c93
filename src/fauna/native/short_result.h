/* One run of a query whose rows fit into memory: from the arguments in a client's packet to the packets of all rows.
   With or without Python's lock; without it the format has no encoders. */
#ifndef FAUNA_SHORT_RESULT_H
#define FAUNA_SHORT_RESULT_H

#include "packet_arguments.h"
#include "sorting.h"

typedef struct {
  const Format *format;
  unsigned sequence;
  long long rows_max;
  size_t bytes_max;
  const Sort *sort; /* or NULL: as they are read */
} Wanted;

/* Used again and again. */
typedef struct {
  Buffer out;
  long long count;
  SortedRows rows;
} ShortResult;

/* Whether a statement has the columns that are wanted. */
int has_columns(sqlite3_stmt *statement, const Wanted *wanted);

/* 0: its value is another than the code is for. */
int bind_argument(sqlite3_stmt *statement, int number, char code, const Argument *argument);

/* Bind the `count` arguments in a COM_STMT_EXECUTE; 0: they are others than these codes and types are for. */
int bind_packet(sqlite3_stmt *statement, const char *packet, size_t size, const char *codes, const char *types, size_t count);

/* Step through the rows; 1: all are in `out`, in their order.  0 with an exception set: SQLite was stopped by it. */
int read_result(ShortResult *self, sqlite3_stmt *statement, const Wanted *wanted);

/* Its bytes are not needed any more: much memory is not kept for the next one. */
void short_result_done(ShortResult *self);

void short_result_free(ShortResult *self);

#endif
