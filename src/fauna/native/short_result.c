#include "short_result.h"

enum { KEPT_BYTES_MAX = 64 * 1024 };

int has_columns(sqlite3_stmt *statement, const Wanted *wanted) {
  int columns = sqlite3_column_count(statement);
  for (int i = 0; wanted->sort != NULL && i < wanted->sort->keys; i++)
    if (wanted->sort->of[i].column < 0 || wanted->sort->of[i].column >= columns) return 0;
  return wanted->format->kinds != NULL && wanted->format->columns == columns;
}

/* Validate UTF-8 as strictly as Python: no surrogates and no overlong forms. */
static int is_utf8(const unsigned char *text, size_t size) {
  static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000}; /* by the number of bytes */
  Reader reader = {NULL, text, text + size, NULL};
  while (reader.at < reader.end) {
    const unsigned char *at = reader.at;
    uint32_t point = next_point(&reader);
    if (*at < ASCII_POINTS) continue;
    if (reader.at == at + 1 || point < least[reader.at - at] || (point >= 0xd800 && point < 0xe000)) return 0;
  }
  return 1;
}

int bind_argument(sqlite3_stmt *statement, int number, char code, const Argument *argument) {
  const unsigned char *text = (const unsigned char *)argument->text;
  switch (argument->kind) {
    case IS_NULL: /* a NULL for a text parameter has a different type */
      return code != 't' && code != 'a' && sqlite3_bind_null(statement, number) == SQLITE_OK;
    case IS_INTEGER: return sqlite3_bind_int64(statement, number, argument->integer) == SQLITE_OK;
    case IS_REAL: return sqlite3_bind_double(statement, number, argument->real) == SQLITE_OK;
    default:
      if (!is_ascii(text, argument->size) && (code != 't' || !is_utf8(text, argument->size))) return 0;
      return sqlite3_bind_text64(statement, number, argument->text, argument->size, SQLITE_TRANSIENT, SQLITE_UTF8) == SQLITE_OK;
  }
}

int bind_packet(sqlite3_stmt *statement, const char *packet, size_t size, const char *codes, const char *types, size_t count) {
  Arguments arguments;
  Argument argument = {0};
  if (!begin_arguments(&arguments, packet, size, codes, types, count)) return 0;
  for (size_t i = 0; i < count; i++)
    if (!next_argument(&arguments, &argument) || !bind_argument(statement, (int)i + 1, codes[i], &argument)) return 0;
  return 1;
}

static int sort_rows(ShortResult *self, const Wanted *wanted) {
  Buffer sorted = {0};
  self->count = write_sorted(&self->rows, wanted->sort, &self->out, &sorted, wanted->sequence);
  buffer_free(&self->out);
  self->out = sorted;
  return self->count >= 0;
}

int read_result(ShortResult *self, sqlite3_stmt *statement, const Wanted *wanted) {
  unsigned sequence = wanted->sequence;
  int code;
  self->count = 0;
  self->out.size = self->rows.count = self->rows.keys.size = 0;
  self->out.failed = self->rows.keys.failed = 0;
  while ((code = sqlite3_step(statement)) == SQLITE_ROW) {
    size_t packet = self->out.size;
    Outcome outcome = self->count == wanted->rows_max ? UNKNOWN : write_row(&self->out, wanted->format, statement, &sequence);
    if (outcome == WRITTEN && wanted->sort != NULL) outcome = note_row(&self->rows, wanted->sort, statement, &self->out, packet);
    if (outcome == FAILED) PyErr_Clear(); /* from an encoder; the Python fallback reports the error */
    if (outcome != WRITTEN || self->out.size > wanted->bytes_max) return 0;
    self->count++;
  }
  return code == SQLITE_DONE && (wanted->sort == NULL || sort_rows(self, wanted));
}

void short_result_done(ShortResult *self) {
  if (self->out.capacity > KEPT_BYTES_MAX) buffer_free(&self->out);
  if (self->rows.keys.capacity > KEPT_BYTES_MAX) sorted_rows_free(&self->rows);
}

void short_result_free(ShortResult *self) {
  buffer_free(&self->out);
  sorted_rows_free(&self->rows);
}
