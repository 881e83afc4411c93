/* A query node's worker thread, which relays commands and replies between an offloaded client socket and server socket.
   On a cluster with several shards there is a server socket for each, and a command's integer shard key chooses one.

   The client gets nothing of a reply until it is complete and plain. Whenever an offload ends, the event loop can thus
   continue as if it had sent the command itself and only now read the start of the reply.

   A command that may commit changes gets a commit stamp, by the rules of `fauna.router.backend.session`. */
#include "module.h"
#ifdef FAUNA_LINUX

#include "durations.h"
#include "offload_worker.h"
#include "plain_reply.h"
#include "text_arguments.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

enum { REPLY_BYTES_MAX = 256 * 1024, KEPT_BYTES_MAX = 32 * 1024, PARAMETERS_MAX = 0xFFFF, SLOT_BITS = 14 };
enum { IN_TRANSACTION = 1, AUTOCOMMIT = 2 };
enum { TIME_HOLE = 1, COUNT_HOLE = 2 }; /* as in `fauna.cluster.chain.stamp` */

/* A prepared statement, whose id on each server is in `there` (0 if it has none), or the texts that fit a template. */
typedef struct {
  uint32_t id, there[SERVERS_MAX];
  int key;           /* the argument that is the shard key, or -1 for the first server */
  const char *codes; /* with several shards, those of a prepared statement's arguments; points into `terms` */
  const char *template; /* points into the offload's `terms` */
  Py_ssize_t template_size;
  Buffer types; /* the parameter types that the client sent last */
  int is_read, writes, commits;
  Durations durations;
} Relayed;

typedef struct {
  Offload offload;
  Relayed *statements;
  Py_ssize_t count;
  int deprecate_eof;
  const unsigned char *owners; /* the shard of each slot, or NULL for a single server; points into `terms` */
  Line more[SERVERS_MAX - 1];
  int shard; /* the server that got the last command, or -1 */
  const char *savepoint, *comment; /* the templates of stamps, or empty; they point into `terms` */
  unsigned long long tags;         /* the count in the session's last tag */
  int needs_stamp;                 /* the open transaction has written */
  /* The command that awaits its reply: */
  Relayed *under_way;
  int is_stamping; /* the command is not sent yet, and the reply is that of its savepoint */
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
static size_t types_flag_at(const Relayed *statement) { return EXECUTE_HEAD_BYTES + (statement->types.size / 2 + 7) / 8; }

/* TINY, SHORT, LONG or LONGLONG: some drivers choose among them by the value. */
static int is_integer_type(unsigned char code) { return (code >= 1 && code <= 3) || code == 8; }

/* Return whether the verdict that lets the statement pass through also holds for these parameter types. */
static int has_judged_types(const Relayed *statement, const unsigned char *sent) {
  const unsigned char *known = (const unsigned char *)statement->types.data;
  for (size_t i = 0; i < statement->types.size; i += 2)
    if (sent[i + 1] != known[i + 1] || (sent[i] != known[i] && !(is_integer_type(sent[i]) && is_integer_type(known[i])))) return 0;
  return 1;
}

static int is_relayed(const Relayed *statement, const unsigned char *payload, size_t size) {
  if (statement->template_size)
    return payload[0] == COM_QUERY && text_fits(statement->template, (size_t)statement->template_size, (const char *)payload + 1, size - 1);
  size_t at = types_flag_at(statement);
  if (statement_executed(payload, size) != statement->id) return 0;
  if (!statement->types.size || (size > at && payload[at] == 0)) return 1;
  return size > at + statement->types.size && payload[at] == 1 && has_judged_types(statement, payload + at + 1);
}

static Relayed *statement_of(RelayOffload *self, const unsigned char *payload, size_t size) {
  for (Py_ssize_t i = 0; i < self->count; i++)
    if (is_relayed(&self->statements[i], payload, size)) return &self->statements[i];
  return NULL;
}

/* As `fauna.catalog.shard_slots` computes it. */
static size_t slot_of_integer(int64_t value) {
  uint64_t mixed = (uint64_t)value * 0x9E3779B97F4A7C15u;
  return (size_t)(((mixed ^ mixed >> 32) * 0xBF58476D1CE4E5B9u) >> (64 - SLOT_BITS));
}

/* Read the shard key of a command. Return 0 if it is not available, or if the parameter types are not those of all servers. */
static int read_key(const Relayed *statement, const unsigned char *payload, size_t size, Argument *key) {
  const char *bytes = (const char *)payload;
  TextArguments text = {statement->template, statement->template + statement->template_size, bytes + 1, bytes + size};
  Arguments packet;
  if (statement->id && !begin_arguments(&packet, bytes, size, statement->codes, (const char *)statement->types.data, statement->types.size / 2))
    return 0;
  for (int place = 0; place <= statement->key; place++)
    if (statement->id ? !next_argument(&packet, key) : next_text_argument(&text, key) != HAS_ARGUMENT) return 0;
  return 1;
}

/* Return the server for a command, or -1 to leave the command to the event loop. */
static int shard_of(RelayOffload *self, const Relayed *statement, const unsigned char *payload, size_t size) {
  if (self->owners == NULL) return 0;
  Argument key = {.kind = IS_NULL};
  if (!read_key(statement, payload, size, &key) || (statement->key >= 0 && key.kind != IS_INTEGER)) return -1;
  int shard = statement->key < 0 ? 0 : self->owners[slot_of_integer(key.integer)];
  if (shard > self->offload.more_count || line_at(&self->offload, 1 + shard)->socket < 0) return -1;
  return !statement->id || statement->there[shard] ? shard : -1;
}

static Line *server_of(RelayOffload *self) { return line_at(&self->offload, self->shard < 0 ? 1 : 1 + self->shard); }

static void make_it_the_servers(Relayed *statement, int shard, unsigned char *payload) {
  size_t at = types_flag_at(statement);
  if (statement->types.size && payload[at]) memcpy(statement->types.data, payload + at + 1, statement->types.size);
  for (int i = 0; i < 4; i++) payload[1 + i] = (unsigned char)(statement->there[shard] >> 8 * i);
}

/* Send `room->command`, after setting its header. */
static int is_requested(RelayOffload *self, Room *room) {
  Buffer *command = &room->command;
  self->following = (PlainReply){.deprecate_eof = self->deprecate_eof};
  if (command->failed) {
    keep_for_loop(server_of(self), command, NULL, 0); /* the event loop then finds the connection lost */
    return 0;
  }
  for (int i = 0; i < HEADER_BYTES; i++) command->data[i] = (unsigned char)((command->size - HEADER_BYTES) >> 8 * i);
  return is_sent(server_of(self), room, command->data, command->size);
}

static void begin_command(Buffer *command, unsigned char code) {
  command->size = 0;
  command->failed = 0;
  buffer_put(command, (unsigned char[HEADER_BYTES + 1]){[HEADER_BYTES] = code}, HEADER_BYTES + 1);
}

static void put_stamp(RelayOffload *self, Buffer *command, const char *template) {
  struct timespec now;
  char number[24];
  clock_gettime(CLOCK_REALTIME, &now);
  self->tags++;
  for (; *template; template++) {
    int size = *template == TIME_HOLE    ? snprintf(number, sizeof number, "%" PRId64, (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000)
               : *template == COUNT_HOLE ? snprintf(number, sizeof number, "%012llx", self->tags)
                                         : 0;
    buffer_put(command, size ? number : template, size ? (size_t)size : 1);
  }
}

/* Tell whether a statement commits its own changes, so that its text must carry the stamp. */
static int needs_comment(const RelayOffload *self, const Relayed *statement) {
  return *self->comment && statement->writes && (self->status & (IN_TRANSACTION | AUTOCOMMIT)) == AUTOCOMMIT;
}

static int send_command(RelayOffload *self, Room *room) {
  Relayed *statement = self->under_way;
  begin_command(&room->command, self->payload.data[0]);
  if (needs_comment(self, statement)) put_stamp(self, &room->command, self->comment);
  buffer_put(&room->command, self->payload.data + 1, self->payload.size - 1);
  if (!statement->template_size && !room->command.failed) make_it_the_servers(statement, self->shard, room->command.data + HEADER_BYTES);
  return is_requested(self, room);
}

static int hand_on(RelayThread *thread, RelayOffload *self) {
  Room *room = &thread->worker.room;
  Received received = receive_command(&self->offload, room);
  if (received != HAS_COME) return received == NOTHING_YET;
  unsigned char *payload = room->command.data + HEADER_BYTES;
  size_t size = room->command.size - HEADER_BYTES;
  self->began_us = monotonic_us();
  Relayed *statement = (double)self->began_us / 1e6 < thread->until_s ? statement_of(self, payload, size) : NULL;
  if (statement != NULL && !statement->template_size && needs_comment(self, statement)) statement = NULL; /* it is prepared again */
  int shard = statement != NULL ? shard_of(self, statement, payload, size) : -1;
  self->payload.size = 0;
  if (shard >= 0) buffer_put(&self->payload, payload, size);
  if (shard < 0 || self->payload.failed) return leave_command(&self->offload, room);
  self->shard = shard;
  self->under_way = statement;
  int has_written = self->needs_stamp && self->status & IN_TRANSACTION;
  self->is_stamping = *self->savepoint && statement->commits && has_written;
  self->needs_stamp = statement->writes || (has_written && !statement->commits);
  if (!self->is_stamping) return send_command(self, room);
  begin_command(&room->command, COM_QUERY);
  put_stamp(self, &room->command, self->savepoint);
  return is_requested(self, room);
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
  Received received = receive(server_of(self), &thread->worker.room, RECEIVED_BYTES_MAX, &self->reply);
  if (received != HAS_COME) return received == NOTHING_YET;
  ReplyOutcome outcome = follow_reply(&self->following, self->reply.data, self->reply.size);
  if (outcome == IS_WHOLE && self->is_stamping) {
    self->is_stamping = 0;
    self->reply.size = 0;
    return send_command(self, &thread->worker.room);
  }
  return outcome == IS_WHOLE ? hand_back(thread, self) : outcome == GOES_ON && self->reply.size < REPLY_BYTES_MAX;
}

/* The event loop handles input out of turn: a client that does not wait for its reply, or a server that closes. */
static int serve(OffloadWorker *worker, Offload *offload, Line *line) {
  RelayOffload *self = (RelayOffload *)offload;
  if (self->under_way == NULL) return line == &offload->client && hand_on((RelayThread *)worker, self);
  return line == server_of(self) && follow((RelayThread *)worker, self);
}

static void leave(Offload *offload) { (void)offload; }

/* --- RelayOffload ----------------------------------------------------------------------------------------------------------- */

static int read_statement(Relayed *self, PyObject *given) {
  const char *types, *others;
  Py_ssize_t types_size, codes_size, others_size;
  if (!PyTuple_Check(given)) return is_wrong("a statement is a tuple");
  if (!PyArg_ParseTuple(given, "IIy#y#piy#y#pp", &self->id, &self->there[0], &types, &types_size, &self->template, &self->template_size,
                        &self->is_read, &self->key, &self->codes, &codes_size, &others, &others_size, &self->writes, &self->commits))
    return 0;
  if (others_size % 4 || others_size >= 4 * SERVERS_MAX) return is_wrong("four bytes of id for each further server");
  for (Py_ssize_t i = 0; i < others_size / 4; i++) self->there[1 + i] = four_bytes((const unsigned char *)others + 4 * i);
  if (self->id && self->key >= 0 && (2 * codes_size != types_size || self->key >= codes_size)) return is_wrong("the key needs a code for each parameter");
  if (types_size % 2 || types_size > 2 * PARAMETERS_MAX || !self->id == !self->template_size)
    return is_wrong("two bytes of type for each parameter, and either a number or a template");
  if (types_size) buffer_put(&self->types, types, (size_t)types_size);
  return !self->types.failed || PyErr_NoMemory() != NULL;
}

static int read_shards(RelayOffload *self, PyObject *owners, PyObject *servers) {
  if (PyBytes_Size(owners) == 0) return self->offload.server.socket >= 0 || is_wrong("the server has no socket");
  if (PyBytes_Size(owners) != 1 << SLOT_BITS || PyTuple_Size(servers) >= SERVERS_MAX) return is_wrong("an owner for each slot, and few servers");
  self->owners = (const unsigned char *)PyBytes_AsString(owners);
  self->offload.more = self->more;
  for (; self->offload.more_count < PyTuple_Size(servers); self->offload.more_count++) {
    PyObject *given = PyTuple_GetItem(servers, self->offload.more_count), *tls;
    Line *line = &self->more[self->offload.more_count];
    if (!PyTuple_Check(given)) return is_wrong("a server is a tuple");
    if (!PyArg_ParseTuple(given, "iO", &line->socket, &tls) || !read_tls(&line->tls, tls)) return 0;
  }
  return 1;
}

static int read_own_terms(RelayOffload *self) {
  PyObject *socket, *generations, *tls, *statements, *owners, *servers;
  self->shard = -1;
  if (!PyArg_ParseTuple(self->offload.terms, "OOiOpIIO!SO!(yyK)", &socket, &generations, &self->offload.server.socket, &tls, &self->deprecate_eof,
                        &self->status, &self->warnings, &PyTuple_Type, &statements, &owners, &PyTuple_Type, &servers,
                        &self->savepoint, &self->comment, &self->tags))
    return 0;
  if (!read_tls(&self->offload.server.tls, tls) || !read_shards(self, owners, servers)) return 0;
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
  return Py_BuildValue("NNNIIKnNNNiNNK", bytes_of(&self->offload.client.unsent), bytes_of(&self->offload.unanswered), all_types(self), self->status,
                       self->warnings, (unsigned long long)self->insert_id, under_way, bytes_of(&self->payload),
                       bytes_of(&server_of(self)->unsent), bytes_of(&self->reply), self->shard, PyBool_FromLong(self->needs_stamp),
                       PyBool_FromLong(self->is_stamping), self->tags);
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
  for (int i = 0; i < SERVERS_MAX - 1; i++) buffer_free(&self->more[i].unsent);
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

#endif
