/* What the parts of the module have in common.  Python's stable interface alone: one build serves every Python from 3.11 on. */
#ifndef FAUNA_MODULE_H
#define FAUNA_MODULE_H

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030b0000
#include <Python.h>

#include "buffer.h"
#include "sqlite_api.h"

/* A type that is asked for by its name alone; -1 with an exception set. */
int add_type(PyObject *module, const char *name, PyType_Spec *spec);

/* For dlsym: one of Python's own compiled modules, with the libraries that it has loaded.  NULL: there is no such file. */
void *library_of(const char *module_name);

/* Each part adds to the module what it has; -1 with an exception set when it cannot. */
int add_blocks(PyObject *module);
int add_changes(PyObject *module);
int add_collations(PyObject *module);
int add_conversions(PyObject *module);
int add_database_sync(PyObject *module);
int add_digests(PyObject *module);
int add_efforts(PyObject *module);
int add_first_rows(PyObject *module);
int add_generations(PyObject *module);
int add_inserts(PyObject *module);
int add_lines(PyObject *module);
int add_log_writes(PyObject *module);
int add_noting(PyObject *module);
int add_progress(PyObject *module);
int add_queries(PyObject *module);
int add_stored_arguments(PyObject *module);
int add_stores(PyObject *module);
int add_syncs(PyObject *module);
int add_trees(PyObject *module);
int add_values(PyObject *module);
int add_read_transactions(PyObject *module);
int add_reader_threads(PyObject *module);
int add_plain_replies(PyObject *module);
int add_relay_threads(PyObject *module);
int add_tls_records(PyObject *module);
int add_senders(PyObject *module);
int add_sorts(PyObject *module);

#endif
