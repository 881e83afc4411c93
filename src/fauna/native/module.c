/* The module `fauna.native.library`. It is also a SQLite extension: loading it as one gives it SQLite's function table. */
#include "module.h"

#include <dlfcn.h>

const sqlite_function *sqlite_api = NULL;

/* SQLite calls this for `load_extension`. */
__attribute__((visibility("default"))) int sqlite3_fauna_init(sqlite3 *database, char **problem, const sqlite_function *api) {
  (void)database;
  (void)problem;
  sqlite_api = api;
  return SQLITE_OK;
}

static PyObject *is_loaded(PyObject *module, PyObject *nothing) {
  (void)module;
  (void)nothing;
  return PyBool_FromLong(sqlite_api != NULL);
}

static PyMethodDef methods[] = {
    {"is_loaded", is_loaded, METH_NOARGS, "Return whether SQLite's function table is loaded. Nothing else may be called before that."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {PyModuleDef_HEAD_INIT, "library", NULL, -1, methods, NULL, NULL, NULL, NULL};

int add_type(PyObject *module, const char *name, PyType_Spec *spec) {
  PyObject *type = PyType_FromSpec(spec);
  int added = type == NULL ? -1 : PyModule_AddObjectRef(module, name, type);
  Py_XDECREF(type);
  return added;
}

void *library_of(const char *module_name) {
  PyObject *module = PyImport_ImportModule(module_name);
  PyObject *path = module == NULL ? NULL : PyObject_GetAttrString(module, "__file__");
  const char *text = path == NULL ? NULL : PyUnicode_AsUTF8AndSize(path, NULL);
  void *library = text == NULL ? NULL : dlopen(text, RTLD_LAZY | RTLD_NOLOAD);
  PyErr_Clear(); /* there is no such module, or it is built into Python */
  Py_XDECREF(path);
  Py_XDECREF(module);
  return library;
}

static int (*const parts[])(PyObject *) = {
    add_aggregates,
    add_arguments,
    add_histograms,
    add_replies,
    add_blocks,
    add_changes,
    add_encoded_changes,
    add_collations,
    add_database_sync,
    add_digests,
    add_statement_stats,
    add_first_rows,
    add_forwarding_tables,
    add_payloads,
    add_generations,
    add_lines,
    add_normalize,
    add_locks,
    add_log_writes,
    add_plain_replies,
    add_private_views,
    add_progress,
    add_queries,
    add_read_transactions,
    add_scalars,
    add_sorts,
    add_skeletons,
    add_stores,
    add_syncs,
    add_tls_records,
    add_trees,
    add_values,
#ifdef FAUNA_LINUX
    add_proxy_threads,
    add_reader_threads,
    add_relay_threads,
    add_senders,
#endif
};

PyMODINIT_FUNC PyInit_library(void) {
  PyObject *module = PyModule_Create(&definition);
  for (size_t i = 0; module != NULL && i < sizeof parts / sizeof *parts; i++)
    if (parts[i](module) < 0) Py_CLEAR(module);
  return module;
}
