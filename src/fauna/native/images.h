/* The row encoding of blocks; see fauna.chain.encoding. */
#ifndef FAUNA_IMAGES_H
#define FAUNA_IMAGES_H

#include "module.h"

static inline void put_varint(Buffer *out, uint64_t number) {
  unsigned char bytes[10];
  size_t size = 0;
  do bytes[size++] = (unsigned char)((number & 127) | (number > 127 ? 128 : 0));
  while (number >>= 7);
  buffer_put(out, bytes, size);
}

static inline void put_zigzag(Buffer *out, int64_t number) {
  put_varint(out, (uint64_t)number << 1 ^ (uint64_t)(number >> 63));
}

static inline void put_null(Buffer *out) {
  buffer_put(out, "\0", 1);
}

static inline void put_integer(Buffer *out, int64_t number) {
  buffer_put(out, "\1", 1);
  put_zigzag(out, number);
}

static inline void put_real(Buffer *out, double number) {
  unsigned char bytes[9] = {2};
  uint64_t bits;
  memcpy(&bits, &number, sizeof bits);
  for (int i = 0; i < 8; i++) bytes[1 + i] = (unsigned char)(bits >> (56 - 8 * i));
  buffer_put(out, bytes, sizeof bytes);
}

static inline void put_text(Buffer *out, const void *utf8, size_t size) {
  buffer_put(out, "\3", 1);
  put_varint(out, size);
  buffer_put(out, utf8, size);
}

static inline void put_bytes(Buffer *out, const void *bytes, size_t size) {
  buffer_put(out, "\4", 1);
  put_varint(out, size);
  buffer_put(out, bytes, size);
}

/* A block header, with 32-byte hashes. `name` is the encoded gtrid and shards. */
typedef struct {
  uint64_t shard, height, changes, time_us, schema;
  const void *previous, *root, *name, *user;
  size_t name_size, user_size;
} BlockHeader;

void put_block_header(Buffer *out, const BlockHeader *header);

/* Encode a stored value. Return 0 for any other object; an exception may be set. */
int put_value(Buffer *out, PyObject *value);

/* Encode a tuple of stored values, like `put_value`. Unless `before` is NULL, it supplies those that are `unchanged`. */
int put_tuple(Buffer *out, PyObject *values, PyObject *before, PyObject *unchanged);

#endif
