#include "module.h"
#ifdef FAUNA_LINUX

#include "offloaded_read.h"

#include "statement_stats.h"
#include "text_arguments.h"

#include <stdatomic.h>

enum { SEQUENCE_AT = 3 };

int read_offloaded_read(OffloadedRead *self, PyObject *given, long long rows_max, Py_ssize_t bytes_max) {
  PyObject *format, *sort;
  Py_ssize_t types_size;
  unsigned sequence;
  if (!PyTuple_Check(given)) return is_wrong("a read is a tuple");
  if (!PyArg_ParseTuple(given, "Iy#s#y#y#O!IOy#y#U", &self->id, &self->template, &self->template_size, &self->sql, &self->sql_size,
                        &self->codes, &self->parameters, &self->types, &types_size, FormatType, &format, &sequence, &sort, &self->head,
                        &self->head_size, &self->end, &self->end_size, &self->text))
    return 0;
  if ((!self->template_size && types_size != 2 * self->parameters) || self->end_size <= SEQUENCE_AT || self->sql_size > INT32_MAX)
    return is_wrong("two bytes of type for each code, and a packet for the end");
  if (sort != Py_None && !PyObject_TypeCheck(sort, SortType)) return is_wrong("expected a Sort or None");
  self->format = *(Format *)format;
  self->format.encoders = NULL;
  self->wanted = (Wanted){&self->format, sequence, rows_max, (size_t)bytes_max, sort == Py_None ? NULL : (const Sort *)sort};
  return 1;
}

int is_asked_for(const OffloadedRead *read, const unsigned char *payload, size_t size) {
  if (!read->template_size) return read->id && statement_executed(payload, size) == read->id;
  return payload[0] == COM_QUERY && text_fits(read->template, (size_t)read->template_size, (const char *)payload + 1, size - 1);
}

/* Bind the literals of a text that fits the template. */
static int are_bound(const OffloadedRead *read, const char *payload, size_t size) {
  TextArguments arguments = {read->template, read->template + read->template_size, payload + 1, payload + size};
  Argument argument;
  for (int i = 0; i < read->parameters; i++)
    if (next_text_argument(&arguments, &argument) != HAS_ARGUMENT || !bind_argument(read->statement, i + 1, read->codes[i], &argument))
      return 0;
  return next_text_argument(&arguments, &argument) == ENDS;
}

static int is_bound(OffloadedRead *read, const char *payload, size_t size) {
  if (read->template_size) return are_bound(read, payload, size);
  return bind_packet(read->statement, payload, size, read->codes, read->types, (size_t)read->parameters);
}

/* Preparing fails for a query that calls a Python function, because this connection has none. */
static int is_prepared(OffloadedRead *read, sqlite3 *database) {
  if (read->statement == NULL) sqlite3_prepare_v3(database, read->sql, (int)read->sql_size, 0, &read->statement, NULL);
  if (read->statement == NULL) return 0;
  return sqlite3_bind_parameter_count(read->statement) == read->parameters && has_columns(read->statement, &read->wanted);
}

static void count_stats(OffloadedRead *read, StatementStats stats) {
  stats.sorts += read->wanted.sort != NULL;
  if (!is_any(stats)) return;
  read->rows_scanned += stats.rows_scanned;
  read->sorts += stats.sorts;
  read->rows_indexed += stats.rows_indexed;
  read->runs++;
}

PyObject *take_all_stats(OffloadedRead *read) {
  long long runs = atomic_exchange(&read->runs, 0);
  if (!runs) return Py_BuildValue("iiii", 0, 0, 0, 0);
  return Py_BuildValue("LLLL", runs, atomic_exchange(&read->rows_scanned, 0), atomic_exchange(&read->sorts, 0),
                       atomic_exchange(&read->rows_indexed, 0));
}

int write_reply(OffloadedRead *read, sqlite3 *database, const unsigned char *bytes, size_t size, ShortResult *result, Buffer *reply) {
  if (!is_prepared(read, database)) return 0;
  int done = is_bound(read, (const char *)bytes + HEADER_BYTES, size - HEADER_BYTES) &&
             read_result(result, read->statement, &read->wanted);
  sqlite3_reset(read->statement);
  StatementStats stats = take_stats(read->statement);
  reply->size = 0;
  reply->failed = 0;
  if (done) {
    buffer_put(reply, read->head, (size_t)read->head_size);
    buffer_put(reply, result->out.data, result->out.size);
    buffer_put(reply, read->end, (size_t)read->end_size);
  }
  short_result_done(result);
  if (!done || reply->failed) return 0;
  count_stats(read, stats);
  reply->data[reply->size - (size_t)read->end_size + SEQUENCE_AT] = (unsigned char)(read->wanted.sequence + result->count);
  return 1;
}

#endif
