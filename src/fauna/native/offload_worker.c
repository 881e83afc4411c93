#include "offload_worker.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { EVENTS_MAX = 32, KNOCK = 2 * LOANS_MAX }; /* what is polled is known by twice its slot, and one more for a server's socket */

static int is_polled(Borrower *self, int descriptor, int known_by) {
  struct epoll_event event = {EPOLLIN, {.u32 = (uint32_t)known_by}};
  return epoll_ctl(self->poll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

/* With the lock. */
static void end_loan(Borrower *self, Loan *loan) {
  if (loan->is_over) return;
  epoll_ctl(self->poll, EPOLL_CTL_DEL, loan->client.socket, NULL);
  if (loan->server.socket >= 0) epoll_ctl(self->poll, EPOLL_CTL_DEL, loan->server.socket, NULL);
  loan->is_over = 1;
}

/* With the lock, which is free meanwhile.  The slot may have become another loan's since it was polled: that one has nothing to read. */
static void serve_polled(Borrower *self, uint32_t known_by) {
  Loan *loan = known_by < KNOCK ? self->loans[known_by / 2] : NULL;
  if (loan == NULL || loan->is_over) return;
  self->serving = loan;
  pthread_mutex_unlock(&self->lock);
  int goes_on = self->serve(self, loan, known_by % 2 ? &loan->server : &loan->client);
  if (!goes_on) self->leave(loan); /* here, or the loop would wait for it */
  pthread_mutex_lock(&self->lock);
  self->serving = NULL;
  if (self->watchers) pthread_cond_broadcast(&self->served);
  if (goes_on) return;
  end_loan(self, loan);
  eventfd_write(loan->bell, 1);
}

static void *run(void *given) {
  Borrower *self = given;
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

int begin_borrower(Borrower *self, Serve serve, Leave leave) {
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

PyObject *borrow(Borrower *self, Loan *loan) {
  pthread_mutex_lock(&self->lock);
  while (loan->slot < LOANS_MAX && self->loans[loan->slot] != NULL) loan->slot++;
  int lent = !self->closed && loan->slot < LOANS_MAX && thread_runs(&self->thread, run, self) &&
             is_polled(self, loan->client.socket, 2 * loan->slot) &&
             (loan->server.socket < 0 || is_polled(self, loan->server.socket, 2 * loan->slot + 1));
  if (lent) {
    self->loans[loan->slot] = (Loan *)Py_NewRef((PyObject *)loan);
    self->loan_count++;
    loan->borrower = Py_NewRef((PyObject *)self);
  } else end_loan(self, loan);
  pthread_mutex_unlock(&self->lock);
  if (lent) return (PyObject *)loan;
  Py_DECREF((PyObject *)loan);
  Py_RETURN_NONE;
}

int take_back(Loan *loan) {
  Borrower *self = (Borrower *)loan->borrower;
  if (self == NULL) return PyErr_Format(PyExc_RuntimeError, "it is taken back already") != NULL;
  loan->borrower = NULL;
  Py_BEGIN_ALLOW_THREADS
  pthread_mutex_lock(&self->lock);
  end_loan(self, loan);
  for (self->watchers++; self->serving == loan;) pthread_cond_wait(&self->served, &self->lock);
  self->watchers--;
  pthread_mutex_unlock(&self->lock);
  self->leave(loan);
  Py_END_ALLOW_THREADS
  pthread_mutex_lock(&self->lock);
  self->loans[loan->slot] = NULL;
  self->loan_count--;
  pthread_mutex_unlock(&self->lock);
  Py_DECREF((PyObject *)loan);
  Py_DECREF((PyObject *)self);
  return 1;
}

/* Without Python's lock. */
static void stop(Borrower *self) {
  pthread_mutex_lock(&self->lock);
  eventfd_write(self->knock, 1);
  thread_end(&self->thread, &self->lock);
  pthread_mutex_lock(&self->lock);
  for (int slot = 0; slot < LOANS_MAX; slot++) {
    Loan *loan = self->loans[slot];
    if (loan == NULL || loan->is_over) continue; /* who has ended it leaves it */
    self->leave(loan);
    end_loan(self, loan);
    eventfd_write(loan->bell, 1);
  }
  pthread_mutex_unlock(&self->lock);
}

int close_borrower(Borrower *self) {
  if (self->closed || self->process != getpid()) return 0;
  pthread_mutex_lock(&self->lock);
  self->closed = 1;
  pthread_mutex_unlock(&self->lock);
  Py_BEGIN_ALLOW_THREADS
  stop(self);
  Py_END_ALLOW_THREADS
  return 1;
}

void free_borrower(Borrower *self) {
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

PyObject *Borrower_loans(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromLong(((Borrower *)object)->loan_count);
}
