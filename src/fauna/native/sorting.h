/* ORDER BY on rows that are already encoded as packets. For a short result, SQLite's sort costs more than the read. */
#ifndef FAUNA_SORTING_H
#define FAUNA_SORTING_H

#include "collation.h"
#include "rows.h"

typedef struct {
  PyObject_HEAD
  int distinct; /* keep only the first of rows with equal keys */
  int keys;
  struct SortKey {
    int column, descending;
    const Collation *collation;
  } *of;
  PyObject *collations; /* a tuple that keeps them */
} Sort;

extern PyTypeObject *SortType;

typedef struct {
  size_t packet, packet_size, key; /* where they begin */
  uint64_t abbreviation;           /* rows with different values are in the order of these; equal ones need their keys compared */
} SortedRow;

/* The positions and sort keys of the written rows. */
typedef struct {
  Buffer keys; /* for each row, for each key: 0 for NULL or 1, the length in four bytes, and the text */
  SortedRow *rows;
  size_t count, capacity;
} SortedRows;

/* Record the statement's current row, whose packet extends from `packet` to the end of `out`. */
Outcome note_row(SortedRows *rows, const Sort *sort, sqlite3_stmt *statement, const Buffer *out, size_t packet);

/* Copy the packets of `in` to `out` in sorted order, numbered from `sequence`. Return their count, or -1 if memory runs out. */
long long write_sorted(SortedRows *rows, const Sort *sort, const Buffer *in, Buffer *out, unsigned sequence);

void sorted_rows_free(SortedRows *rows);

#endif
