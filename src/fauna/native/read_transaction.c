/* A read transaction that stays open between statements, because beginning one takes longer than reading a row. */
#include "callback.h"

typedef struct {
  PyObject_HEAD
  PyObject *connection;
  sqlite3 *database;
  sqlite3_stmt *begin, *commit;
} ReadTransaction;

static int ReadTransaction_init(PyObject *object, PyObject *arguments, PyObject *named) {
  ReadTransaction *self = (ReadTransaction *)object;
  PyObject *connection;
  if (named != NULL || !PyArg_ParseTuple(arguments, "O", &connection)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "ReadTransaction takes no named arguments");
    return -1;
  }
  if (self->connection != NULL || sqlite_api == NULL) {
    PyErr_SetString(PyExc_RuntimeError, "the library is not loaded, or the transaction is already initialized");
    return -1;
  }
  self->database = database_of(connection);
  if (self->database == NULL || sqlite3_prepare_v3(self->database, "BEGIN", -1, SQLITE_PREPARE_PERSISTENT, &self->begin, NULL) ||
      sqlite3_prepare_v3(self->database, "COMMIT", -1, SQLITE_PREPARE_PERSISTENT, &self->commit, NULL)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "the connection cannot begin a transaction");
    return -1;
  }
  self->connection = Py_NewRef(connection);
  return 0;
}

static void release_resources(ReadTransaction *self) {
  if (self->begin != NULL) sqlite3_finalize(self->begin);
  if (self->commit != NULL) sqlite3_finalize(self->commit);
  self->begin = self->commit = NULL;
  Py_CLEAR(self->connection);
}

static void ReadTransaction_dealloc(PyObject *object) {
  PyTypeObject *type = Py_TYPE(object);
  release_resources((ReadTransaction *)object);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *ReadTransaction_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  release_resources((ReadTransaction *)object);
  Py_RETURN_NONE;
}

static int run(sqlite3_stmt *statement) {
  int done = sqlite3_step(statement) == SQLITE_DONE;
  sqlite3_reset(statement);
  if (PyErr_Occurred()) PyErr_Clear(); /* raised by the progress handler, but meant for a client's statement */
  return done;
}

/* End the open transaction and, with `again`, begin another. Return False while another thread uses the connection. */
static PyObject *end(ReadTransaction *self, int again) {
  if (self->connection == NULL) Py_RETURN_FALSE;
  sqlite3_mutex *mutex = sqlite3_db_mutex(self->database);
  if (sqlite3_mutex_try(mutex) != SQLITE_OK) Py_RETURN_FALSE;
  int done = sqlite3_get_autocommit(self->database) || run(self->commit);
  if (done && again) done = run(self->begin);
  sqlite3_mutex_leave(mutex);
  return PyBool_FromLong(done);
}

static PyObject *ReadTransaction_begin(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return end((ReadTransaction *)object, 1);
}

static PyObject *ReadTransaction_end(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return end((ReadTransaction *)object, 0);
}

static PyMethodDef methods[] = {
    {"begin", ReadTransaction_begin, METH_NOARGS, "Begin a read transaction. Return False if that fails."},
    {"end", ReadTransaction_end, METH_NOARGS, "End the transaction, from any thread. Return False while the connection is in use."},
    {"close", ReadTransaction_close, METH_NOARGS, "Finalize the statements, so that the connection can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot slots[] = {
    {Py_tp_init, ReadTransaction_init}, {Py_tp_dealloc, ReadTransaction_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, methods},           {0, NULL},
};
static PyType_Spec spec = {"fauna.native.library.ReadTransaction", sizeof(ReadTransaction), 0, Py_TPFLAGS_DEFAULT, slots};

int add_read_transactions(PyObject *module) { return add_type(module, "ReadTransaction", &spec); }
