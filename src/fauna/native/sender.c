/* A sender thread for a busy event loop, which runs on another processor without the GIL.

   The system call that delivers a reply takes as long as a short query. While several sockets are written in quick
   succession, their bytes are therefore queued here, and a thread sends them while the loop serves the next client. If the
   thread is late the loop sends the bytes itself: it never sleeps while queued bytes are not being sent.

   A socket's bytes stay in order: its transport is written only when its queue is empty, and nothing is queued while the
   transport has buffered bytes. Bytes that a socket does not accept at once go to its transport, which can wait.

   A loop that is not busy also sends here, which spares it the bookkeeping of the transport's `write`. */
#include "module.h"
#ifdef FAUNA_LINUX

#include "threads.h"

#include <errno.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
  SOCKET_WRITERS_MAX = 32,
  QUEUED_BYTES_MAX = 32 * 1024, /* per socket */
  CROWD = 4,                   /* this many different sockets in a row count as busy, */
  CROWD_GAP_US = 500,          /* with at most this gap; with fewer, the loop has time to send */
  CROWD_LASTS_US = 3000,
  LATE_US = 200,               /* after this delay the loop sends queued bytes itself */
  IDLE_TURN_US = 8,            /* a shorter loop iteration was idle, so the loop may as well send */
  LINGER_US = 50               /* the thread spins this long before it sleeps: a wake-up costs the loop half a send */
};

typedef struct SocketWriter SocketWriter;

typedef struct {
  PyObject_HEAD
  PyObject *call_soon; /* the loop's */
  int notifier;            /* signalled when a socket is full */
  pid_t process;
  pthread_mutex_t lock; /* never held while something is sent */
  pthread_cond_t sent;
  Thread thread;
  int closed, watched;          /* watched: the loop waits for `sent` */
  SocketWriter *socket_writers[SOCKET_WRITERS_MAX]; /* owned references to writers with recently queued bytes, oldest first */
  int count;
  _Atomic unsigned notes; /* how often bytes were queued */
  /* Used only by the event loop: */
  int has_turn;
  const SocketWriter *latest[CROWD - 1];
  int64_t latest_us, crowded_us, turn_us;
} Sender;

struct SocketWriter {
  PyObject_HEAD
  Sender *sender;
  PyObject *write, *buffered, *is_closing; /* the transport's `write`, `get_write_buffer_size` and `is_closing` */
  int descriptor;             /* -1: all goes to the transport */
  Buffer queued;
  int64_t queued_us; /* when the first of them was queued */
  _Atomic int is_sending;
  int is_full;
  int is_listed, may_buffer; /* event loop only: it is in `socket_writers`; its transport may have bytes */
};

static PyTypeObject *SocketWriterType;
static PyObject *TURN; /* the method's name */

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* --- sending, by the thread or the loop, with the lock ---------------------------------------------------------------- */

static SocketWriter *next_due(Sender *self) {
  for (int i = 0; i < self->count; i++) {
    SocketWriter *socket_writer = self->socket_writers[i];
    if (socket_writer->queued.size && !socket_writer->is_sending && !socket_writer->is_full) return socket_writer;
  }
  return NULL;
}

/* Send queued bytes, releasing the lock meanwhile. More may be appended then, within the existing capacity. */
static void send_queued(Sender *self, SocketWriter *socket_writer) {
  Buffer *queued = &socket_writer->queued;
  size_t size = queued->size;
  socket_writer->is_sending = 1;
  pthread_mutex_unlock(&self->lock);
  ssize_t sent = send(socket_writer->descriptor, queued->data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
  pthread_mutex_lock(&self->lock);
  if (sent > 0) memmove(queued->data, queued->data + sent, queued->size -= (size_t)sent);
  socket_writer->is_sending = 0;
  socket_writer->is_full = sent != (ssize_t)size; /* or broken, which the transport will also see */
  if (socket_writer->is_full) eventfd_write(self->notifier, 1);
  if (self->watched) pthread_cond_broadcast(&self->sent);
}

/* Return whether more bytes are queued soon. This releases the lock and yields the processor while it waits. */
static int more_comes(Sender *self) {
  unsigned notes = self->notes;
  pthread_mutex_unlock(&self->lock);
  for (int64_t until = now_us() + LINGER_US; self->notes == notes && now_us() < until;) sched_yield();
  pthread_mutex_lock(&self->lock);
  return self->notes != notes;
}

static void *run(void *given) {
  Sender *self = given;
  pthread_mutex_lock(&self->lock);
  while (!self->closed) {
    SocketWriter *socket_writer = next_due(self);
    if (socket_writer != NULL) send_queued(self, socket_writer);
    else if (!more_comes(self) && !self->closed) thread_sleep(&self->thread, &self->lock);
  }
  pthread_mutex_unlock(&self->lock);
  return NULL;
}

/* --- the loop's side ------------------------------------------------------------------------------------------------ */

static int to_transport(SocketWriter *self, PyObject *data) {
  self->may_buffer = 1;
  PyObject *done = data == NULL ? NULL : PyObject_CallFunctionObjArgs(self->write, data, NULL);
  Py_XDECREF(done);
  return done == NULL ? -1 : 0;
}

/* Empty the writer's queue. */
static int settle(SocketWriter *self) {
  if (!self->is_listed) return 0;
  Sender *sender = self->sender;
  pthread_mutex_lock(&sender->lock);
  for (sender->watched = 1; self->is_sending;) pthread_cond_wait(&sender->sent, &sender->lock);
  size_t size = self->queued.size;
  self->queued.size = 0;
  self->is_full = sender->watched = 0;
  pthread_mutex_unlock(&sender->lock);
  if (!size) return 0;
  PyObject *left = PyBytes_FromStringAndSize((char *)self->queued.data, (Py_ssize_t)size);
  int done = to_transport(self, left);
  Py_XDECREF(left);
  return done;
}

/* Remove idle writers from the list, and pass the bytes that full sockets refused to their transports. */
static int tidy(Sender *self) {
  SocketWriter *full[SOCKET_WRITERS_MAX], *done[SOCKET_WRITERS_MAX];
  int kept = 0, fulls = 0, dones = 0, failed = 0;
  pthread_mutex_lock(&self->lock);
  for (int i = 0; i < self->count; i++) {
    SocketWriter *socket_writer = self->socket_writers[i];
    if (socket_writer->queued.size) self->socket_writers[kept++] = socket_writer;
    else done[dones++] = socket_writer;
    if (socket_writer->is_full) full[fulls++] = (SocketWriter *)Py_NewRef((PyObject *)socket_writer);
  }
  self->count = kept;
  pthread_mutex_unlock(&self->lock);
  for (int i = 0; i < dones; i++) {
    done[i]->is_listed = 0;
    buffer_free(&done[i]->queued);
  }
  for (int i = 0; i < fulls && !failed; i++) failed = settle(full[i]);
  while (dones) Py_DECREF(done[--dones]);
  while (fulls) Py_DECREF(full[--fulls]);
  return failed;
}

static int ask_for_turn(Sender *self) {
  if (self->has_turn) return 0;
  PyObject *turn = PyObject_GetAttr((PyObject *)self, TURN);
  PyObject *handle = turn == NULL ? NULL : PyObject_CallFunctionObjArgs(self->call_soon, turn, NULL);
  Py_XDECREF(turn);
  Py_XDECREF(handle);
  self->has_turn = handle != NULL;
  return self->has_turn ? 0 : -1;
}

/* Called between two polls of the event loop. */
static PyObject *Sender_turn(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Sender *self = (Sender *)object;
  pthread_mutex_lock(&self->lock);
  SocketWriter *due = next_due(self);
  int64_t now = now_us();
  int is_idle = now - self->turn_us < IDLE_TURN_US && self->latest_us < self->turn_us;
  for (; due != NULL && (is_idle || now - due->queued_us > LATE_US); due = next_due(self), is_idle = 0) send_queued(self, due);
  pthread_mutex_unlock(&self->lock);
  self->has_turn = 0;
  self->turn_us = now_us();
  return (due != NULL && ask_for_turn(self) < 0) || tidy(self) < 0 ? NULL : Py_NewRef(Py_None);
}

static PyObject *Sender_rung(PyObject *object, PyObject *nothing) {
  (void)nothing;
  eventfd_t times;
  eventfd_read(((Sender *)object)->notifier, &times);
  return tidy((Sender *)object) < 0 ? NULL : Py_NewRef(Py_None);
}

/* --- SocketWriter -------------------------------------------------------------------------------------------------- */

/* Record a write to this socket, and return whether many sockets have just been written in turn. */
static int is_crowded(Sender *self, const SocketWriter *socket_writer) {
  int64_t now = now_us();
  if (now - self->latest_us > CROWD_GAP_US) memset(self->latest, 0, sizeof self->latest);
  int crowded = 1;
  for (int i = 0; i < CROWD - 1; i++) crowded &= self->latest[i] != NULL && self->latest[i] != socket_writer;
  memmove(self->latest + 1, self->latest, sizeof self->latest - sizeof *self->latest);
  self->latest[0] = socket_writer;
  self->latest_us = now;
  if (crowded) self->crowded_us = now;
  return now - self->crowded_us < CROWD_LASTS_US;
}

static int transport_is_empty(SocketWriter *self) {
  if (!self->may_buffer) return 1;
  PyObject *size = PyObject_CallNoArgs(self->buffered);
  int buffers = size == NULL ? -1 : PyObject_IsTrue(size);
  Py_XDECREF(size);
  if (buffers < 0) PyErr_Clear(); /* its `write` raises the same error */
  self->may_buffer = buffers != 0;
  return !self->may_buffer;
}

/* Queue bytes. Return 0 if they cannot be queued. */
static int note(SocketWriter *self, const char *bytes, size_t size) {
  Sender *sender = self->sender;
  if (size == 0 || (!self->is_listed && sender->count == SOCKET_WRITERS_MAX) || !transport_is_empty(self)) return 0;
  pthread_mutex_lock(&sender->lock);
  Buffer *queued = &self->queued;
  size_t room = self->is_full ? 0 : self->is_sending && queued->capacity < QUEUED_BYTES_MAX ? queued->capacity : QUEUED_BYTES_MAX;
  if (queued->size + size > room || !thread_runs(&sender->thread, run, sender) || buffer_room(queued, size) == NULL) {
    pthread_mutex_unlock(&sender->lock);
    return 0;
  }
  if (queued->size == 0) self->queued_us = sender->latest_us;
  buffer_put(queued, bytes, size);
  if (!self->is_listed) sender->socket_writers[sender->count++] = (SocketWriter *)Py_NewRef((PyObject *)self);
  self->is_listed = 1;
  sender->notes++;
  thread_wake(&sender->thread, &sender->lock);
  thread_keep_apart(&sender->thread);
  return 1;
}

/* Return whether the transport still accepts writes. It keeps the descriptor until `connection_lost`, which calls `release`. */
static int is_open(SocketWriter *self) {
  PyObject *closing = self->descriptor < 0 ? NULL : PyObject_CallNoArgs(self->is_closing);
  int open = closing == Py_False;
  if (closing == NULL) PyErr_Clear(); /* its `write` raises the same error */
  Py_XDECREF(closing);
  return open;
}

/* Send bytes from the loop, with an empty queue. The transport gets what the socket refuses, and so sees any error. */
static int send_now(SocketWriter *self, PyObject *data) {
  if (!PyBytes_Check(data) || !is_open(self) || !transport_is_empty(self)) return to_transport(self, data);
  const char *bytes = PyBytes_AsString(data);
  Py_ssize_t size = PyBytes_Size(data);
  if (size > QUEUED_BYTES_MAX) return to_transport(self, data); /* it keeps a rest without copying it */
  ssize_t sent = send(self->descriptor, bytes, (size_t)size, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent == size) return 0;
  if (sent <= 0) return to_transport(self, data);
  PyObject *left = PyBytes_FromStringAndSize(bytes + sent, size - sent);
  int done = to_transport(self, left);
  Py_XDECREF(left);
  return done;
}

static PyObject *SocketWriter_write(PyObject *object, PyObject *data) {
  SocketWriter *self = (SocketWriter *)object;
  Sender *sender = self->sender;
  int may_note = self->descriptor >= 0 && !sender->closed && PyBytes_Check(data) && (is_crowded(sender, self) || self->is_sending);
  if (may_note && note(self, PyBytes_AsString(data), (size_t)PyBytes_Size(data))) {
    return ask_for_turn(sender) < 0 ? NULL : Py_NewRef(Py_None);
  }
  return settle(self) < 0 || send_now(self, data) < 0 ? NULL : Py_NewRef(Py_None);
}

static PyObject *SocketWriter_flush(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return settle((SocketWriter *)object) ? NULL : Py_NewRef(Py_None);
}

static PyObject *SocketWriter_release(PyObject *object, PyObject *nothing) {
  PyObject *flushed = SocketWriter_flush(object, nothing);
  ((SocketWriter *)object)->descriptor = -1;
  return flushed;
}

static void SocketWriter_dealloc(PyObject *object) {
  SocketWriter *self = (SocketWriter *)object;
  PyTypeObject *type = Py_TYPE(object);
  buffer_free(&self->queued);
  Py_XDECREF((PyObject *)self->sender);
  Py_XDECREF(self->write);
  Py_XDECREF(self->buffered);
  Py_XDECREF(self->is_closing);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyMethodDef SocketWriter_methods[] = {
    {"write", SocketWriter_write, METH_O, "Write bytes, like the transport's method."},
    {"flush", SocketWriter_flush, METH_NOARGS, "Send the queued bytes, or pass them to the transport."},
    {"release", SocketWriter_release, METH_NOARGS, "Pass all current and future bytes to the transport, so that the socket can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot SocketWriter_slots[] = {{Py_tp_dealloc, SocketWriter_dealloc}, {Py_tp_methods, SocketWriter_methods}, {0, NULL}};
static PyType_Spec SocketWriter_spec = {"fauna.native.library.SocketWriter", sizeof(SocketWriter), 0,
                                  Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, SocketWriter_slots};

/* --- Sender -------------------------------------------------------------------------------------------------------- */

static PyObject *Sender_socket_writer(PyObject *object, PyObject *arguments) {
  PyObject *transport;
  int descriptor;
  if (!PyArg_ParseTuple(arguments, "Oi", &transport, &descriptor)) return NULL;
  SocketWriter *socket_writer = (SocketWriter *)PyType_GenericAlloc(SocketWriterType, 0);
  if (socket_writer == NULL) return NULL;
  socket_writer->sender = (Sender *)Py_NewRef(object);
  socket_writer->descriptor = descriptor;
  socket_writer->may_buffer = 1;
  socket_writer->write = PyObject_GetAttrString(transport, "write");
  if (socket_writer->write != NULL) socket_writer->buffered = PyObject_GetAttrString(transport, "get_write_buffer_size");
  if (socket_writer->buffered != NULL) socket_writer->is_closing = PyObject_GetAttrString(transport, "is_closing");
  if (socket_writer->is_closing == NULL) Py_CLEAR(socket_writer);
  return (PyObject *)socket_writer;
}

static PyObject *Sender_new(PyTypeObject *type, PyObject *arguments, PyObject *named) {
  (void)named;
  PyObject *call_soon;
  if (!PyArg_ParseTuple(arguments, "O", &call_soon)) return NULL;
  int notifier = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (notifier < 0) return PyErr_SetFromErrno(PyExc_OSError);
  Sender *self = (Sender *)PyType_GenericAlloc(type, 0);
  if (self == NULL) {
    close(notifier);
    return NULL;
  }
  self->notifier = notifier;
  self->process = getpid();
  self->call_soon = Py_NewRef(call_soon);
  pthread_mutex_init(&self->lock, NULL); /* on Linux neither fails */
  pthread_cond_init(&self->sent, NULL);
  thread_init(&self->thread);
  return (PyObject *)self;
}

/* The thread does not need the GIL to end. */
static void end(Sender *self) {
  pthread_mutex_lock(&self->lock);
  self->closed = 1;
  thread_end(&self->thread, &self->lock);
}

static PyObject *Sender_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Sender *self = (Sender *)object;
  end(self);
  for (int i = 0; i < self->count; i++) self->socket_writers[i]->is_full = self->socket_writers[i]->queued.size != 0;
  return tidy(self) < 0 || tidy(self) < 0 ? NULL : Py_NewRef(Py_None); /* to their transports, then off the list */
}

static void Sender_dealloc(PyObject *object) {
  Sender *self = (Sender *)object;
  PyTypeObject *type = Py_TYPE(object);
  if (self->process == getpid()) { /* a fork has no thread */
    end(self);
    thread_destroy(&self->thread);
    pthread_cond_destroy(&self->sent);
    pthread_mutex_destroy(&self->lock);
  }
  close(self->notifier);
  Py_DECREF(self->call_soon);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *Sender_fileno(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromLong(((Sender *)object)->notifier);
}

static PyMethodDef Sender_methods[] = {
    {"socket_writer", Sender_socket_writer, METH_VARARGS, "socket_writer(transport, descriptor): return a writer to use instead of the transport."},
    {"turn", Sender_turn, METH_NOARGS, "Run between two polls of the event loop."},
    {"fileno", Sender_fileno, METH_NOARGS, "Return the descriptor that becomes readable when `rung` must be called."},
    {"rung", Sender_rung, METH_NOARGS, "Handle the sockets that did not accept all bytes."},
    {"close", Sender_close, METH_NOARGS, "Stop the thread and pass all bytes to the transports."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot Sender_slots[] = {{Py_tp_new, Sender_new}, {Py_tp_dealloc, Sender_dealloc}, {Py_tp_methods, Sender_methods}, {0, NULL}};
static PyType_Spec Sender_spec = {"fauna.native.library.Sender", sizeof(Sender), 0, Py_TPFLAGS_DEFAULT, Sender_slots};

int add_senders(PyObject *module) {
  SocketWriterType = (PyTypeObject *)PyType_FromSpec(&SocketWriter_spec);
  TURN = PyUnicode_InternFromString("turn");
  return SocketWriterType == NULL || TURN == NULL ? -1 : add_type(module, "Sender", &Sender_spec);
}

#endif
