/* Sending for a busy event loop, on another processor and without Python's lock.

   To hand a reply to the system, which delivers it and wakes who waits for it, takes as long as to answer a short query.  So while
   several sockets are written to in quick turns, their bytes are noted here, and a thread sends them while the loop goes on with the
   next client.  What the thread is late with the loop sends itself: it never sleeps while there are bytes that nobody is sending.

   A socket's bytes keep their order: its transport is written to only when nothing of it is here, and nothing is noted here while the
   transport has some.  What a socket does not take at once goes to its transport, which knows how to wait. */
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
  NOTED_BYTES_MAX = 32 * 1024, /* of one */
  CROWD = 4,                   /* so many sockets in a row, each another, */
  CROWD_GAP_US = 500,          /* with no longer pause between two of them: for fewer the loop has time itself */
  CROWD_LASTS_US = 3000,
  LATE_US = 200,               /* bytes that the thread has not taken by then, the loop sends */
  IDLE_TURN_US = 8,            /* a shorter turn of the loop has found nothing to do: it may as well send */
  LINGER_US = 50               /* the thread looks out for more before it sleeps: to wake it costs the loop half of a send */
};

typedef struct SocketWriter SocketWriter;

typedef struct {
  PyObject_HEAD
  PyObject *call_soon; /* the loop's */
  int notifier;            /* rung when a socket is full */
  pid_t process;
  pthread_mutex_t lock; /* never held while something is sent */
  pthread_cond_t sent;
  Thread thread;
  int closed, watched;          /* watched: the loop waits for `sent` */
  SocketWriter *socket_writers[SOCKET_WRITERS_MAX]; /* those that have had bytes noted lately, the earliest first; referred to */
  int count;
  _Atomic unsigned notes; /* how often bytes were noted */
  /* The loop's alone: */
  int has_turn;
  const SocketWriter *latest[CROWD - 1];
  int64_t latest_us, crowded_us, turn_us;
} Sender;

struct SocketWriter {
  PyObject_HEAD
  Sender *sender;
  PyObject *write, *buffered; /* the transport's `write` and `get_write_buffer_size` */
  int descriptor;             /* -1: all goes to the transport */
  Buffer noted;
  int64_t noted_us; /* the first of them */
  _Atomic int is_sending;
  int is_full;
  int is_listed, may_buffer; /* the loop's alone: among `socket_writers`; its transport may have bytes */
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
    if (socket_writer->noted.size && !socket_writer->is_sending && !socket_writer->is_full) return socket_writer;
  }
  return NULL;
}

/* The lock is free meanwhile.  Bytes may be added then, where there is room for them already. */
static void send_noted(Sender *self, SocketWriter *socket_writer) {
  Buffer *noted = &socket_writer->noted;
  size_t size = noted->size;
  socket_writer->is_sending = 1;
  pthread_mutex_unlock(&self->lock);
  ssize_t sent = send(socket_writer->descriptor, noted->data, size, MSG_DONTWAIT | MSG_NOSIGNAL);
  pthread_mutex_lock(&self->lock);
  if (sent > 0) memmove(noted->data, noted->data + sent, noted->size -= (size_t)sent);
  socket_writer->is_sending = 0;
  socket_writer->is_full = sent != (ssize_t)size; /* or broken, which the transport meets too */
  if (socket_writer->is_full) eventfd_write(self->notifier, 1);
  if (self->watched) pthread_cond_broadcast(&self->sent);
}

/* Whether bytes are noted soon.  The lock is free meanwhile, and so is the processor for whoever wants it. */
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
    if (socket_writer != NULL) send_noted(self, socket_writer);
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

/* Nothing of it is here any more. */
static int settle(SocketWriter *self) {
  if (!self->is_listed) return 0;
  Sender *sender = self->sender;
  pthread_mutex_lock(&sender->lock);
  for (sender->watched = 1; self->is_sending;) pthread_cond_wait(&sender->sent, &sender->lock);
  size_t size = self->noted.size;
  self->noted.size = 0;
  self->is_full = sender->watched = 0;
  pthread_mutex_unlock(&sender->lock);
  if (!size) return 0;
  PyObject *left = PyBytes_FromStringAndSize((char *)self->noted.data, (Py_ssize_t)size);
  int done = to_transport(self, left);
  Py_XDECREF(left);
  return done;
}

/* Strike those from the list that have nothing to send, and give the transports what their sockets have not taken. */
static int tidy(Sender *self) {
  SocketWriter *full[SOCKET_WRITERS_MAX], *done[SOCKET_WRITERS_MAX];
  int kept = 0, fulls = 0, dones = 0, failed = 0;
  pthread_mutex_lock(&self->lock);
  for (int i = 0; i < self->count; i++) {
    SocketWriter *socket_writer = self->socket_writers[i];
    if (socket_writer->noted.size) self->socket_writers[kept++] = socket_writer;
    else done[dones++] = socket_writer;
    if (socket_writer->is_full) full[fulls++] = (SocketWriter *)Py_NewRef((PyObject *)socket_writer);
  }
  self->count = kept;
  pthread_mutex_unlock(&self->lock);
  for (int i = 0; i < dones; i++) {
    done[i]->is_listed = 0;
    buffer_free(&done[i]->noted);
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

/* Between two looks of the loop at its sockets. */
static PyObject *Sender_turn(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Sender *self = (Sender *)object;
  pthread_mutex_lock(&self->lock);
  SocketWriter *due = next_due(self);
  int64_t now = now_us();
  int is_idle = now - self->turn_us < IDLE_TURN_US && self->latest_us < self->turn_us;
  for (; due != NULL && (is_idle || now - due->noted_us > LATE_US); due = next_due(self), is_idle = 0) send_noted(self, due);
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

/* --- Outlet -------------------------------------------------------------------------------------------------------- */

/* The outlet is written to: whether many have been in turns, just now. */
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
  if (buffers < 0) PyErr_Clear(); /* its `write` says the same */
  self->may_buffer = buffers != 0;
  return !self->may_buffer;
}

/* 0: they have no place here. */
static int note(SocketWriter *self, const char *bytes, size_t size) {
  Sender *sender = self->sender;
  if (size == 0 || (!self->is_listed && sender->count == SOCKET_WRITERS_MAX) || !transport_is_empty(self)) return 0;
  pthread_mutex_lock(&sender->lock);
  Buffer *noted = &self->noted;
  size_t room = self->is_full ? 0 : self->is_sending && noted->capacity < NOTED_BYTES_MAX ? noted->capacity : NOTED_BYTES_MAX;
  if (noted->size + size > room || !thread_runs(&sender->thread, run, sender) || buffer_room(noted, size) == NULL) {
    pthread_mutex_unlock(&sender->lock);
    return 0;
  }
  if (noted->size == 0) self->noted_us = sender->latest_us;
  buffer_put(noted, bytes, size);
  if (!self->is_listed) sender->socket_writers[sender->count++] = (SocketWriter *)Py_NewRef((PyObject *)self);
  self->is_listed = 1;
  sender->notes++;
  thread_wake(&sender->thread, &sender->lock);
  thread_keep_apart(&sender->thread);
  return 1;
}

static PyObject *SocketWriter_write(PyObject *object, PyObject *data) {
  SocketWriter *self = (SocketWriter *)object;
  Sender *sender = self->sender;
  int may_note = self->descriptor >= 0 && !sender->closed && PyBytes_Check(data) && (is_crowded(sender, self) || self->is_sending);
  if (may_note && note(self, PyBytes_AsString(data), (size_t)PyBytes_Size(data))) {
    return ask_for_turn(sender) < 0 ? NULL : Py_NewRef(Py_None);
  }
  return settle(self) < 0 || to_transport(self, data) < 0 ? NULL : Py_NewRef(Py_None);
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
  buffer_free(&self->noted);
  Py_XDECREF((PyObject *)self->sender);
  Py_XDECREF(self->write);
  Py_XDECREF(self->buffered);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyMethodDef SocketWriter_methods[] = {
    {"write", SocketWriter_write, METH_O, "As its transport's."},
    {"flush", SocketWriter_flush, METH_NOARGS, "What has been written is sent, or with the transport."},
    {"release", SocketWriter_release, METH_NOARGS, "All goes to the transport, now and from here on: its socket may be closed."},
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
  if (socket_writer->buffered == NULL) Py_CLEAR(socket_writer);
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

/* The thread needs nothing of Python's to end. */
static void end(Sender *self) {
  pthread_mutex_lock(&self->lock);
  self->closed = 1;
  thread_end(&self->thread, &self->lock);
}

static PyObject *Sender_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Sender *self = (Sender *)object;
  end(self);
  for (int i = 0; i < self->count; i++) self->socket_writers[i]->is_full = self->socket_writers[i]->noted.size != 0;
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
    {"socket_writer", Sender_socket_writer, METH_VARARGS, "socket_writer(transport, descriptor): what is written to in the transport's place."},
    {"turn", Sender_turn, METH_NOARGS, "The loop calls it."},
    {"fileno", Sender_fileno, METH_NOARGS, "The descriptor that can be read when `rung` is to be called."},
    {"rung", Sender_rung, METH_NOARGS, "A socket has not taken all."},
    {"close", Sender_close, METH_NOARGS, "Its thread ends: all goes to the transports."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot Sender_slots[] = {{Py_tp_new, Sender_new}, {Py_tp_dealloc, Sender_dealloc}, {Py_tp_methods, Sender_methods}, {0, NULL}};
static PyType_Spec Sender_spec = {"fauna.native.library.Sender", sizeof(Sender), 0, Py_TPFLAGS_DEFAULT, Sender_slots};

int add_senders(PyObject *module) {
  SocketWriterType = (PyTypeObject *)PyType_FromSpec(&SocketWriter_spec);
  TURN = PyUnicode_InternFromString("turn");
  return SocketWriterType == NULL || TURN == NULL ? -1 : add_type(module, "Sender", &Sender_spec);
}
