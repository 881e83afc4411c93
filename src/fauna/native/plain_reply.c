/* https://mariadb.com/kb/en/result-set-packets/ */
#include "plain_reply.h"

#include "rows.h"

enum { OK = 0, FILE_WANTED = 0xFB, END = 0xFE, ERROR = 0xFF, EOF_BYTES = 5 };
enum { MORE_RESULTS_EXIST = 8, CURSOR_EXISTS = 64 };

static size_t payload_size(const unsigned char *packet) { return packet[0] | (size_t)packet[1] << 8 | (size_t)packet[2] << 16; }

static uint64_t number_at(const unsigned char *at, size_t size) {
  uint64_t number = 0;
  while (size--) number = number << 8 | at[size];
  return number;
}

/* Read a length-encoded integer. Return 0 if it is truncated. */
static int read_lenenc(const unsigned char **at, const unsigned char *end, uint64_t *number) {
  if (*at == end) return 0;
  unsigned char first = *(*at)++;
  size_t size = first < 0xFB ? 0 : first == 0xFC ? 2 : first == 0xFD ? 3 : 8;
  if (size > (size_t)(end - *at)) return 0;
  *number = size ? number_at(*at, size) : first;
  *at += size;
  return 1;
}

static ReplyOutcome ended(PlainReply *self, const unsigned char *status, const unsigned char *warnings) {
  self->status = (unsigned)number_at(status, 2);
  self->warnings = (unsigned)number_at(warnings, 2);
  return self->status & (MORE_RESULTS_EXIST | CURSOR_EXISTS) ? IS_NOT_PLAIN : IS_WHOLE;
}

static ReplyOutcome read_ok(PlainReply *self, const unsigned char *payload, size_t size, uint64_t *insert_id) {
  const unsigned char *at = payload + 1, *end = payload + size;
  uint64_t affected;
  if (!read_lenenc(&at, end, &affected) || !read_lenenc(&at, end, insert_id) || end - at < 4) return IS_NOT_PLAIN;
  return ended(self, at, at + 2);
}

static ReplyOutcome read_eof(PlainReply *self, const unsigned char *payload, size_t size) {
  return payload[0] == END && size == EOF_BYTES ? ended(self, payload + 3, payload + 1) : IS_NOT_PLAIN;
}

static ReplyOutcome read_packet(PlainReply *self, const unsigned char *payload, size_t size) {
  uint64_t unused;
  if (size == 0 || size == PACKET_BYTES_MAX || payload[0] == ERROR) return IS_NOT_PLAIN;
  switch (self->next) {
  case AT_FIRST:
    if (payload[0] == OK) return read_ok(self, payload, size, &self->insert_id);
    self->next = AT_COLUMNS;
    return payload[0] != FILE_WANTED && read_lenenc(&payload, payload + size, &self->columns_left) ? GOES_ON : IS_NOT_PLAIN;
  case AT_COLUMNS:
    if (--self->columns_left == 0) self->next = self->deprecate_eof ? AT_ROWS : AT_COLUMNS_END;
    return GOES_ON;
  case AT_COLUMNS_END:
    self->next = AT_ROWS;
    return read_eof(self, payload, size) == IS_WHOLE ? GOES_ON : IS_NOT_PLAIN;
  default: /* a row that begins with END has more bytes than a packet */
    if (payload[0] != END) return GOES_ON;
    return self->deprecate_eof ? read_ok(self, payload, size, &unused) : read_eof(self, payload, size);
  }
}

ReplyOutcome follow_reply(PlainReply *self, const unsigned char *bytes, size_t size) {
  ReplyOutcome outcome = GOES_ON;
  while (outcome == GOES_ON && size - self->position >= HEADER_BYTES) {
    const unsigned char *packet = bytes + self->position;
    if (payload_size(packet) > size - self->position - HEADER_BYTES) break;
    self->position += HEADER_BYTES + payload_size(packet);
    outcome = read_packet(self, packet + HEADER_BYTES, payload_size(packet));
  }
  return outcome == IS_WHOLE && self->position < size ? IS_NOT_PLAIN : outcome;
}

/* past_rows(data, position): return the end of the plain row packets from `position` on. The last may extend past `data`. */
static PyObject *past_rows(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  char *bytes;
  Py_ssize_t end;
  if (number != 2) return PyErr_Format(PyExc_TypeError, "past_rows(data, position)");
  if (PyBytes_AsStringAndSize(given[0], &bytes, &end) < 0) return NULL;
  Py_ssize_t position = PyLong_AsSsize_t(given[1]);
  if (position < 0) return PyErr_Occurred() ? NULL : PyErr_Format(PyExc_ValueError, "the position is out of range");
  while (position < end - HEADER_BYTES) {
    const unsigned char *packet = (const unsigned char *)bytes + position;
    if (payload_size(packet) == PACKET_BYTES_MAX || packet[HEADER_BYTES] >= END) break;
    position += HEADER_BYTES + (Py_ssize_t)payload_size(packet);
  }
  return PyLong_FromSsize_t(position);
}

static PyMethodDef methods[] = {
    {"past_rows", (PyCFunction)(void (*)(void))past_rows, METH_FASTCALL, "Return the end of the packets that are plainly rows."},
    {NULL, NULL, 0, NULL},
};

int add_plain_replies(PyObject *module) { return PyModule_AddFunctions(module, methods); }
