/* A growable byte buffer. It remembers a failed allocation, which its owner reports. */
#ifndef FAUNA_BUFFER_H
#define FAUNA_BUFFER_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

typedef struct {
  unsigned char *data;
  size_t size, capacity;
  int failed;
} Buffer;

/* Return room for `more` bytes at the end, or NULL if memory runs out. */
static inline unsigned char *buffer_room(Buffer *buffer, size_t more) {
  if (buffer->capacity - buffer->size < more) {
    size_t wanted = buffer->size + more;
    size_t capacity = wanted < 512 ? 1024 : wanted + wanted / 2;
    unsigned char *data = capacity > wanted ? realloc(buffer->data, capacity) : NULL;
    if (data == NULL) {
      buffer->failed = 1;
      return NULL;
    }
    buffer->data = data;
    buffer->capacity = capacity;
  }
  return buffer->data + buffer->size;
}

static inline void buffer_put(Buffer *buffer, const void *bytes, size_t size) {
  unsigned char *place = buffer_room(buffer, size);
  if (place != NULL && size) {
    memcpy(place, bytes, size);
    buffer->size += size;
  }
}

static inline void buffer_free(Buffer *buffer) {
  free(buffer->data);
  memset(buffer, 0, sizeof *buffer);
}

#endif
