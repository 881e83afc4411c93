/* SQL functions whose common case runs in C, without the GIL. The Python function of the same name defines the result, and gets
   every call that C declines: one that may warn or fail, or that has an unusual or large argument. */
#ifndef FAUNA_SCALARS_H
#define FAUNA_SCALARS_H

#include "callback.h"

enum {
  ARGUMENT_BYTES_MAX = 32 * 1024, /* of all arguments together */
  GROWN_BYTES_MAX = 1024,         /* the smallest max_allowed_packet, which limits a result that is longer than its arguments */
  ZONES_MAX = 8
};

typedef struct {
  int type;
  int64_t integer;
  double real;
  const char *text; /* valid UTF-8 with a zero byte after it, or a blob */
  size_t size, characters;
} Value;

/* The UTC offsets of a time zone that are known so far; see scalar_dates.c. */
typedef struct {
  char name[48];
  int offset;
  unsigned char *days; /* NULL if `offset` always holds */
} Zone;

typedef struct {
  sqlite3_context *context;
  int count, variant;
  const Value *values;
  PyObject *lookup; /* a Python function that supplies tables, or None */
  Zone **zones;     /* ZONES_MAX slots, which last as long as the connection */
} Call;

/* `compute` sets the result and returns 1, or returns 0 to decline.

   `forms` lists the accepted argument types, with '|' between alternatives: i integer, r double, t text, b blob, v any of them.
   NULL for a lower-case letter makes the result NULL; an upper-case letter does not accept NULL. '?' passes on any value,
   including NULL. '+' repeats the letter before it. */
typedef struct {
  const char *name, *forms;
  int (*compute)(const Call *);
  int variant;
} Scalar;

/* Each list ends with an entry without a name. */
extern const Scalar conversion_scalars[], date_scalars[], hash_scalars[], json_scalars[], number_scalars[], string_scalars[];

void find_hashes(void);

/* Return the Python reference that SQLite held, from any thread. */
void release_object(void *object);

/* A result under construction. A size above `limit` marks an overflow. */
typedef struct {
  char *bytes;
  size_t size, limit;
} Output;

#define OUTPUT(name, limit) char name##_bytes[limit]; Output name = {name##_bytes, 0, limit}

static inline void put(Output *out, const char *bytes, size_t size) {
  if (out->size + size <= out->limit) memcpy(out->bytes + out->size, bytes, size);
  out->size += size;
}

static inline void put_char(Output *out, char byte) { put(out, &byte, 1); }
static inline void put_word(Output *out, const char *word) { put(out, word, strlen(word)); }

static inline int is_digit(char byte) { return byte >= '0' && byte <= '9'; }
static inline int is_ascii(const Value *value) { return value->size == value->characters; }
static inline int equals(const Value *value, const char *word) { return strcmp(value->text, word) == 0 && strlen(word) == value->size; }
static inline int within(int64_t number, int64_t low, int64_t high) { return number >= low && number <= high; }

/* Return the value of a hexadecimal digit, or -1. */
static inline int hex_digit(char byte) { return is_digit(byte) ? byte - '0' : within(byte | 32, 'a', 'f') ? (byte | 32) - 'a' + 10 : -1; }

static inline int is_printable(const Value *value) {
  for (size_t i = 0; i < value->size; i++)
    if (!within(value->text[i], ' ', '~')) return 0;
  return 1;
}

static inline int give_null(const Call *call) { return sqlite3_result_null(call->context), 1; }
static inline int give_integer(const Call *call, int64_t number) { return sqlite3_result_int64(call->context, number), 1; }
static inline int give_real(const Call *call, double number) { return sqlite3_result_double(call->context, number), 1; }

static inline int give_text(const Call *call, const char *text, size_t size) {
  return sqlite3_result_text64(call->context, text, size, SQLITE_TRANSIENT, SQLITE_UTF8), 1;
}

static inline int give_word(const Call *call, const char *word) { return give_text(call, word, strlen(word)); }
static inline int give_output(const Call *call, const Output *out) { return out->size <= out->limit && give_text(call, out->bytes, out->size); }

#endif
