#include "packet_arguments.h"

#include "rows.h"

enum { TEXT_BYTES_MAX = 16383 };

int begin_arguments(Arguments *self, const char *packet, size_t size, const char *codes, const char *types, size_t count) {
  size_t at = EXECUTE_HEAD_BYTES + (count + 7) / 8;
  *self = (Arguments){(const unsigned char *)packet, codes, size, count, at, 0};
  if (!count) return 1;
  if (size <= at || self->packet[at] > 1) return 0;
  if (self->packet[self->at++] == 1) {
    if (size - self->at < 2 * count || memcmp(packet + self->at, types, 2 * count)) return 0;
    self->at += 2 * count;
  }
  return 1;
}

/* The bytes of a fixed-width argument: little-endian, with its sign if it has one. */
static int64_t integer_at(const unsigned char *bytes, size_t width, int is_signed) {
  uint64_t value = 0;
  for (size_t i = 0; i < width; i++) value |= (uint64_t)bytes[i] << 8 * i;
  int unused = 64 - 8 * (int)width;
  return is_signed ? (int64_t)(value << unused) >> unused : (int64_t)value;
}

/* Read a string's length prefix and move `at` to its first byte. Return SIZE_MAX if the packet is truncated or the string
   exceeds the limit of this path. */
static size_t length_at(Arguments *self) {
  const unsigned char *packet = self->packet;
  size_t at = self->at, width = at >= self->size ? 0 : packet[at] < 251 ? 0 : packet[at] == 0xfc ? 2 : 9;
  if (at >= self->size || width == 9 || self->size - at <= width) return SIZE_MAX;
  size_t length = width ? packet[at + 1] | (size_t)packet[at + 2] << 8 : packet[at];
  self->at += 1 + width;
  return length <= self->size - self->at && length <= TEXT_BYTES_MAX ? length : SIZE_MAX;
}

int next_argument(Arguments *self, Argument *argument) {
  size_t place = self->next++;
  char code = self->codes[place];
  if (self->packet[EXECUTE_HEAD_BYTES + place / 8] >> place % 8 & 1) {
    argument->kind = IS_NULL;
    return 1;
  }
  if (code == 't' || code == 'a') {
    argument->kind = IS_TEXT;
    argument->size = length_at(self);
    if (argument->size == SIZE_MAX) return 0;
    argument->text = (const char *)self->packet + self->at;
    self->at += argument->size;
    return code == 't' || is_ascii((const unsigned char *)argument->text, argument->size);
  }
  size_t width = code == 'b' || code == 'B' ? 1 : code == 'h' || code == 'H' ? 2 : code == 'i' || code == 'I' ? 4 : 8;
  if (self->size - self->at < width) return 0;
  const unsigned char *bytes = self->packet + self->at;
  self->at += width;
  if (code == 'd') {
    argument->kind = IS_REAL;
    memcpy(&argument->real, bytes, 8);
    return 1;
  }
  argument->kind = IS_INTEGER;
  argument->integer = integer_at(bytes, width, code >= 'a');
  return code != 'Q' || argument->integer >= 0; /* else beyond SQLite's integers */
}
