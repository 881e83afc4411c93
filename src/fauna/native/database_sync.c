/* On-demand sync of a database file. SQLite itself syncs it only when a checkpoint has copied the whole log. */
#include "callback.h"
#include "sqlite_file.h"

static PyObject *sync_database(PyObject *module, PyObject *connection) {
  (void)module;
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  int failed;
  Py_BEGIN_ALLOW_THREADS
  File *file = NULL;
  failed = sqlite3_file_control(database, "main", FCNTL_FILE_POINTER, &file);
  if (!failed && file != NULL && file->methods != NULL) failed = file->methods->sync(file, SYNC_FULL);
  Py_END_ALLOW_THREADS
  return PyLong_FromLong(failed);
}

static PyMethodDef methods[] = {
    {"sync_database", sync_database, METH_O, "Sync the connection's file. Return SQLite's error code, or 0."},
    {NULL, NULL, 0, NULL},
};

int add_database_sync(PyObject *module) { return PyModule_AddFunctions(module, methods); }
