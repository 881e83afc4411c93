/* SQLite's counters for one run of a statement; see `fauna.metrics.engine_counters`. */
#ifndef FAUNA_STATS_H
#define FAUNA_STATS_H

#include "module.h"

typedef struct {
  long long rows_scanned, sorts, rows_indexed;
} StatementStats;

/* Return and reset the counters. Requires the connection's mutex. */
StatementStats take_stats(sqlite3_stmt *statement);

static inline int is_any(StatementStats stats) { return stats.rows_scanned || stats.sorts || stats.rows_indexed; }

#endif
