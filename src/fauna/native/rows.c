#include "rows.h"

#include <stdio.h>

static void put_length(Buffer *out, uint64_t length) {
  unsigned char bytes[9];
  size_t size = length < 251 ? 0 : length < 0x10000 ? 2 : length < 0x1000000 ? 3 : 8;
  bytes[0] = size == 0 ? (unsigned char)length : size == 2 ? 0xfc : size == 3 ? 0xfd : 0xfe;
  for (size_t i = 0; i < size; i++) bytes[1 + i] = (unsigned char)(length >> 8 * i);
  buffer_put(out, bytes, 1 + size);
}

static void put_string(Buffer *out, const void *bytes, size_t size) {
  if (size < 251) {
    unsigned char *place = buffer_room(out, size + 1);
    if (place != NULL) {
      place[0] = (unsigned char)size;
      if (size) memcpy(place + 1, bytes, size);
      out->size += size + 1;
    }
    return;
  }
  put_length(out, size);
  buffer_put(out, bytes, size);
}

/* The digits of a number, written backwards so that they end at `end`; returns where they begin. */
static char *digits(char *end, uint64_t number) {
  do *--end = (char)('0' + number % 10);
  while (number /= 10);
  return end;
}

/* A whole number with `scale` digits after its point, and at least `width` before it. */
static void put_number(Buffer *out, int64_t value, int scale, int width) {
  char text[96], *end = text + sizeof text, *at = end;
  uint64_t size = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
  at = digits(at, size);
  while (end - at < scale + width) *--at = '0';
  if (value < 0) *--at = '-';
  if (scale) {
    char whole[96];
    size_t before = (size_t)(end - at) - (size_t)scale;
    memcpy(whole, at, before);
    whole[before] = '.';
    memcpy(whole + before + 1, at + before, (size_t)scale);
    put_string(out, whole, before + 1 + (size_t)scale);
  } else {
    put_string(out, at, (size_t)(end - at));
  }
}

static void put_integer(Buffer *out, int64_t value, int width) {
  unsigned char *place = buffer_room(out, 8);
  if (place != NULL) {
    for (int i = 0; i < width; i++) place[i] = (unsigned char)((uint64_t)value >> 8 * i);
    out->size += (size_t)width;
  }
}

int is_ascii(const unsigned char *text, size_t size) {
  uint64_t all = 0, eight;
  for (; size >= 8; size -= 8, text += 8) {
    memcpy(&eight, text, 8);
    all |= eight;
  }
  while (size--) all |= *text++;
  return (all & 0x8080808080808080u) == 0;
}

/* Parse `count` decimal digits, or return -1. */
static int number_at(const unsigned char *text, int count) {
  int number = 0;
  for (; count; count--, text++) {
    if (*text < '0' || *text > '9') return -1;
    number = number * 10 + (*text - '0');
  }
  return number;
}

/* Write "YYYY-MM-DD[ HH:MM:SS[.ffffff]]" as a DATE or DATETIME of the binary protocol. Return 0 for another format. */
static int put_moment(Buffer *out, const unsigned char *text, size_t size) {
  int has_time = size >= 19, micros = 0, time[3] = {0, 0, 0};
  if (size != 10 && (size < 19 || size > 26 || size == 20)) return 0;
  int year = number_at(text, 4), month = number_at(text + 5, 2), day = number_at(text + 8, 2);
  if (year < 0 || month < 0 || day < 0 || text[4] != '-' || text[7] != '-') return 0;
  if (has_time) {
    for (int i = 0; i < 3; i++)
      if ((time[i] = number_at(text + 11 + 3 * i, 2)) < 0) return 0;
    if (size > 20) {
      if ((micros = number_at(text + 20, (int)size - 20)) < 0) return 0;
      for (size_t i = size; i < 26; i++) micros *= 10;
    }
  }
  int length = micros ? 11 : time[0] || time[1] || time[2] ? 7 : year || month || day ? 4 : 0;
  unsigned char bytes[12] = {(unsigned char)length, (unsigned char)year, (unsigned char)(year >> 8), (unsigned char)month,
                             (unsigned char)day, (unsigned char)time[0], (unsigned char)time[1], (unsigned char)time[2]};
  for (int i = 0; i < 4; i++) bytes[8 + i] = (unsigned char)(micros >> 8 * i);
  buffer_put(out, bytes, (size_t)length + 1);
  return 1;
}

static Outcome encode(Buffer *out, const Format *format, int column, sqlite3_value *value, int type) {
  PyObject *stored = NULL;
  if (type == SQLITE_INTEGER) stored = PyLong_FromLongLong(sqlite3_value_int64(value));
  if (type == SQLITE_FLOAT) stored = PyFloat_FromDouble(sqlite3_value_double(value));
  if (type == SQLITE_TEXT) {
    const char *text = (const char *)sqlite3_value_text(value);
    stored = PyUnicode_DecodeUTF8(text, sqlite3_value_bytes(value), NULL);
  }
  if (type == SQLITE_BLOB) {
    const char *bytes = sqlite3_value_blob(value);
    stored = PyBytes_FromStringAndSize(bytes, sqlite3_value_bytes(value));
  }
  if (stored == NULL) return FAILED;
  PyObject *encoder = PyTuple_GetItem(format->encoders, column);
  PyObject *cell = encoder == NULL ? NULL : PyObject_CallFunctionObjArgs(encoder, stored, NULL);
  Py_DECREF(stored);
  char *bytes;
  Py_ssize_t size;
  if (cell == NULL || PyBytes_AsStringAndSize(cell, &bytes, &size) < 0) {
    Py_XDECREF(cell);
    return FAILED;
  }
  buffer_put(out, bytes, (size_t)size);
  Py_DECREF(cell);
  return WRITTEN;
}

/* Write a value that C cannot encode, through its column's Python encoder. The GIL is optional. */
static Outcome put_encoded(Buffer *out, const Format *format, int column, sqlite3_value *value, int type) {
  if (format->encoders == NULL) return UNKNOWN;
  PyGILState_STATE state = PyGILState_Ensure();
  Outcome outcome = encode(out, format, column, value, type);
  PyGILState_Release(state);
  return outcome;
}

/* Write a value if C can encode it, and return whether it could. */
static int put_known(Buffer *out, const Format *format, int column, sqlite3_value *value, int type) {
  int argument = format->kinds[2 * column + 1];
  const unsigned char *text;
  size_t size;
  int64_t scaled;
  switch (format->kinds[2 * column]) {
    case 'i': /* a whole number; argument: its bytes in the binary protocol */
      if (type != SQLITE_INTEGER) return 0;
      if (format->binary) put_integer(out, sqlite3_value_int64(value), argument);
      else put_number(out, sqlite3_value_int64(value), 0, 1);
      return 1;
    case 'd': /* a DECIMAL; argument: the digits after its point */
      if (type == SQLITE_INTEGER) scaled = sqlite3_value_int64(value);
      else if (type != SQLITE_BLOB || !narrow_wide_decimal(value, &scaled)) return 0;
      put_number(out, scaled, argument, 1);
      return 1;
    case 'f': /* a DOUBLE of the binary protocol */
      if (type != SQLITE_FLOAT) return 0;
      double number = sqlite3_value_double(value);
      buffer_put(out, &number, 8);
      return 1;
    case 't': /* text, for a client that reads UTF-8 */
    case 'a': /* text, for a client whose character set is ASCII-compatible */
      if (type != SQLITE_TEXT) return 0;
      text = sqlite3_value_text(value);
      size = (size_t)sqlite3_value_bytes(value);
      if (format->kinds[2 * column] == 'a' && !is_ascii(text, size)) return 0;
      put_string(out, text, size);
      return 1;
    case 'b': /* bytes */
      if (type != SQLITE_BLOB) return 0;
      text = sqlite3_value_blob(value);
      put_string(out, text, (size_t)sqlite3_value_bytes(value));
      return 1;
    case 'D': /* DATE, DATETIME and TIMESTAMP of the binary protocol */
      if (type != SQLITE_TEXT) return 0;
      text = sqlite3_value_text(value);
      return put_moment(out, text, (size_t)sqlite3_value_bytes(value));
    default: return 0;
  }
}

static void put_header(unsigned char *place, size_t size, unsigned sequence) {
  for (int i = 0; i < 3; i++) place[i] = (unsigned char)(size >> 8 * i);
  place[3] = (unsigned char)sequence;
}

/* A payload that is too long for one packet becomes several, of which the last is shorter, and may be empty. */
static Outcome split(Buffer *out, size_t start, size_t size, unsigned *sequence) {
  size_t further = size / PACKET_BYTES_MAX;
  if (buffer_room(out, further * HEADER_BYTES) == NULL) return UNKNOWN;
  unsigned char *packets = out->data + start;
  for (size_t i = further + 1; i--;) {
    size_t length = i == further ? size % PACKET_BYTES_MAX : PACKET_BYTES_MAX;
    unsigned char *to = packets + i * (HEADER_BYTES + PACKET_BYTES_MAX);
    memmove(to + HEADER_BYTES, packets + HEADER_BYTES + i * PACKET_BYTES_MAX, length);
    put_header(to, length, *sequence + (unsigned)i);
  }
  out->size += further * HEADER_BYTES;
  *sequence += (unsigned)further + 1;
  return WRITTEN;
}

Outcome write_row(Buffer *out, const Format *format, sqlite3_stmt *statement, unsigned *sequence) {
  size_t start = out->size, nulls = start + HEADER_BYTES + 1, bitmap = format->binary ? (size_t)(format->columns + 9) / 8 : 0;
  size_t head = HEADER_BYTES + (format->binary ? 1 + bitmap : 0);
  unsigned char *place = buffer_room(out, head);
  if (place == NULL) return UNKNOWN;
  memset(place, 0, head);
  out->size += head;
  for (int i = 0; i < format->columns; i++) {
    sqlite3_value *value = sqlite3_column_value(statement, i);
    int type = sqlite3_value_type(value);
    if (type == SQLITE_NULL) {
      if (format->binary) out->data[nulls + (size_t)(i + 2) / 8] |= (unsigned char)(1 << (i + 2) % 8);
      else buffer_put(out, "\xfb", 1);
    } else if (!put_known(out, format, i, value, type)) {
      Outcome outcome = put_encoded(out, format, i, value, type);
      if (outcome != WRITTEN) return outcome;
    }
  }
  size_t size = out->size - start - HEADER_BYTES;
  if (out->failed) return UNKNOWN;
  if (size >= PACKET_BYTES_MAX) return split(out, start, size, sequence);
  put_header(out->data + start, size, (*sequence)++);
  return WRITTEN;
}
