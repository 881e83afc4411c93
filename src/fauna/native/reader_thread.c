/* A thread that answers SELECTs on the sockets that are lent to it, by a connection of its own and without Python's lock.

   Whatever else comes on a socket, and whatever it cannot answer in a moment, ends that loan: the bytes are left for the event loop,
   whose bell is rung.  So no error is ever told from here, and nothing is done twice but a read.

   SQLite may ask Python for a collation while the thread has the connection: who waits for the thread gives up Python's lock. */
#include "callback.h"
#include "loan.h"
#include "threads.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
  LOANS_MAX = 256,
  EVENTS_MAX = 32,
  COMMAND_BYTES_MAX = 16 * 1024, /* a longer one is the loop's */
  LOOKS = 2,                     /* that stop a statement, as on the event loop */
  NOWHERE = 1                    /* a generation that is never one to stay at */
};

typedef struct {
  PyObject_HEAD
  PyObject *connection;
  const Generation *commits; /* referred to */
  int poll, knock;           /* knock: among what is polled, to end the thread */
  pid_t process;
  /* With the lock, which is never held while a client is served: */
  pthread_mutex_t lock;
  pthread_cond_t served;
  Thread thread;
  int closed, watchers; /* watchers: so many wait for `served` */
  Loan *loans[LOANS_MAX]; /* referred to, until they are taken back; written with Python's lock too */
  int loan_count;
  const Loan *serving;
  /* With the connection's mutex: */
  sqlite3 *database;
  sqlite3_stmt *begin, *commit;
  unsigned long long reads_at; /* the generation of commits that the open transaction has */
  int looks_left;
  _Atomic int may_last; /* the transaction, from one statement to the next */
  /* The thread's: */
  _Atomic long long queried, executed;
  ShortResult result;
  Buffer reply;
  unsigned char command[COMMAND_BYTES_MAX];
} ReaderThread;

static PyTypeObject *LoanType;

/* --- reading, with the connection's mutex ------------------------------------------------------------------------------ */

static int look(void *given) { return --((ReaderThread *)given)->looks_left <= 0; }

static int run_one(ReaderThread *self, sqlite3_stmt *statement) {
  self->looks_left = LOOKS;
  int done = sqlite3_step(statement) == SQLITE_DONE;
  sqlite3_reset(statement);
  return done;
}

static int end_reading(ReaderThread *self) {
  self->reads_at = NOWHERE;
  return sqlite3_get_autocommit(self->database) || run_one(self, self->commit);
}

/* What is read next has every commit that anybody can have seen. */
static int see_latest(ReaderThread *self) {
  unsigned long long latest = self->commits->number;
  if (latest == self->reads_at && latest % 2 == 0) return 1;
  if (!end_reading(self) || !run_one(self, self->begin)) return 0;
  self->reads_at = latest;
  return 1;
}

static int answer(ReaderThread *self, LentRead *read, size_t size) {
  sqlite3_mutex *mutex = sqlite3_db_mutex(self->database);
  sqlite3_mutex_enter(mutex);
  int done = see_latest(self);
  self->looks_left = LOOKS;
  done = done && write_reply(read, self->database, self->command, size, &self->result, &self->reply);
  if (!done || !self->may_last) end_reading(self);
  sqlite3_mutex_leave(mutex);
  return done;
}

/* --- the thread ---------------------------------------------------------------------------------------------------------- */

/* Bytes that there is no memory for are lost, and the client with them. */
static void leave_to_loop(Loan *loan, Buffer *kept, const unsigned char *bytes, size_t size) {
  buffer_put(kept, bytes, size);
  if (kept->failed) shutdown(loan->descriptor, SHUT_RDWR);
}

/* One command; 0: the loan is over. */
static int serve(ReaderThread *self, Loan *loan) {
  ssize_t size = recv(loan->descriptor, self->command, sizeof self->command, MSG_DONTWAIT);
  if (size <= 0) return size < 0 && errno == EAGAIN; /* else the loop meets its end too */
  LentRead *read = read_asked_for(loan, self->command, (size_t)size);
  if (read == NULL || !answer(self, read, (size_t)size)) {
    leave_to_loop(loan, &loan->unanswered, self->command, (size_t)size);
    return 0;
  }
  loan->found_rows = self->result.count;
  ++*(read->template_size ? &loan->queried : &loan->executed); /* before the client can ask anybody how many there were */
  ++*(read->template_size ? &self->queried : &self->executed);
  ssize_t sent = send(loan->descriptor, self->reply.data, self->reply.size, MSG_DONTWAIT | MSG_NOSIGNAL);
  size_t gone = sent > 0 ? (size_t)sent : 0;
  if (gone < self->reply.size) leave_to_loop(loan, &loan->unsent, self->reply.data + gone, self->reply.size - gone);
  return gone == self->reply.size;
}

/* With the lock. */
static void end_loan(ReaderThread *self, Loan *loan) {
  if (!loan->is_over) epoll_ctl(self->poll, EPOLL_CTL_DEL, loan->descriptor, NULL);
  loan->is_over = 1;
}

/* With the lock, which is free meanwhile.  The slot may have become another loan's since it was polled: that one has nothing to read. */
static void serve_slot(ReaderThread *self, uint32_t slot) {
  Loan *loan = slot < LOANS_MAX ? self->loans[slot] : NULL;
  if (loan == NULL || loan->is_over) return;
  self->serving = loan;
  pthread_mutex_unlock(&self->lock);
  int goes_on = serve(self, loan);
  if (!goes_on) finalize_reads(loan); /* here, or the loop would wait for the connection */
  pthread_mutex_lock(&self->lock);
  self->serving = NULL;
  if (self->watchers) pthread_cond_broadcast(&self->served);
  if (goes_on) return;
  end_loan(self, loan);
  eventfd_write(loan->bell, 1);
}

static void *run(void *given) {
  ReaderThread *self = given;
  struct epoll_event events[EVENTS_MAX];
  for (int closed = 0; !closed;) {
    int count = epoll_wait(self->poll, events, EVENTS_MAX, -1);
    pthread_mutex_lock(&self->lock);
    for (int i = 0; i < count; i++) serve_slot(self, events[i].data.u32);
    closed = self->closed;
    pthread_mutex_unlock(&self->lock);
  }
  return NULL;
}

/* --- Loan ---------------------------------------------------------------------------------------------------------------- */

/* The thread does not touch it any more.  Without Python's lock. */
static void withdraw(ReaderThread *self, Loan *loan) {
  pthread_mutex_lock(&self->lock);
  end_loan(self, loan);
  for (self->watchers++; self->serving == loan;) pthread_cond_wait(&self->served, &self->lock);
  self->watchers--;
  pthread_mutex_unlock(&self->lock);
  finalize_reads(loan);
}

static PyObject *Loan_take_back(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Loan *self = (Loan *)object;
  ReaderThread *thread = (ReaderThread *)self->thread;
  if (thread == NULL) return PyErr_Format(PyExc_RuntimeError, "it is taken back already");
  self->thread = NULL;
  Py_BEGIN_ALLOW_THREADS
  withdraw(thread, self);
  Py_END_ALLOW_THREADS
  pthread_mutex_lock(&thread->lock);
  thread->loans[self->slot] = NULL;
  thread->loan_count--;
  pthread_mutex_unlock(&thread->lock);
  Py_DECREF(object);
  Py_DECREF((PyObject *)thread);
  return Py_BuildValue("y#y#", self->unsent.size ? (char *)self->unsent.data : "", (Py_ssize_t)self->unsent.size,
                       self->unanswered.size ? (char *)self->unanswered.data : "", (Py_ssize_t)self->unanswered.size);
}

static PyObject *Loan_take_count(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Loan *self = (Loan *)object;
  long long executed = atomic_exchange(&self->executed, 0), queried = atomic_exchange(&self->queried, 0);
  return Py_BuildValue("LLL", queried + executed, executed, (long long)self->found_rows);
}

static PyObject *Loan_is_over(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyBool_FromLong(((Loan *)object)->is_over);
}

static void Loan_dealloc(PyObject *object) {
  Loan *self = (Loan *)object;
  PyTypeObject *type = Py_TYPE(object);
  free(self->reads);
  buffer_free(&self->unsent);
  buffer_free(&self->unanswered);
  Py_XDECREF(self->terms);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyMethodDef Loan_methods[] = {
    {"is_over", Loan_is_over, METH_NOARGS, "Whether the thread has left the socket to the loop."},
    {"take_count", Loan_take_count, METH_NOARGS, "Since the last call: statements, prepared ones of them, and the last one's rows."},
    {"take_back", Loan_take_back, METH_NOARGS, "The socket is the loop's again: what is yet to be sent, and to be answered."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot Loan_slots[] = {{Py_tp_dealloc, Loan_dealloc}, {Py_tp_methods, Loan_methods}, {0, NULL}};
static PyType_Spec Loan_spec = {"fauna.native.library.Loan", sizeof(Loan), 0, Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION,
                                Loan_slots};

/* --- ReaderThread -------------------------------------------------------------------------------------------------------- */

static int is_polled(ReaderThread *self, int descriptor, int slot) {
  struct epoll_event event = {EPOLLIN, {.u32 = (uint32_t)slot}};
  return epoll_ctl(self->poll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

static PyObject *ReaderThread_lend(PyObject *object, PyObject *terms) {
  ReaderThread *self = (ReaderThread *)object;
  Loan *loan = (Loan *)PyType_GenericAlloc(LoanType, 0);
  if (loan == NULL || !read_terms(loan, terms)) {
    Py_XDECREF((PyObject *)loan);
    return NULL;
  }
  pthread_mutex_lock(&self->lock);
  while (loan->slot < LOANS_MAX && self->loans[loan->slot] != NULL) loan->slot++;
  int lent = !self->closed && loan->slot < LOANS_MAX && thread_runs(&self->thread, run, self) &&
             is_polled(self, loan->descriptor, loan->slot);
  if (lent) {
    self->loans[loan->slot] = (Loan *)Py_NewRef((PyObject *)loan);
    self->loan_count++;
    loan->thread = Py_NewRef(object);
  }
  pthread_mutex_unlock(&self->lock);
  if (lent) return (PyObject *)loan;
  Py_DECREF(loan);
  Py_RETURN_NONE;
}

static PyObject *ReaderThread_end_reading(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReaderThread *self = (ReaderThread *)object;
  if (self->closed) Py_RETURN_NONE;
  sqlite3_mutex *mutex = sqlite3_db_mutex(self->database);
  Py_BEGIN_ALLOW_THREADS
  sqlite3_mutex_enter(mutex);
  end_reading(self);
  sqlite3_mutex_leave(mutex);
  Py_END_ALLOW_THREADS
  Py_RETURN_NONE;
}

static PyObject *ReaderThread_let_last(PyObject *object, PyObject *may) {
  ((ReaderThread *)object)->may_last = may == Py_True;
  Py_RETURN_NONE;
}

static PyObject *ReaderThread_loans(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromLong(((ReaderThread *)object)->loan_count);
}

static PyObject *ReaderThread_answered(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReaderThread *self = (ReaderThread *)object;
  long long executed = self->executed;
  return Py_BuildValue("LL", self->queried + executed, executed);
}

/* Without Python's lock.  Loans that are left are over. */
static void stop(ReaderThread *self) {
  pthread_mutex_lock(&self->lock);
  eventfd_write(self->knock, 1);
  thread_end(&self->thread, &self->lock);
  pthread_mutex_lock(&self->lock);
  for (int slot = 0; slot < LOANS_MAX; slot++) {
    Loan *loan = self->loans[slot];
    if (loan == NULL || loan->is_over) continue; /* who has ended it finalizes */
    finalize_reads(loan);
    end_loan(self, loan);
    eventfd_write(loan->bell, 1);
  }
  pthread_mutex_unlock(&self->lock);
  if (self->commit != NULL) end_reading(self);
  sqlite3_finalize(self->begin);
  sqlite3_finalize(self->commit);
  sqlite3_progress_handler(self->database, 0, NULL, NULL);
}

static PyObject *ReaderThread_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReaderThread *self = (ReaderThread *)object;
  if (self->closed || self->process != getpid()) Py_RETURN_NONE; /* a fork has no thread */
  pthread_mutex_lock(&self->lock);
  self->closed = 1;
  pthread_mutex_unlock(&self->lock);
  Py_BEGIN_ALLOW_THREADS
  stop(self);
  Py_END_ALLOW_THREADS
  Py_RETURN_NONE;
}

static int is_kept(ReaderThread *self, const char *sql, sqlite3_stmt **statement) {
  if (sqlite3_prepare_v3(self->database, sql, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL) == SQLITE_OK) return 1;
  PyErr_SetString(PyExc_OSError, sqlite3_errmsg(self->database));
  return 0;
}

static int has_descriptors(ReaderThread *self) {
  self->poll = epoll_create1(EPOLL_CLOEXEC);
  self->knock = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  return (self->poll >= 0 && self->knock >= 0 && is_polled(self, self->knock, LOANS_MAX)) || PyErr_SetFromErrno(PyExc_OSError) != NULL;
}

static PyObject *ReaderThread_new(PyTypeObject *type, PyObject *arguments, PyObject *named) {
  (void)named;
  PyObject *connection, *commits;
  int steps;
  if (!PyArg_ParseTuple(arguments, "OO!i", &connection, GenerationType, &commits, &steps)) return NULL;
  sqlite3 *database = database_of(connection);
  ReaderThread *self = database == NULL ? NULL : (ReaderThread *)PyType_GenericAlloc(type, 0);
  if (self == NULL) return NULL;
  self->connection = Py_NewRef(connection);
  self->commits = (Generation *)Py_NewRef(commits);
  self->database = database;
  self->process = getpid();
  self->reads_at = NOWHERE;
  self->may_last = 1;
  pthread_mutex_init(&self->lock, NULL); /* on Linux neither fails */
  pthread_cond_init(&self->served, NULL);
  thread_init(&self->thread);
  if (has_descriptors(self) && is_kept(self, "BEGIN", &self->begin) && is_kept(self, "COMMIT", &self->commit))
    sqlite3_progress_handler(database, steps, look, self);
  else Py_CLEAR(self);
  return (PyObject *)self;
}

static void ReaderThread_dealloc(PyObject *object) {
  ReaderThread *self = (ReaderThread *)object;
  PyTypeObject *type = Py_TYPE(object);
  Py_DECREF(ReaderThread_close(object, NULL));
  if (self->process == getpid()) {
    thread_destroy(&self->thread);
    pthread_cond_destroy(&self->served);
    pthread_mutex_destroy(&self->lock);
  }
  if (self->poll >= 0) close(self->poll);
  if (self->knock >= 0) close(self->knock);
  short_result_free(&self->result);
  buffer_free(&self->reply);
  Py_DECREF((PyObject *)self->commits);
  Py_DECREF(self->connection);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyMethodDef ReaderThread_methods[] = {
    {"lend", ReaderThread_lend, METH_VARARGS, "A Loan; None: it takes no more."},
    {"loans", ReaderThread_loans, METH_NOARGS, "How many are not taken back."},
    {"answered", ReaderThread_answered, METH_NOARGS, "Of all loans ever: statements, and prepared ones of them."},
    {"end_reading", ReaderThread_end_reading, METH_NOARGS, "End the transaction that is open; it waits for a statement that runs."},
    {"let_last", ReaderThread_let_last, METH_O, "Whether a transaction may stay open after a statement."},
    {"close", ReaderThread_close, METH_NOARGS, "The thread ends, and its connection can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ReaderThread_slots[] = {
    {Py_tp_new, ReaderThread_new}, {Py_tp_dealloc, ReaderThread_dealloc}, {Py_tp_methods, ReaderThread_methods}, {0, NULL}};
static PyType_Spec ReaderThread_spec = {"fauna.native.library.ReaderThread", sizeof(ReaderThread), 0, Py_TPFLAGS_DEFAULT,
                                        ReaderThread_slots};

int add_reader_threads(PyObject *module) {
  LoanType = (PyTypeObject *)PyType_FromSpec(&Loan_spec);
  return LoanType == NULL ? -1 : add_type(module, "ReaderThread", &ReaderThread_spec);
}
