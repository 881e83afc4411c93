/* What SQLite has counted of a statement's run: see `fauna.metrics.engine_counters`. */
#ifndef FAUNA_EFFORT_H
#define FAUNA_EFFORT_H

#include "module.h"

typedef struct {
  long long rows_scanned, sorts, rows_indexed;
} Effort;

/* Since it was asked last.  The caller has the connection's mutex. */
Effort take_effort(sqlite3_stmt *statement);

static inline int is_any(Effort effort) { return effort.rows_scanned || effort.sorts || effort.rows_indexed; }

#endif
