/* A query node's worker thread, which relays commands and replies between an offloaded client socket and server socket.

   The client gets nothing of a reply until it is complete and plain. Whenever an offload ends, the event loop can thus
   continue as if it had sent the command itself and only now read the start of the reply. */
#include "durations.h"
#include "offload_worker.h"
#include "plain_reply.h"
#include "text_arguments.h"

enum { REPLY_BYTES_MAX = 256 * 1024, KEPT_BYTES_MAX = 32 * 1024, PARAMETERS_MAX = 0xFFFF };

/* A prepared statement, whose id on the server is `there`, or the texts that fit a template. */
typedef struct {
  uint32_t id, there;
  const char *template; /* points into the offload's `terms` */
  Py_ssize_t template_size;
  Buffer types; /* the parameter types that the client sent last */
  int is_read;
  Durations durations;
} Relayed;

typedef struct {
  Offload offload;
  Relayed *statements;
  Py_ssize_t count;
  int deprecate_eof;
  /* The command that awaits its reply: */
  Relayed *under_way;
  uint64_t began_us;
  Buffer payload; /* as the client sent it */
  Buffer reply;
  PlainReply following;
  /* From the replies already sent to the client: */
  unsigned status, warnings;
  uint64_t insert_id;
} RelayOffload;

typedef struct {
  OffloadWorker worker;
  _Atomic long long written;
  _Atomic double until_s; /* by CLOCK_MONOTONIC: no command begins later */
} RelayThread;

static PyTypeObject *RelayOffloadType;

/* --- the thread ---------------------------------------------------------------------------------------------------------- */

/* Return the offset of the byte that says whether parameter types follow. */
static size_t types_told_at(const Relayed *statement) { return EXECUTE_HEAD_BYTES + (statement->types.size / 2 + 7) / 8; }

static int is_relayed(const Relayed *statement, const unsigned char *payload, size_t size) {
  if (statement->template_size)
    return payload[0] == COM_QUERY && text_fits(statement->template, (size_t)statement->template_size, (const char *)payload + 1, size - 1);
  size_t at = types_told_at(statement);
  if (statement_executed(payload, size) != statement->id) return 0;
  return !statement->types.size || (size > at && (payload[at] == 0 || (payload[at] == 1 && size > at + statement->types.size)));
}

static Relayed *statement_of(RelayOffload *self, const unsigned char *payload, size_t size) {
  for (Py_ssize_t i = 0; i < self->count; i++)
    if (is_relayed(&self->statements[i], payload, size)) return &self->statements[i];
  return NULL;
}

static void make_it_the_servers(Relayed *statement, unsigned char *payload) {
  size_t at = types_told_at(statement);
  if (statement->types.size && payload[at]) memcpy(statement->types.data, payload + at + 1, statement->types.size);
  for (int i = 0; i < 4; i++) payload[1 + i] = (unsigned char)(statement->there >> 8 * i);
}

static int hand_on(RelayThread *thread, RelayOffload *self) {
  Room *room = &thread->worker.room;
  Received received = receive_command(&self->offload, room);
  if (received != HAS_COME) return received == NOTHING_YET;
  unsigned char *payload = room->command.data + HEADER_BYTES;
  size_t size = room->command.size - HEADER_BYTES;
  self->began_us = monotonic_us();
  Relayed *statement = (double)self->began_us / 1e6 < thread->until_s ? statement_of(self, payload, size) : NULL;
  self->payload.size = 0;
  if (statement != NULL) buffer_put(&self->payload, payload, size);
  if (statement == NULL || self->payload.failed) return leave_command(&self->offload, room);
  if (!statement->template_size) make_it_the_servers(statement, payload);
  self->under_way = statement;
  self->following = (PlainReply){.deprecate_eof = self->deprecate_eof};
  return is_sent(&self->offload.server, room, room->command.data, room->command.size);
}

static int hand_back(RelayThread *thread, RelayOffload *self) {
  self->status = self->following.status;
  self->warnings = self->following.warnings;
  if (self->following.insert_id) self->insert_id = self->following.insert_id;
  if (!self->under_way->is_read) thread->written++; /* counted before the client can try to read it from a replica */
  add_duration(&self->under_way->durations, self->began_us);
  self->under_way = NULL;
  int goes_on = is_sent(&self->offload.client, &thread->worker.room, self->reply.data, self->reply.size);
  self->reply.size = 0;
  if (self->reply.capacity > KEPT_BYTES_MAX) buffer_free(&self->reply);
  return goes_on;
}

static int follow(RelayThread *thread, RelayOffload *self) {
  Received received = receive(&self->offload.server, &thread->worker.room, RECEIVED_BYTES_MAX, &self->reply);
  if (received != HAS_COME) return received == NOTHING_YET;
  ReplyOutcome outcome = follow_reply(&self->following, self->reply.data, self->reply.size);
  return outcome == IS_WHOLE ? hand_back(thread, self) : outcome == GOES_ON && self->reply.size < REPLY_BYTES_MAX;
}

/* The event loop handles input out of turn: a client that does not wait for its reply, or a server that closes. */
static int serve(OffloadWorker *worker, Offload *offload, Line *line) {
  RelayOffload *self = (RelayOffload *)offload;
  if (self->under_way == NULL) return line == &offload->client && hand_on((RelayThread *)worker, self);
  return line == &offload->server && follow((RelayThread *)worker, self);
}

static void leave(Offload *offload) { (void)offload; }

/* --- RelayOffload ----------------------------------------------------------------------------------------------------------- */

static int read_statement(Relayed *self, PyObject *given) {
  const char *types;
  Py_ssize_t types_size;
  if (!PyTuple_Check(given)) return is_wrong("a statement is a tuple");
  if (!PyArg_ParseTuple(given, "IIy#y#p", &self->id, &self->there, &types, &types_size, &self->template, &self->template_size, &self->is_read))
    return 0;
  if (types_size % 2 || types_size > 2 * PARAMETERS_MAX || !self->id == !self->template_size)
    return is_wrong("two bytes of type for each parameter, and either a number or a template");
  if (types_size) buffer_put(&self->types, types, (size_t)types_size);
  return !self->types.failed || PyErr_NoMemory() != NULL;
}

static int read_own_terms(RelayOffload *self) {
  PyObject *socket, *generations, *tls, *statements;
  if (!PyArg_ParseTuple(self->offload.terms, "OOiOpIIO!", &socket, &generations, &self->offload.server.socket, &tls, &self->deprecate_eof,
                        &self->status, &self->warnings, &PyTuple_Type, &statements))
    return 0;
  if (self->offload.server.socket < 0) return is_wrong("the server has no socket");
  if (!read_tls(&self->offload.server.tls, tls)) return 0;
  self->statements = calloc((size_t)PyTuple_Size(statements) + 1, sizeof *self->statements);
  if (self->statements == NULL) return PyErr_NoMemory() != NULL;
  for (; self->count < PyTuple_Size(statements); self->count++)
    if (!read_statement(&self->statements[self->count], PyTuple_GetItem(statements, self->count))) return 0;
  return 1;
}

static PyObject *all_types(const RelayOffload *self) {
  PyObject *all = PyTuple_New(self->count);
  for (Py_ssize_t i = 0; all != NULL && i < self->count; i++) {
    PyObject *types = bytes_of(&self->statements[i].types);
    if (types == NULL || PyTuple_SetItem(all, i, types) < 0) Py_CLEAR(all);
  }
  return all;
}

static PyObject *RelayOffload_take_back(PyObject *object, PyObject *nothing) {
  (void)nothing;
  RelayOffload *self = (RelayOffload *)object;
  if (!take_back(&self->offload)) return NULL;
  Py_ssize_t under_way = self->under_way == NULL ? -1 : self->under_way - self->statements;
  return Py_BuildValue("NNNIIKnNNN", bytes_of(&self->offload.client.unsent), bytes_of(&self->offload.unanswered), all_types(self), self->status,
                       self->warnings, (unsigned long long)self->insert_id, under_way, bytes_of(&self->payload),
                       bytes_of(&self->offload.server.unsent), bytes_of(&self->reply));
}

static PyObject *RelayOffload_take_durations(PyObject *object, PyObject *nothing) {
  (void)nothing;
  RelayOffload *self = (RelayOffload *)object;
  PyObject *all = PyList_New(self->count);
  for (Py_ssize_t i = 0; all != NULL && i < self->count; i++) {
    PyObject *durations = take_durations(&self->statements[i].durations);
    if (durations == NULL || PyList_SetItem(all, i, durations) < 0) Py_CLEAR(all);
  }
  return all;
}

static void RelayOffload_dealloc(PyObject *object) {
  RelayOffload *self = (RelayOffload *)object;
  for (Py_ssize_t i = 0; i < self->count; i++) buffer_free(&self->statements[i].types);
  free(self->statements);
  buffer_free(&self->payload);
  buffer_free(&self->reply);
  free_offload(&self->offload);
}

static PyMethodDef RelayOffload_methods[] = {
    {"is_over", Offload_is_over, METH_NOARGS, "Return whether the thread has left the sockets to the event loop."},
    {"take_durations", RelayOffload_take_durations, METH_NOARGS, "Return the durations of each statement since the last call."},
    {"take_back", RelayOffload_take_back, METH_NOARGS, "Give the sockets back to the event loop, and return their state."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot RelayOffload_slots[] = {{Py_tp_dealloc, RelayOffload_dealloc}, {Py_tp_methods, RelayOffload_methods}, {0, NULL}};
static PyType_Spec RelayOffload_spec = {"fauna.native.library.RelayOffload", sizeof(RelayOffload), 0,
                                     Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, RelayOffload_slots};

/* --- RelayThread --------------------------------------------------------------------------------------------------------- */

static PyObject *RelayThread_offload_socket(PyObject *object, PyObject *terms) {
  Offload *offload = new_offload(RelayOffloadType, terms);
  if (offload != NULL && read_own_terms((RelayOffload *)offload)) return accept_socket((OffloadWorker *)object, offload);
  Py_XDECREF((PyObject *)offload);
  return NULL;
}

static PyObject *RelayThread_written(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromLongLong(((RelayThread *)object)->written);
}

static PyObject *RelayThread_allow_until(PyObject *object, PyObject *given) {
  double until_s = PyFloat_AsDouble(given);
  if (PyErr_Occurred()) return NULL;
  ((RelayThread *)object)->until_s = until_s;
  Py_RETURN_NONE;
}

static PyObject *RelayThread_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  close_worker((OffloadWorker *)object);
  Py_RETURN_NONE;
}

static PyObject *RelayThread_new(PyTypeObject *type, PyObject *arguments, PyObject *named) {
  (void)arguments, (void)named;
  OffloadWorker *self = (OffloadWorker *)PyType_GenericAlloc(type, 0);
  if (self != NULL && !begin_worker(self, serve, leave)) Py_CLEAR(self);
  return (PyObject *)self;
}

static void RelayThread_dealloc(PyObject *object) {
  close_worker((OffloadWorker *)object);
  free_worker((OffloadWorker *)object);
}

static PyMethodDef RelayThread_methods[] = {
    {"offload_socket", RelayThread_offload_socket, METH_VARARGS, "Return a RelayOffload, or None if the thread is full."},
    {"offloads", Worker_offloads, METH_NOARGS, "Return the number of offloads that are not taken back."},
    {"written", RelayThread_written, METH_NOARGS, "Return the total number of served statements that were not reads."},
    {"allow_until", RelayThread_allow_until, METH_O, "Set the time.monotonic() deadline after which no command begins."},
    {"close", RelayThread_close, METH_NOARGS, "Stop the thread."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot RelayThread_slots[] = {
    {Py_tp_new, RelayThread_new}, {Py_tp_dealloc, RelayThread_dealloc}, {Py_tp_methods, RelayThread_methods}, {0, NULL}};
static PyType_Spec RelayThread_spec = {"fauna.native.library.RelayThread", sizeof(RelayThread), 0, Py_TPFLAGS_DEFAULT, RelayThread_slots};

int add_relay_threads(PyObject *module) {
  RelayOffloadType = (PyTypeObject *)PyType_FromSpec(&RelayOffload_spec);
  return RelayOffloadType == NULL ? -1 : add_type(module, "RelayThread", &RelayThread_spec);
}
