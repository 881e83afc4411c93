/* A worker thread that serves SELECTs on offloaded sockets, through its own connection.

   It leaves slow statements to the event loop; only a read is ever done twice. SQLite may call Python for a collation while
   the thread holds the connection, so code that waits for the thread must release the GIL. */
#include "module.h"
#ifdef FAUNA_LINUX

#include "offload_worker.h"
#include "callback.h"
#include "offloaded_read.h"

enum {
  CHECKS_MAX = 2,  /* progress checks that stop a statement, as on the event loop */
  NOWHERE = 1 /* an odd generation, which is never current */
};

typedef struct {
  Offload offload;
  OffloadedRead *reads;
  Py_ssize_t read_count;
  _Atomic long long queried, executed, found_rows; /* counts of text and prepared statements; the rows of the last one */
} ReadOffload;

typedef struct {
  OffloadWorker worker;
  PyObject *connection;
  const Generation *commits; /* an owned reference */
  /* Guarded by the connection's mutex: */
  sqlite3 *database;
  sqlite3_stmt *begin, *commit;
  unsigned long long reads_at; /* the commit generation that the open transaction sees */
  int checks_left;
  _Atomic int may_last; /* the transaction may stay open between statements */
  /* Written only by the thread: */
  _Atomic long long queried, executed;
  ShortResult result;
  Buffer reply;
} ReaderThread;

static PyTypeObject *ReadOffloadType;

/* --- reading, with the connection's mutex ------------------------------------------------------------------------------ */

static int check_progress(void *given) { return --((ReaderThread *)given)->checks_left <= 0; }

static int run_one(ReaderThread *self, sqlite3_stmt *statement) {
  self->checks_left = CHECKS_MAX;
  int done = sqlite3_step(statement) == SQLITE_DONE;
  sqlite3_reset(statement);
  return done;
}

static int end_reading(ReaderThread *self) {
  self->reads_at = NOWHERE;
  return sqlite3_get_autocommit(self->database) || run_one(self, self->commit);
}

/* Ensure that the next read sees every commit that any client can have seen. */
static int see_latest(ReaderThread *self) {
  unsigned long long latest = self->commits->number;
  if (latest == self->reads_at && latest % 2 == 0) return 1;
  if (!end_reading(self) || !run_one(self, self->begin)) return 0;
  self->reads_at = latest;
  return 1;
}

static int answer(ReaderThread *self, OffloadedRead *read, const Buffer *command) {
  sqlite3_mutex *mutex = sqlite3_db_mutex(self->database);
  sqlite3_mutex_enter(mutex);
  int done = see_latest(self);
  self->checks_left = CHECKS_MAX;
  done = done && write_reply(read, self->database, command->data, command->size, &self->result, &self->reply);
  if (!done || !self->may_last) end_reading(self);
  sqlite3_mutex_leave(mutex);
  return done;
}

/* --- the thread ---------------------------------------------------------------------------------------------------------- */

static OffloadedRead *read_asked_for(ReadOffload *self, const Buffer *command) {
  for (Py_ssize_t i = 0; i < self->read_count; i++)
    if (is_asked_for(&self->reads[i], command->data + HEADER_BYTES, command->size - HEADER_BYTES)) return &self->reads[i];
  return NULL;
}

/* Serve one command. */
static int serve(OffloadWorker *worker, Offload *offload, Line *client) {
  ReaderThread *self = (ReaderThread *)worker;
  ReadOffload *offloaded = (ReadOffload *)offload;
  Room *room = &worker->room;
  Received received = receive_command(offload, room);
  if (received != HAS_COME) return received == NOTHING_YET;
  uint64_t began_us = monotonic_us();
  OffloadedRead *read = read_asked_for(offloaded, &room->command);
  if (read == NULL || !answer(self, read, &room->command)) return leave_command(offload, room);
  add_duration(&read->durations, began_us);
  offloaded->found_rows = self->result.count;
  ++*(read->template_size ? &offloaded->queried : &offloaded->executed); /* counted before the client can query the counters */
  ++*(read->template_size ? &self->queried : &self->executed);
  return is_sent(client, room, self->reply.data, self->reply.size);
}

/* Finalize the offload's statements. This waits for the connection's mutex. */
static void leave(Offload *offload) {
  ReadOffload *self = (ReadOffload *)offload;
  for (Py_ssize_t i = 0; i < self->read_count; i++) {
    if (self->reads[i].statement != NULL) sqlite3_finalize(self->reads[i].statement);
    self->reads[i].statement = NULL;
  }
}

/* --- ReadOffload ------------------------------------------------------------------------------------------------------------ */

static int read_own_terms(ReadOffload *self) {
  PyObject *socket, *generations, *reads;
  Py_ssize_t bytes_max;
  long long rows_max;
  if (!PyArg_ParseTuple(self->offload.terms, "OOO!Ln", &socket, &generations, &PyTuple_Type, &reads, &rows_max, &bytes_max)) return 0;
  self->reads = calloc((size_t)PyTuple_Size(reads) + 1, sizeof *self->reads);
  if (self->reads == NULL) return PyErr_NoMemory() != NULL;
  for (; self->read_count < PyTuple_Size(reads); self->read_count++)
    if (!read_offloaded_read(&self->reads[self->read_count], PyTuple_GetItem(reads, self->read_count), rows_max, bytes_max)) return 0;
  return 1;
}

static PyObject *ReadOffload_take_back(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Offload *self = (Offload *)object;
  return take_back(self) ? Py_BuildValue("NN", bytes_of(&self->client.unsent), bytes_of(&self->unanswered)) : NULL;
}

static PyObject *ReadOffload_take_count(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReadOffload *self = (ReadOffload *)object;
  long long executed = atomic_exchange(&self->executed, 0), queried = atomic_exchange(&self->queried, 0);
  return Py_BuildValue("LLL", queried + executed, executed, (long long)self->found_rows);
}

static PyObject *ReadOffload_take_all_stats(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReadOffload *self = (ReadOffload *)object;
  PyObject *all = PyList_New(self->read_count);
  for (Py_ssize_t i = 0; all != NULL && i < self->read_count; i++) {
    PyObject *one = take_all_stats(&self->reads[i]);
    if (one == NULL || PyList_SetItem(all, i, one) < 0) Py_CLEAR(all);
  }
  return all;
}

static PyObject *ReadOffload_take_durations(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReadOffload *self = (ReadOffload *)object;
  PyObject *all = PyList_New(0);
  for (Py_ssize_t i = 0; all != NULL && i < self->read_count; i++) {
    PyObject *one = Py_BuildValue("ON", self->reads[i].text, take_durations(&self->reads[i].durations));
    if (one == NULL || (PyList_Size(PyTuple_GetItem(one, 1)) && PyList_Append(all, one) < 0)) Py_CLEAR(all);
    Py_XDECREF(one);
  }
  return all;
}

static void ReadOffload_dealloc(PyObject *object) {
  free(((ReadOffload *)object)->reads);
  free_offload((Offload *)object);
}

static PyMethodDef ReadOffload_methods[] = {
    {"is_over", Offload_is_over, METH_NOARGS, "Return whether the thread has left the socket to the event loop."},
    {"take_count", ReadOffload_take_count, METH_NOARGS, "Return statements and prepared statements since the last call, and the last row count."},
    {"take_all_stats", ReadOffload_take_all_stats, METH_NOARGS, "Return and reset, per read, the runs with statistics and their totals."},
    {"take_durations", ReadOffload_take_durations, METH_NOARGS, "Return and reset the text and the durations of each read that has run."},
    {"take_back", ReadOffload_take_back, METH_NOARGS, "Give the socket back to the event loop. Return the unsent and unprocessed bytes."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ReadOffload_slots[] = {{Py_tp_dealloc, ReadOffload_dealloc}, {Py_tp_methods, ReadOffload_methods}, {0, NULL}};
static PyType_Spec ReadOffload_spec = {"fauna.native.library.ReadOffload", sizeof(ReadOffload), 0,
                                    Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, ReadOffload_slots};

/* --- ReaderThread -------------------------------------------------------------------------------------------------------- */

static PyObject *ReaderThread_offload_socket(PyObject *object, PyObject *terms) {
  Offload *offload = new_offload(ReadOffloadType, terms);
  if (offload != NULL && read_own_terms((ReadOffload *)offload)) return accept_socket((OffloadWorker *)object, offload);
  Py_XDECREF((PyObject *)offload);
  return NULL;
}

static PyObject *ReaderThread_end_reading(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReaderThread *self = (ReaderThread *)object;
  if (self->worker.closed) Py_RETURN_NONE;
  sqlite3_mutex *mutex = sqlite3_db_mutex(self->database);
  Py_BEGIN_ALLOW_THREADS
  sqlite3_mutex_enter(mutex);
  end_reading(self);
  sqlite3_mutex_leave(mutex);
  Py_END_ALLOW_THREADS
  Py_RETURN_NONE;
}

static PyObject *ReaderThread_set_keep_transactions(PyObject *object, PyObject *may) {
  ((ReaderThread *)object)->may_last = may == Py_True;
  Py_RETURN_NONE;
}

static PyObject *ReaderThread_answered(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReaderThread *self = (ReaderThread *)object;
  long long executed = self->executed;
  return Py_BuildValue("LL", self->queried + executed, executed);
}

static PyObject *ReaderThread_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  ReaderThread *self = (ReaderThread *)object;
  if (!close_worker(&self->worker)) Py_RETURN_NONE;
  Py_BEGIN_ALLOW_THREADS
  if (self->commit != NULL) end_reading(self);
  sqlite3_finalize(self->begin);
  sqlite3_finalize(self->commit);
  sqlite3_progress_handler(self->database, 0, NULL, NULL);
  Py_END_ALLOW_THREADS
  Py_RETURN_NONE;
}

static int is_kept(ReaderThread *self, const char *sql, sqlite3_stmt **statement) {
  if (sqlite3_prepare_v3(self->database, sql, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL) == SQLITE_OK) return 1;
  PyErr_SetString(PyExc_OSError, sqlite3_errmsg(self->database));
  return 0;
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
  self->reads_at = NOWHERE;
  self->may_last = 1;
  if (begin_worker(&self->worker, serve, leave) && is_kept(self, "BEGIN", &self->begin) && is_kept(self, "COMMIT", &self->commit))
    sqlite3_progress_handler(database, steps, check_progress, self);
  else Py_CLEAR(self);
  return (PyObject *)self;
}

static void ReaderThread_dealloc(PyObject *object) {
  ReaderThread *self = (ReaderThread *)object;
  Py_DECREF(ReaderThread_close(object, NULL));
  short_result_free(&self->result);
  buffer_free(&self->reply);
  Py_DECREF((PyObject *)self->commits);
  Py_DECREF(self->connection);
  free_worker(&self->worker);
}

static PyMethodDef ReaderThread_methods[] = {
    {"offload_socket", ReaderThread_offload_socket, METH_VARARGS, "Return a ReadOffload, or None if the thread is full."},
    {"offloads", Worker_offloads, METH_NOARGS, "Return the number of offloads that are not taken back."},
    {"answered", ReaderThread_answered, METH_NOARGS, "Return the total number of statements, and how many were prepared."},
    {"end_reading", ReaderThread_end_reading, METH_NOARGS, "End the open transaction, waiting for a running statement."},
    {"set_keep_transactions", ReaderThread_set_keep_transactions, METH_O, "Set whether a transaction may stay open after a statement."},
    {"close", ReaderThread_close, METH_NOARGS, "Stop the thread, so that its connection can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ReaderThread_slots[] = {
    {Py_tp_new, ReaderThread_new}, {Py_tp_dealloc, ReaderThread_dealloc}, {Py_tp_methods, ReaderThread_methods}, {0, NULL}};
static PyType_Spec ReaderThread_spec = {"fauna.native.library.ReaderThread", sizeof(ReaderThread), 0, Py_TPFLAGS_DEFAULT,
                                        ReaderThread_slots};

int add_reader_threads(PyObject *module) {
  ReadOffloadType = (PyTypeObject *)PyType_FromSpec(&ReadOffload_spec);
  return ReadOffloadType == NULL ? -1 : add_type(module, "ReaderThread", &ReaderThread_spec);
}

#endif
