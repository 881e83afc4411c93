/* https://mariadb.com/kb/en/result-set-packets/ */
#include "plain_reply.h"

#include "rows.h"

enum { OK = 0, FILE_WANTED = 0xFB, IS_NULL_CELL = 0xFB, END = 0xFE, ERROR = 0xFF, EOF_BYTES = 5 };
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

static int is_plain_row(const unsigned char *packet) { return payload_size(packet) < PACKET_BYTES_MAX && packet[HEADER_BYTES] < END; }

/* Read the arguments (data, position). Return the position, or -1 with an exception. */
static Py_ssize_t position_in(PyObject *const *given, char **bytes, Py_ssize_t *end) {
  if (PyBytes_AsStringAndSize(given[0], bytes, end) < 0) return -1;
  Py_ssize_t position = PyLong_AsSsize_t(given[1]);
  if (position < 0 && !PyErr_Occurred()) PyErr_Format(PyExc_ValueError, "the position is out of range");
  return position < 0 ? -1 : position;
}

/* past_rows(data, position): return the end of the plain row packets from `position` on. The last may extend past `data`. */
static PyObject *past_rows(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  char *bytes;
  Py_ssize_t end;
  if (number != 2) return PyErr_Format(PyExc_TypeError, "past_rows(data, position)");
  Py_ssize_t position = position_in(given, &bytes, &end);
  if (position < 0) return NULL;
  while (position < end - HEADER_BYTES) {
    const unsigned char *packet = (const unsigned char *)bytes + position;
    if (!is_plain_row(packet)) break;
    position += HEADER_BYTES + (Py_ssize_t)payload_size(packet);
  }
  return PyLong_FromSsize_t(position);
}

/* Return a tuple of the values in a text row's payload, as bytes or None. */
static PyObject *cells(const unsigned char *start, const unsigned char *end) {
  Py_ssize_t count = 0;
  uint64_t size;
  for (const unsigned char *at = start; at < end; count++) {
    if (*at == IS_NULL_CELL) at++;
    else if (read_lenenc(&at, end, &size) && size <= (uint64_t)(end - at)) at += size;
    else return PyErr_Format(PyExc_ValueError, "a row is truncated");
  }
  PyObject *row = PyTuple_New(count);
  for (Py_ssize_t i = 0; row != NULL && i < count; i++) {
    PyObject *cell;
    if (*start == IS_NULL_CELL) {
      start++;
      cell = Py_NewRef(Py_None);
    } else {
      read_lenenc(&start, end, &size);
      cell = PyBytes_FromStringAndSize((const char *)start, (Py_ssize_t)size);
      start += size;
    }
    if (cell == NULL || PyTuple_SetItem(row, i, cell) < 0) Py_CLEAR(row);
  }
  return row;
}

static PyObject *cells_of(PyObject *module, PyObject *payload) {
  (void)module;
  char *bytes;
  Py_ssize_t size;
  if (PyBytes_AsStringAndSize(payload, &bytes, &size) < 0) return NULL;
  return cells((const unsigned char *)bytes, (const unsigned char *)bytes + size);
}

/* take_rows(data, position, rows): append the values of the whole packets that `past_rows` passes, and return their end. */
static PyObject *take_rows(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  char *bytes;
  Py_ssize_t end;
  if (number != 3 || !PyList_Check(given[2])) return PyErr_Format(PyExc_TypeError, "take_rows(data, position, rows)");
  Py_ssize_t position = position_in(given, &bytes, &end);
  if (position < 0) return NULL;
  while (position < end - HEADER_BYTES) {
    const unsigned char *packet = (const unsigned char *)bytes + position, *payload = packet + HEADER_BYTES;
    if (!is_plain_row(packet) || (Py_ssize_t)payload_size(packet) > end - position - HEADER_BYTES) break;
    PyObject *row = cells(payload, payload + payload_size(packet));
    int appended = row == NULL ? -1 : PyList_Append(given[2], row);
    Py_XDECREF(row);
    if (appended < 0) return NULL;
    position += HEADER_BYTES + (Py_ssize_t)payload_size(packet);
  }
  return PyLong_FromSsize_t(position);
}

static PyMethodDef methods[] = {
    {"cells_of", cells_of, METH_O, "Return the values in the payload of a text row; None is NULL."},
    {"take_rows", (PyCFunction)(void (*)(void))take_rows, METH_FASTCALL, "Decode the packets that are plainly rows."},
    {"past_rows", (PyCFunction)(void (*)(void))past_rows, METH_FASTCALL, "Return the end of the packets that are plainly rows."},
    {NULL, NULL, 0, NULL},
};

int add_plain_replies(PyObject *module) { return PyModule_AddFunctions(module, methods); }
