#include "module.h"
#ifdef FAUNA_LINUX

#include "offload.h"

#include "packet_arguments.h"

#include <errno.h>
#include <sys/socket.h>

enum { FLAGS_AT = 5 };

int is_wrong(const char *what) {
  PyErr_SetString(PyExc_ValueError, what);
  return 0;
}

static int read_generation_check(GenerationCheck *self, PyObject *given) {
  if (!PyTuple_Check(given)) return is_wrong("a generation check must be a tuple");
  return PyArg_ParseTuple(given, "O!K", GenerationType, &self->generation, &self->number);
}

static int read_terms(Offload *self, PyObject *socket, PyObject *generations) {
  PyObject *notifier, *tls;
  Py_ssize_t payload_bytes_max;
  if (!PyTuple_Check(socket) || !PyTuple_Check(generations)) return is_wrong("the socket and the generation checks must be tuples");
  if (!PyArg_ParseTuple(socket, "iOOn", &self->client.socket, &tls, &notifier, &payload_bytes_max) || !read_tls(&self->client.tls, tls))
    return 0;
  if ((self->notifier = PyObject_AsFileDescriptor(notifier)) < 0) return 0; /* open as long as `terms` holds the notifier */
  if (PyTuple_Size(generations) > GENERATIONS_MAX) return is_wrong("too many generation checks");
  self->payload_bytes_max = (size_t)payload_bytes_max;
  for (; self->generation_check_count < PyTuple_Size(generations); self->generation_check_count++)
    if (!read_generation_check(&self->generations[self->generation_check_count], PyTuple_GetItem(generations, self->generation_check_count))) return 0;
  return 1;
}

Offload *new_offload(PyTypeObject *type, PyObject *terms) {
  PyObject *generations = PyTuple_GetItem(terms, 1);
  Offload *self = generations == NULL ? NULL : (Offload *)PyType_GenericAlloc(type, 0);
  if (self == NULL) return NULL;
  self->terms = Py_NewRef(terms);
  self->server.socket = -1;
  if (!read_terms(self, PyTuple_GetItem(terms, 0), generations)) Py_CLEAR(self);
  return self;
}

void free_offload(Offload *self) {
  PyTypeObject *type = Py_TYPE((PyObject *)self);
  buffer_free(&self->client.unsent);
  buffer_free(&self->server.unsent);
  buffer_free(&self->unanswered);
  Py_XDECREF(self->terms);
  PyObject_Free(self);
  Py_DECREF(type);
}

Received receive(Line *self, Room *room, size_t bytes_max, Buffer *plain) {
  ssize_t size = recv(self->socket, room->received, bytes_max, MSG_DONTWAIT);
  if (size <= 0) return size < 0 && errno == EAGAIN ? NOTHING_YET : IS_THE_LOOPS;
  if (self->tls == NULL) buffer_put(plain, room->received, (size_t)size);
  if ((self->tls == NULL || open_records(self->tls, room->received, (size_t)size, plain)) && !plain->failed) return HAS_COME;
  shutdown(self->socket, plain->failed ? SHUT_RDWR : SHUT_RD);
  return IS_THE_LOOPS;
}

void keep_for_loop(const Line *line, Buffer *kept, const unsigned char *bytes, size_t size) {
  if (size) buffer_put(kept, bytes, size);
  if (kept->failed) shutdown(line->socket, SHUT_RDWR);
}

int is_sent(Line *self, Room *room, const unsigned char *bytes, size_t size) {
  if (self->tls != NULL) {
    if (!seal_records(self->tls, bytes, size, &room->records)) {
      shutdown(self->socket, SHUT_RDWR);
      return 0;
    }
    bytes = room->records.data;
    size = room->records.size;
  }
  ssize_t sent = send(self->socket, bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL);
  size_t gone = sent > 0 ? (size_t)sent : 0;
  keep_for_loop(self, &self->unsent, bytes + gone, size - gone);
  return gone == size;
}

static int is_free_command(const Offload *self, const unsigned char *bytes, size_t size) {
  if (size <= HEADER_BYTES || size - HEADER_BYTES > self->payload_bytes_max) return 0;
  if (four_bytes(bytes) != size - HEADER_BYTES) return 0; /* this also checks that the sequence id is 0 */
  for (Py_ssize_t i = 0; i < self->generation_check_count; i++)
    if (self->generations[i].generation->number != self->generations[i].number) return 0;
  return 1;
}

Received receive_command(Offload *self, Room *room) {
  room->command.size = 0;
  room->command.failed = 0;
  Received received = receive(&self->client, room, COMMAND_BYTES_MAX, &room->command);
  if (received == NOTHING_YET || (received == HAS_COME && is_free_command(self, room->command.data, room->command.size))) return received;
  leave_command(self, room);
  return IS_THE_LOOPS;
}

int leave_command(Offload *self, const Room *room) {
  keep_for_loop(&self->client, &self->unanswered, room->command.data, room->command.size);
  return 0;
}

uint32_t statement_executed(const unsigned char *payload, size_t size) {
  return payload[0] == COM_STMT_EXECUTE && size >= EXECUTE_HEAD_BYTES && payload[FLAGS_AT] == 0 ? four_bytes(payload + 1) : 0;
}

PyObject *bytes_of(const Buffer *buffer) { return PyBytes_FromStringAndSize((const char *)buffer->data, (Py_ssize_t)buffer->size); }

PyObject *Offload_is_over(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyBool_FromLong(((Offload *)object)->is_over);
}

#endif
