/* A worker thread of a data node's proxy, which copies bytes between a query node's socket and a MariaDB server's.

   It applies none of the proxy's rules (`fauna.cluster.proxy.sessions`). It passes bytes on only while no rule could concern
   them, and otherwise ends the offload and leaves them to the event loop. It checks the fence after it has received the bytes,
   so whatever it passes on was produced while the fence was open.

   A socket is not read while the other one has unsent bytes, so an offload holds at most one read in each direction. */
#include "module.h"
#ifdef FAUNA_LINUX

#include "offload_worker.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>

enum { COM_QUIT = 1, COM_STMT_SEND_LONG_DATA = 0x18, COM_STMT_CLOSE = 0x19 };
enum { COM_PROXY = 0xE0, USE_VERSION = 1, PROXY_COMMAND_BYTES = HEADER_BYTES + 10 }; /* see `fauna.cluster.proxy.protocol` */
#define UNCHECKED UINT64_MAX

/* The conditions that all sessions of a proxy share. */
typedef struct {
  PyObject_HEAD
  _Atomic double open_until_s; /* by CLOCK_BOOTTIME */
  _Atomic int draining;
  _Atomic uint64_t catalog_version;
} ProxyFence;

typedef struct {
  Offload offload;
  const ProxyFence *fence; /* owned by the offload's `terms` */
  /* As in `fauna.cluster.proxy.relay_threads.Position`: */
  size_t left;
  int continues, in_file;
  _Atomic int answered;
  uint64_t version, running_version;
  Buffer from_server; /* bytes that the event loop must still process */
  uint32_t client_events, server_events;
} ProxyOffload;

static PyTypeObject *ProxyFenceType, *ProxyOffloadType;

/* --- the thread ---------------------------------------------------------------------------------------------------------- */

static int is_open(const ProxyFence *fence) {
  struct timespec now;
  clock_gettime(CLOCK_BOOTTIME, &now);
  return (double)now.tv_sec + (double)now.tv_nsec / 1e9 < fence->open_until_s;
}

/* Return whether these first bytes of a statement could begin a KILL. */
static int may_kill(const unsigned char *text, size_t size) {
  size_t at = 0;
  while (at < size && (text[at] == ' ' || (text[at] >= '\t' && text[at] <= '\r'))) at++;
  return at == size || text[at] == 'K' || text[at] == 'k';
}

/* Record the start of a command, given the payload that has arrived. Return 0 if the command is for the event loop. */
static int begin_command(ProxyOffload *self, const unsigned char *payload, size_t size) {
  if (size == 0 || payload[0] == COM_PROXY) return 0;
  if (payload[0] == COM_QUIT || payload[0] == COM_STMT_SEND_LONG_DATA || payload[0] == COM_STMT_CLOSE) return 1;
  if (self->version < self->fence->catalog_version || (payload[0] == COM_QUERY && may_kill(payload + 1, size - 1))) return 0;
  self->answered = 0;
  self->running_version = self->version;
  return 1;
}

/* Enter the packet that begins with these bytes. Return 0 if it is for the event loop. */
static int begin_packet(ProxyOffload *self, const unsigned char *bytes, size_t size) {
  if (size < HEADER_BYTES) return 0;
  size_t payload_size = four_bytes(bytes) & PACKET_BYTES_MAX, arrived = size - HEADER_BYTES;
  if (!self->continues) {
    if (self->in_file || bytes[3] || !payload_size) self->in_file = payload_size > 0;
    else if (!begin_command(self, bytes + HEADER_BYTES, arrived < payload_size ? arrived : payload_size)) return 0;
  }
  self->left = HEADER_BYTES + payload_size;
  self->continues = payload_size == PACKET_BYTES_MAX;
  return 1;
}

/* If the bytes begin with a whole USE_VERSION command, record its version and return 1. */
static int takes_version(ProxyOffload *self, const unsigned char *bytes, size_t size) {
  if (self->left || self->continues || self->in_file || size < PROXY_COMMAND_BYTES) return 0;
  if (four_bytes(bytes) != PROXY_COMMAND_BYTES - HEADER_BYTES || bytes[4] != COM_PROXY || bytes[5] != USE_VERSION) return 0;
  self->version = four_bytes(bytes + 6) | (uint64_t)four_bytes(bytes + 10) << 32;
  return 1;
}

/* Move the bytes for the server to the front, and set `passed` to their number. Return the offset at which the bytes for the
   event loop begin. */
static size_t sort_commands(ProxyOffload *self, unsigned char *bytes, size_t size, size_t *passed) {
  size_t at = 0;
  while (at < size) {
    if (takes_version(self, bytes + at, size - at)) {
      at += PROXY_COMMAND_BYTES;
      continue;
    }
    if (!self->left && !begin_packet(self, bytes + at, size - at)) break;
    size_t piece = self->left < size - at ? self->left : size - at;
    if (*passed != at) memmove(bytes + *passed, bytes + at, piece);
    if (self->in_file) self->answered = 0;
    self->left -= piece;
    *passed += piece;
    at += piece;
  }
  return at;
}

/* Send bytes, keeping those that the socket does not accept. Return 0 if they are lost. */
static int pass_on(Line *line, Room *room, const unsigned char *bytes, size_t size) {
  return size == 0 || is_sent(line, room, bytes, size) || (line->unsent.size && !line->unsent.failed);
}

static int relay_commands(ProxyOffload *self, Room *room) {
  Offload *offload = &self->offload;
  Buffer *plain = &room->command;
  Received received = receive(&offload->client, room, RECEIVED_BYTES_MAX, plain);
  size_t passed = 0, taken = 0;
  if (received == HAS_COME && is_open(self->fence) && !self->fence->draining) taken = sort_commands(self, plain->data, plain->size, &passed);
  if (taken < plain->size) keep_for_loop(&offload->client, &offload->unanswered, plain->data + taken, plain->size - taken);
  return pass_on(&offload->server, room, plain->data, passed) && received != IS_THE_LOOPS && taken == plain->size;
}

static int relay_reply(ProxyOffload *self, Room *room) {
  Offload *offload = &self->offload;
  Buffer *plain = &room->command;
  Received received = receive(&offload->server, room, RECEIVED_BYTES_MAX, plain);
  if (received != HAS_COME) return received == NOTHING_YET;
  if (!is_open(self->fence) || self->running_version < self->fence->catalog_version) {
    keep_for_loop(&offload->server, &self->from_server, plain->data, plain->size);
    return 0;
  }
  self->answered = 1;
  self->running_version = UNCHECKED;
  return pass_on(&offload->client, room, plain->data, plain->size);
}

/* Send as many unsent bytes as the socket accepts. Return 0 if the connection is broken. */
static int flush(Line *line) {
  Buffer *unsent = &line->unsent;
  ssize_t sent = send(line->socket, unsent->data, unsent->size, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent < 0) return errno == EAGAIN;
  unsent->size -= (size_t)sent;
  if (unsent->size) memmove(unsent->data, unsent->data + sent, unsent->size);
  else buffer_free(unsent);
  return 1;
}

/* Poll a line for what it can do now. Return 0 on failure. */
static int update_events(OffloadWorker *worker, Offload *offload, Line *line, const Line *other, uint32_t *events) {
  uint32_t wanted = (line->unsent.size ? EPOLLOUT : 0) | (other->unsent.size ? 0 : EPOLLIN);
  if (wanted == *events) return 1;
  *events = wanted;
  return poll_for(worker, offload, line, wanted);
}

static int serve(OffloadWorker *worker, Offload *offload, Line *line) {
  ProxyOffload *self = (ProxyOffload *)offload;
  Line *client = &offload->client, *server = &offload->server;
  uint32_t events = line == client ? self->client_events : self->server_events;
  if (!events) return 0; /* a hang-up, which is reported again and again until the socket is closed */
  if ((events & EPOLLOUT) && !flush(line)) return 0;
  worker->room.command.size = 0;
  worker->room.command.failed = 0;
  if ((events & EPOLLIN) && !(line == client ? relay_commands : relay_reply)(self, &worker->room)) return 0;
  return update_events(worker, offload, client, server, &self->client_events) &&
         update_events(worker, offload, server, client, &self->server_events);
}

static void leave(Offload *offload) { (void)offload; }

/* --- ProxyFence ---------------------------------------------------------------------------------------------------------- */

static PyObject *ProxyFence_set(PyObject *object, PyObject *arguments) {
  double open_until_s;
  int draining;
  if (!PyArg_ParseTuple(arguments, "dp", &open_until_s, &draining)) return NULL;
  ((ProxyFence *)object)->open_until_s = open_until_s; /* first, so that a fence that is shut while draining never looks open */
  ((ProxyFence *)object)->draining = draining;
  Py_RETURN_NONE;
}

static PyObject *ProxyFence_set_catalog_version(PyObject *object, PyObject *given) {
  unsigned long long version = PyLong_AsUnsignedLongLong(given);
  if (PyErr_Occurred()) return NULL;
  ((ProxyFence *)object)->catalog_version = version;
  Py_RETURN_NONE;
}

static PyMethodDef ProxyFence_methods[] = {
    {"set", ProxyFence_set, METH_VARARGS, "Set the fence's deadline, and whether the proxy is draining."},
    {"set_catalog_version", ProxyFence_set_catalog_version, METH_O, "Set the catalog version that commands must have."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ProxyFence_slots[] = {{Py_tp_new, PyType_GenericNew}, {Py_tp_methods, ProxyFence_methods}, {0, NULL}};
static PyType_Spec ProxyFence_spec = {"fauna.native.library.ProxyFence", sizeof(ProxyFence), 0, Py_TPFLAGS_DEFAULT, ProxyFence_slots};

/* --- ProxyOffload -------------------------------------------------------------------------------------------------------- */

static int read_own_terms(ProxyOffload *self) {
  PyObject *socket, *generations;
  Py_ssize_t left;
  int answered;
  unsigned long long version, running_version;
  if (!PyArg_ParseTuple(self->offload.terms, "OOiO!(npppKK)", &socket, &generations, &self->offload.server.socket, ProxyFenceType, &self->fence,
                        &left, &self->continues, &self->in_file, &answered, &version, &running_version))
    return 0;
  if (self->offload.server.socket < 0 || left < 0) return is_wrong("the server has no socket, or the position is negative");
  self->left = (size_t)left;
  self->answered = answered;
  self->version = version;
  self->running_version = running_version;
  self->client_events = self->server_events = EPOLLIN;
  return 1;
}

static PyObject *ProxyOffload_is_answered(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyBool_FromLong(((ProxyOffload *)object)->answered);
}

static PyObject *ProxyOffload_take_back(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ProxyOffload *self = (ProxyOffload *)object;
  Offload *offload = &self->offload;
  if (!take_back(offload)) return NULL;
  return Py_BuildValue("(nNNNKK)(NNNN)", (Py_ssize_t)self->left, PyBool_FromLong(self->continues), PyBool_FromLong(self->in_file),
                       PyBool_FromLong(self->answered), (unsigned long long)self->version, (unsigned long long)self->running_version,
                       bytes_of(&offload->client.unsent), bytes_of(&offload->server.unsent), bytes_of(&offload->unanswered),
                       bytes_of(&self->from_server));
}

static void ProxyOffload_dealloc(PyObject *object) {
  buffer_free(&((ProxyOffload *)object)->from_server);
  free_offload((Offload *)object);
}

static PyMethodDef ProxyOffload_methods[] = {
    {"is_over", Offload_is_over, METH_NOARGS, "Return whether the thread has left the sockets to the event loop."},
    {"is_answered", ProxyOffload_is_answered, METH_NOARGS, "Return whether the server has begun to answer the last command."},
    {"take_back", ProxyOffload_take_back, METH_NOARGS, "Give the sockets back to the event loop, and return their state."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ProxyOffload_slots[] = {{Py_tp_dealloc, ProxyOffload_dealloc}, {Py_tp_methods, ProxyOffload_methods}, {0, NULL}};
static PyType_Spec ProxyOffload_spec = {"fauna.native.library.ProxyOffload", sizeof(ProxyOffload), 0,
                                        Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, ProxyOffload_slots};

/* --- ProxyThread --------------------------------------------------------------------------------------------------------- */

static PyObject *ProxyThread_offload_socket(PyObject *object, PyObject *terms) {
  Offload *offload = new_offload(ProxyOffloadType, terms);
  if (offload != NULL && read_own_terms((ProxyOffload *)offload)) return accept_socket((OffloadWorker *)object, offload);
  Py_XDECREF((PyObject *)offload);
  return NULL;
}

static PyObject *ProxyThread_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  close_worker((OffloadWorker *)object);
  Py_RETURN_NONE;
}

static PyObject *ProxyThread_new(PyTypeObject *type, PyObject *arguments, PyObject *named) {
  (void)arguments, (void)named;
  OffloadWorker *self = (OffloadWorker *)PyType_GenericAlloc(type, 0);
  if (self != NULL && !begin_worker(self, serve, leave)) Py_CLEAR(self);
  return (PyObject *)self;
}

static void ProxyThread_dealloc(PyObject *object) {
  close_worker((OffloadWorker *)object);
  free_worker((OffloadWorker *)object);
}

static PyMethodDef ProxyThread_methods[] = {
    {"offload_socket", ProxyThread_offload_socket, METH_VARARGS, "Return a ProxyOffload, or None if the thread is full."},
    {"offloads", Worker_offloads, METH_NOARGS, "Return the number of offloads that are not taken back."},
    {"close", ProxyThread_close, METH_NOARGS, "Stop the thread."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ProxyThread_slots[] = {
    {Py_tp_new, ProxyThread_new}, {Py_tp_dealloc, ProxyThread_dealloc}, {Py_tp_methods, ProxyThread_methods}, {0, NULL}};
static PyType_Spec ProxyThread_spec = {"fauna.native.library.ProxyThread", sizeof(OffloadWorker), 0, Py_TPFLAGS_DEFAULT, ProxyThread_slots};

int add_proxy_threads(PyObject *module) {
  ProxyFenceType = (PyTypeObject *)PyType_FromSpec(&ProxyFence_spec);
  ProxyOffloadType = ProxyFenceType == NULL ? NULL : (PyTypeObject *)PyType_FromSpec(&ProxyOffload_spec);
  if (ProxyOffloadType == NULL || PyModule_AddObjectRef(module, "ProxyFence", (PyObject *)ProxyFenceType) < 0) return -1;
  return PyModule_AddIntConstant(module, "OFFLOADS_MAX", OFFLOADS_MAX) < 0 ? -1 : add_type(module, "ProxyThread", &ProxyThread_spec);
}

#endif
