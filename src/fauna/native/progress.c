/* A progress handler that also looks at the clock: a few steps on large values can take as long as millions on small ones. */
#include "callback.h"

#include <time.h>

#ifdef CLOCK_MONOTONIC_COARSE
#define QUICK_CLOCK CLOCK_MONOTONIC_COARSE
#else
#define QUICK_CLOCK CLOCK_MONOTONIC
#endif

enum { TICK_STEPS = 64, LOOK_MS = 20 };

/* look: borrowed; the connection keeps it as its own progress handler */
typedef struct {
  PyObject *look;
  int tick_steps, look_steps, steps;
  int64_t looked_ms;
} Progress;

static int tick(void *data) {
  Progress *self = data;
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
  int stops = answer != Py_False;
  Py_XDECREF(answer);
  PyGILState_Release(state);
  return stops;
}

/* The function exists so that SQLite frees the handler's state with the connection. */
static void owner(sqlite3_context *context, int count, sqlite3_value **arguments) {
  (void)count;
  (void)arguments;
  sqlite3_result_null(context);
}

static PyObject *watch_progress(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection, *look;
  int steps;
  if (!PyArg_ParseTuple(arguments, "OOi", &connection, &look, &steps)) return NULL;
  sqlite3 *database = database_of(connection);
  Progress *self = database == NULL ? NULL : malloc(sizeof *self);
  if (self == NULL) return database == NULL ? NULL : PyErr_NoMemory();
  *self = (Progress){look, steps < TICK_STEPS ? steps : TICK_STEPS, steps, 0, 0};
  if (sqlite3_create_function_v2(database, "fauna_progress", 0, SQLITE_UTF8, self, owner, NULL, NULL, free) != SQLITE_OK)
    return PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
  sqlite3_progress_handler(database, self->tick_steps, tick, self);
  Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"watch_progress", watch_progress, METH_VARARGS, "Call look(False) after so many steps, and look(True) every 20 ms between."},
    {NULL, NULL, 0, NULL},
};

int add_progress(PyObject *module) { return PyModule_AddFunctions(module, methods); }
