/* Encoders of the replies to short statements.
   https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_basic_response_packets.html */
#include "rows.h"

enum { END = 0xFE, SESSION_STATE_CHANGED = 1 << 14, WARNINGS_MAX = 0xFFFF, OK_HEAD_BYTES_MAX = 48 };

static unsigned char *put_number(unsigned char *at, uint64_t number, int bytes) {
  for (int i = 0; i < bytes; i++) *at++ = (unsigned char)(number >> 8 * i);
  return at;
}

static unsigned char *put_lenenc(unsigned char *at, uint64_t number) {
  if (number < 251) return put_number(at, number, 1);
  *at++ = number >> 16 == 0 ? 0xFC : number >> 24 == 0 ? 0xFD : 0xFE;
  return put_number(at, number, number >> 16 == 0 ? 2 : number >> 24 == 0 ? 3 : 8);
}

static unsigned char *put_header(unsigned char *at, size_t size, uint64_t sequence) {
  return put_number(put_number(at, size, 3), sequence, 1);
}

static unsigned char *put_eof(unsigned char *at, uint64_t sequence, uint64_t status, uint64_t warnings, int as_ok) {
  at = put_number(put_header(at, as_ok ? 7 : 5, sequence), END, as_ok ? 3 : 1);
  if (warnings > WARNINGS_MAX) warnings = WARNINGS_MAX;
  return as_ok ? put_number(put_number(at, status, 2), warnings, 2) : put_number(put_number(at, warnings, 2), status, 2);
}

static int read_numbers(PyObject *const *given, uint64_t *numbers, int count) {
  for (int i = 0; i < count; i++) numbers[i] = PyLong_AsUnsignedLongLongMask(given[i]);
  return !PyErr_Occurred();
}

/* ok_packet(sequence, affected_rows, insert_id, status, warnings, info="", session_state=b"") */
static PyObject *ok_packet(PyObject *module, PyObject *const *given, Py_ssize_t count) {
  (void)module;
  enum { SEQUENCE, AFFECTED, INSERT_ID, STATUS, WARNINGS, INFO, STATE };
  uint64_t n[INFO];
  const char *info = "";
  char *state = "";
  Py_ssize_t info_size = 0, state_size = 0;
  if (count < INFO || count > STATE + 1) return PyErr_Format(PyExc_TypeError, "ok_packet takes five to seven arguments");
  if (!read_numbers(given, n, INFO) || (count > INFO && (info = PyUnicode_AsUTF8AndSize(given[INFO], &info_size)) == NULL) ||
      (count > STATE && PyBytes_AsStringAndSize(given[STATE], &state, &state_size) < 0))
    return NULL;
  unsigned char head[OK_HEAD_BYTES_MAX] = {0}, *at = put_lenenc(put_lenenc(head + HEADER_BYTES + 1, n[AFFECTED]), n[INSERT_ID]);
  at = put_number(at, n[STATUS] | (state_size ? SESSION_STATE_CHANGED : 0), 2);
  at = put_number(at, n[WARNINGS] > WARNINGS_MAX ? WARNINGS_MAX : n[WARNINGS], 2);
  if (info_size || state_size) at = put_lenenc(at, (uint64_t)info_size);
  Py_ssize_t head_size = at - head, size = head_size + info_size + state_size;
  if (size - HEADER_BYTES >= PACKET_BYTES_MAX) return PyErr_Format(PyExc_ValueError, "an OK packet is too long");
  put_header(head, (size_t)(size - HEADER_BYTES), n[SEQUENCE]);
  PyObject *packet = PyBytes_FromStringAndSize(NULL, size);
  if (packet == NULL) return NULL;
  char *out = PyBytes_AsString(packet);
  memcpy(out, head, (size_t)head_size);
  memcpy(out + head_size, info, (size_t)info_size);
  memcpy(out + head_size + info_size, state, (size_t)state_size);
  return packet;
}

/* result_set(head, deprecate_eof, first, rows, count, status, warnings): the definitions in `head`, the `count` packets in `rows`
   whose first has the sequence id `first`, and the EOF packets. */
static PyObject *result_set(PyObject *module, PyObject *const *given, Py_ssize_t count) {
  (void)module;
  enum { DEPRECATES, FIRST, COUNT, STATUS, WARNINGS, NUMBERS };
  uint64_t n[NUMBERS];
  char *head, *rows;
  Py_ssize_t head_size, rows_size;
  if (count != 2 + NUMBERS) return PyErr_Format(PyExc_TypeError, "result_set takes seven arguments");
  if (PyBytes_AsStringAndSize(given[0], &head, &head_size) < 0 || PyBytes_AsStringAndSize(given[3], &rows, &rows_size) < 0 ||
      !read_numbers(given + 1, n, COUNT) || !read_numbers(given + 4, n + COUNT, NUMBERS - COUNT))
    return NULL;
  PyObject *all = PyBytes_FromStringAndSize(NULL, head_size + rows_size + (n[DEPRECATES] ? HEADER_BYTES + 7 : 2 * (HEADER_BYTES + 5)));
  if (all == NULL) return NULL;
  unsigned char *at = (unsigned char *)memcpy(PyBytes_AsString(all), head, (size_t)head_size) + head_size;
  if (!n[DEPRECATES]) at = put_eof(at, n[FIRST] - 1, n[STATUS], n[WARNINGS], 0);
  memcpy(at, rows, (size_t)rows_size);
  put_eof(at + rows_size, n[FIRST] + n[COUNT], n[STATUS], n[WARNINGS], n[DEPRECATES] != 0);
  return all;
}

static PyMethodDef functions[] = {
    {"ok_packet", (PyCFunction)(void (*)(void))ok_packet, METH_FASTCALL, "Build a framed OK packet."},
    {"result_set", (PyCFunction)(void (*)(void))result_set, METH_FASTCALL, "Build a whole result set around encoded rows."},
    {NULL, NULL, 0, NULL},
};

int add_replies(PyObject *module) { return PyModule_AddFunctions(module, functions); }
