/* Statement statistics. Python is called only for statements that scan, sort or build an index, never for key lookups. */
#include "statement_stats.h"

#include "callback.h"

enum { FULLSCAN_STEP = 1, SORT = 2, AUTOINDEX = 3, TRACE_PROFILE = 2 };

StatementStats take_stats(sqlite3_stmt *statement) {
  long long steps = (uint32_t)sqlite3_stmt_status(statement, FULLSCAN_STEP, 1); /* from one row to the next */
  return (StatementStats){steps + (steps > 0), (uint32_t)sqlite3_stmt_status(statement, SORT, 1),
                  (uint32_t)sqlite3_stmt_status(statement, AUTOINDEX, 1)};
}

/* SQLite accepts no exception from this hook, so Ctrl-C is raised again at Python's next signal check. */
static int has_ended(unsigned event, void *callback, void *statement, void *nanoseconds) {
  (void)event;
  (void)nanoseconds;
  StatementStats stats = take_stats(statement);
  if (!is_any(stats)) return 0;
  PyGILState_STATE state = PyGILState_Ensure();
  if (!PyErr_Occurred()) { /* otherwise that exception stopped the statement */
    Py_XDECREF(PyObject_CallFunction(callback, "LLL", stats.rows_scanned, stats.sorts, stats.rows_indexed));
    if (PyErr_Occurred() && PyErr_ExceptionMatches(PyExc_KeyboardInterrupt)) PyErr_SetInterrupt();
    PyErr_Clear();
  }
  PyGILState_Release(state);
  return 0;
}

static PyObject *report_all_stats(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection, *callback;
  sqlite3 *database = PyArg_ParseTuple(arguments, "OO", &connection, &callback) ? database_of(connection) : NULL;
  if (database == NULL) return NULL;
  /* Registering `callback` as a function keeps it alive for as long as SQLite may call it. */
  PyObject *kept = PyObject_CallMethod(connection, "create_scalar_function", "sOi", "fauna_effort", callback, 3);
  if (kept != NULL) sqlite3_trace_v2(database, TRACE_PROFILE, has_ended, callback);
  return kept;
}

static PyMethodDef methods[] = {
    {"report_all_stats", report_all_stats, METH_VARARGS, "Call callback(rows_scanned, sorts, rows_indexed) as statements end. Use once per connection."},
    {NULL, NULL, 0, NULL},
};

int add_statement_stats(PyObject *module) { return PyModule_AddFunctions(module, methods); }
