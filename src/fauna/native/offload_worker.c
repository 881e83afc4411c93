#include "module.h"
#ifdef FAUNA_LINUX

#include "offload_worker.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* An event's id is its offload's slot times LINES_MAX, plus the number of its line. */
enum { EVENTS_MAX = 32, LINES_MAX = 1 + SERVERS_MAX, KNOCK = LINES_MAX * OFFLOADS_MAX };

static int is_polled(OffloadWorker *self, int descriptor, int known_by) {
  struct epoll_event event = {EPOLLIN, {.u32 = (uint32_t)known_by}};
  return epoll_ctl(self->poll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

int poll_for(OffloadWorker *self, const Offload *offload, const Line *line, uint32_t events) {
  struct epoll_event event = {events, {.u32 = (uint32_t)(LINES_MAX * offload->slot + (line == &offload->server))}};
  return epoll_ctl(self->poll, EPOLL_CTL_MOD, line->socket, &event) == 0;
}

/* Requires the lock. */
static void end_offload(OffloadWorker *self, Offload *offload) {
  if (offload->is_over) return;
  for (int number = 0; number < line_count(offload); number++)
    if (line_at(offload, number)->socket >= 0) epoll_ctl(self->poll, EPOLL_CTL_DEL, line_at(offload, number)->socket, NULL);
  offload->is_over = 1;
}

/* Requires the lock, and releases it while serving. The slot may have been reused since the poll; the new offload then just
   has nothing to read. */
static void serve_polled(OffloadWorker *self, uint32_t known_by) {
  Offload *offload = known_by < KNOCK ? self->offloads[known_by / LINES_MAX] : NULL;
  int number = (int)(known_by % LINES_MAX);
  if (offload == NULL || offload->is_over || number >= line_count(offload) || line_at(offload, number)->socket < 0) return;
  self->serving = offload;
  pthread_mutex_unlock(&self->lock);
  int goes_on = self->serve(self, offload, line_at(offload, number));
  if (!goes_on) self->leave(offload); /* done here so that the event loop need not wait for it */
  pthread_mutex_lock(&self->lock);
  self->serving = NULL;
  if (self->watchers) pthread_cond_broadcast(&self->served);
  if (goes_on) return;
  end_offload(self, offload);
  eventfd_write(offload->notifier, 1);
}

static void *run(void *given) {
  OffloadWorker *self = given;
  struct epoll_event events[EVENTS_MAX];
  for (int closed = 0; !closed;) {
    int count = epoll_wait(self->poll, events, EVENTS_MAX, -1);
    pthread_mutex_lock(&self->lock);
    for (int i = 0; i < count; i++) serve_polled(self, events[i].data.u32);
    closed = self->closed;
    pthread_mutex_unlock(&self->lock);
  }
  return NULL;
}

int begin_worker(OffloadWorker *self, Serve serve, Leave leave) {
  self->serve = serve;
  self->leave = leave;
  self->process = getpid();
  pthread_mutex_init(&self->lock, NULL); /* on Linux neither fails */
  pthread_cond_init(&self->served, NULL);
  thread_init(&self->thread);
  self->poll = epoll_create1(EPOLL_CLOEXEC);
  self->knock = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  return (self->poll >= 0 && self->knock >= 0 && is_polled(self, self->knock, KNOCK)) || PyErr_SetFromErrno(PyExc_OSError) != NULL;
}

PyObject *accept_socket(OffloadWorker *self, Offload *offload) {
  pthread_mutex_lock(&self->lock);
  while (offload->slot < OFFLOADS_MAX && self->offloads[offload->slot] != NULL) offload->slot++;
  int offloaded = !self->closed && offload->slot < OFFLOADS_MAX && thread_runs(&self->thread, run, self);
  for (int number = 0; offloaded && number < line_count(offload); number++) {
    int socket = line_at(offload, number)->socket;
    offloaded = (number && socket < 0) || is_polled(self, socket, LINES_MAX * offload->slot + number);
  }
  if (offloaded) {
    self->offloads[offload->slot] = (Offload *)Py_NewRef((PyObject *)offload);
    self->offload_count++;
    offload->worker = Py_NewRef((PyObject *)self);
  } else end_offload(self, offload);
  pthread_mutex_unlock(&self->lock);
  if (offloaded) return (PyObject *)offload;
  Py_DECREF((PyObject *)offload);
  Py_RETURN_NONE;
}

int take_back(Offload *offload) {
  OffloadWorker *self = (OffloadWorker *)offload->worker;
  if (self == NULL) return PyErr_Format(PyExc_RuntimeError, "the socket was already taken back") != NULL;
  offload->worker = NULL;
  Py_BEGIN_ALLOW_THREADS
  pthread_mutex_lock(&self->lock);
  end_offload(self, offload);
  for (self->watchers++; self->serving == offload;) pthread_cond_wait(&self->served, &self->lock);
  self->watchers--;
  pthread_mutex_unlock(&self->lock);
  self->leave(offload);
  Py_END_ALLOW_THREADS
  pthread_mutex_lock(&self->lock);
  self->offloads[offload->slot] = NULL;
  self->offload_count--;
  pthread_mutex_unlock(&self->lock);
  Py_DECREF((PyObject *)offload);
  Py_DECREF((PyObject *)self);
  return 1;
}

/* Called without the GIL. */
static void stop(OffloadWorker *self) {
  pthread_mutex_lock(&self->lock);
  eventfd_write(self->knock, 1);
  thread_end(&self->thread, &self->lock);
  pthread_mutex_lock(&self->lock);
  for (int slot = 0; slot < OFFLOADS_MAX; slot++) {
    Offload *offload = self->offloads[slot];
    if (offload == NULL || offload->is_over) continue; /* `leave` was called when it ended */
    self->leave(offload);
    end_offload(self, offload);
    eventfd_write(offload->notifier, 1);
  }
  pthread_mutex_unlock(&self->lock);
}

int close_worker(OffloadWorker *self) {
  if (self->closed || self->process != getpid()) return 0;
  pthread_mutex_lock(&self->lock);
  self->closed = 1;
  pthread_mutex_unlock(&self->lock);
  Py_BEGIN_ALLOW_THREADS
  stop(self);
  Py_END_ALLOW_THREADS
  return 1;
}

void free_worker(OffloadWorker *self) {
  PyTypeObject *type = Py_TYPE((PyObject *)self);
  if (self->process == getpid()) {
    thread_destroy(&self->thread);
    pthread_cond_destroy(&self->served);
    pthread_mutex_destroy(&self->lock);
  }
  if (self->poll >= 0) close(self->poll);
  if (self->knock >= 0) close(self->knock);
  buffer_free(&self->room.command);
  buffer_free(&self->room.records);
  PyObject_Free(self);
  Py_DECREF(type);
}

PyObject *Worker_offloads(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromLong(((OffloadWorker *)object)->offload_count);
}

#endif
