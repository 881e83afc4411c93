#include "loan.h"

#include "packet_arguments.h"

#include <sys/socket.h>

enum { FLAGS_AT = 5 };

int is_wrong(const char *what) {
  PyErr_SetString(PyExc_ValueError, what);
  return 0;
}

static int read_ground(Ground *self, PyObject *given) {
  if (!PyTuple_Check(given)) return is_wrong("a ground is a tuple");
  return PyArg_ParseTuple(given, "O!K", GenerationType, &self->generation, &self->number);
}

static int read_terms(Loan *self, PyObject *socket, PyObject *grounds) {
  PyObject *bell;
  Py_ssize_t payload_bytes_max;
  if (!PyTuple_Check(socket) || !PyTuple_Check(grounds)) return is_wrong("the socket and the grounds are tuples");
  if (!PyArg_ParseTuple(socket, "iOn", &self->client, &bell, &payload_bytes_max)) return 0;
  if ((self->bell = PyObject_AsFileDescriptor(bell)) < 0) return 0; /* it is open as long as `terms` has the bell */
  if (PyTuple_Size(grounds) > GROUNDS_MAX) return is_wrong("too many grounds");
  self->payload_bytes_max = (size_t)payload_bytes_max;
  for (; self->ground_count < PyTuple_Size(grounds); self->ground_count++)
    if (!read_ground(&self->grounds[self->ground_count], PyTuple_GetItem(grounds, self->ground_count))) return 0;
  return 1;
}

Loan *new_loan(PyTypeObject *type, PyObject *terms) {
  PyObject *grounds = PyTuple_GetItem(terms, 1);
  Loan *self = grounds == NULL ? NULL : (Loan *)PyType_GenericAlloc(type, 0);
  if (self == NULL) return NULL;
  self->terms = Py_NewRef(terms);
  self->server = -1;
  if (!read_terms(self, PyTuple_GetItem(terms, 0), grounds)) Py_CLEAR(self);
  return self;
}

void free_loan(Loan *self) {
  PyTypeObject *type = Py_TYPE((PyObject *)self);
  buffer_free(&self->unsent);
  buffer_free(&self->unanswered);
  Py_XDECREF(self->terms);
  PyObject_Free(self);
  Py_DECREF(type);
}

int is_free_command(const Loan *self, const unsigned char *bytes, size_t size) {
  if (size <= PACKET_HEADER_BYTES || size - PACKET_HEADER_BYTES > self->payload_bytes_max) return 0;
  if (four_bytes(bytes) != size - PACKET_HEADER_BYTES) return 0; /* with the length goes the packet's id, which is 0 */
  for (Py_ssize_t i = 0; i < self->ground_count; i++)
    if (self->grounds[i].generation->number != self->grounds[i].number) return 0;
  return 1;
}

uint32_t statement_executed(const unsigned char *payload, size_t size) {
  return payload[0] == COM_STMT_EXECUTE && size >= EXECUTE_HEAD_BYTES && payload[FLAGS_AT] == 0 ? four_bytes(payload + 1) : 0;
}

void leave_to_loop(Loan *self, Buffer *kept, const unsigned char *bytes, size_t size) {
  buffer_put(kept, bytes, size);
  if (kept->failed) shutdown(self->client, SHUT_RDWR);
}

int is_sent(Loan *self, int socket, const unsigned char *bytes, size_t size, Buffer *unsent) {
  ssize_t sent = send(socket, bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL);
  size_t gone = sent > 0 ? (size_t)sent : 0;
  if (gone < size) leave_to_loop(self, unsent, bytes + gone, size - gone);
  return gone == size;
}

PyObject *bytes_of(const Buffer *buffer) { return PyBytes_FromStringAndSize((const char *)buffer->data, (Py_ssize_t)buffer->size); }

PyObject *Loan_is_over(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyBool_FromLong(((Loan *)object)->is_over);
}
