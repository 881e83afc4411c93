/* A progress handler that also looks at the clock: a few steps on large values can take as long as millions on small ones. */
#include "callback.h"

#include <time.h>

#ifdef CLOCK_MONOTONIC_COARSE
#define QUICK_CLOCK CLOCK_MONOTONIC_COARSE
#else
#define QUICK_CLOCK CLOCK_MONOTONIC
#endif

enum { TICK_STEPS = 64, LOOK_MS = 20 };

/* `look` is a borrowed reference; the connection keeps it as its progress handler. */
typedef struct {
  PyObject *look;
  sqlite3 *database;
  int tick_steps, look_steps, steps, failing;
  int64_t looked_ms;
} Progress;

static int is_writing(sqlite3 *database) {
  for (sqlite3_stmt *each = sqlite3_next_stmt(database, NULL); each != NULL; each = sqlite3_next_stmt(database, each))
    if (sqlite3_stmt_busy(each) && !sqlite3_stmt_readonly(each)) return 1;
  return 0;
}

/* An interrupt makes SQLite roll back the transaction, but an out-of-memory error undoes only a statement that has a
   journal. The running write is therefore failed with that error. Return 0 if no write is running; it may have just ended. */
static int fail_write(Progress *self) {
  sqlite3_stmt *failure = NULL;
  if (!is_writing(self->database)) return 0;
  self->failing = 1;
  int ready = sqlite3_prepare_v3(self->database, "SELECT fauna_no_memory()", -1, 0, &failure, NULL) == SQLITE_OK;
  if (ready) sqlite3_step(failure);
  sqlite3_finalize(failure);
  self->failing = 0;
  return ready;
}

static int tick(void *data) {
  Progress *self = data;
  if (self->failing) return 0;
  struct timespec now;
  clock_gettime(QUICK_CLOCK, &now);
  int64_t now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
  self->steps += self->tick_steps;
  int by_clock = self->steps < self->look_steps;
  if (by_clock && now_ms - self->looked_ms < LOOK_MS) return 0;
  if (!by_clock) self->steps = 0;
  self->looked_ms = now_ms;
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *answer = PyErr_Occurred() ? NULL : PyObject_CallFunctionObjArgs(self->look, by_clock ? Py_True : Py_False, NULL);
  int stops = answer != Py_False, fails = answer == Py_True;
  Py_XDECREF(answer);
  PyGILState_Release(state);
  return fails ? fail_write(self) : stops;
}

/* SQLite frees the handler's state with this function, when the connection is closed. */
static void no_memory(sqlite3_context *context, int count, sqlite3_value **arguments) {
  (void)count;
  (void)arguments;
  sqlite3_result_error_nomem(context);
}

static PyObject *watch_progress(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection, *look;
  int steps;
  if (!PyArg_ParseTuple(arguments, "OOi", &connection, &look, &steps)) return NULL;
  sqlite3 *database = database_of(connection);
  Progress *self = database == NULL ? NULL : malloc(sizeof *self);
  if (self == NULL) return database == NULL ? NULL : PyErr_NoMemory();
  *self = (Progress){look, database, steps < TICK_STEPS ? steps : TICK_STEPS, steps, 0, 0, 0};
  if (sqlite3_create_function_v2(database, "fauna_no_memory", 0, SQLITE_UTF8, self, no_memory, NULL, NULL, free) != SQLITE_OK)
    return PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
  sqlite3_progress_handler(database, self->tick_steps, tick, self);
  Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"watch_progress", watch_progress, METH_VARARGS,
     "Call look(False) after so many steps, and look(True) every 20 ms between.  It raises to interrupt the statement, or returns\n"
     "True to fail a write with SQLITE_NOMEM."},
    {NULL, NULL, 0, NULL},
};

int add_progress(PyObject *module) { return PyModule_AddFunctions(module, methods); }
