/* Declarations shared by the whole module. It uses only Python's stable ABI, so one build serves every Python from 3.14. */
#ifndef FAUNA_MODULE_H
#define FAUNA_MODULE_H

#define Py_LIMITED_API 0x030d0000 /* in 3.14's version, each type check is a function call */
#include <Python.h>

/* Code outside `#ifdef FAUNA_LINUX` needs only POSIX. -DFAUNA_PORTABLE builds on Linux what other systems get. */
#if defined(__linux__) && !defined(FAUNA_PORTABLE)
#define FAUNA_LINUX
#endif

#include "buffer.h"
#include "sqlite_api.h"

/* Add a type that is looked up only by name. Return -1 with an exception set on failure. */
int add_type(PyObject *module, const char *name, PyType_Spec *spec);

/* Return a dlsym handle for one of Python's extension modules and its libraries, or NULL if there is no such file. */
void *library_of(const char *module_name);

/* Each part registers its members with the module, and returns -1 with an exception set on failure. */
int add_aggregates(PyObject *module);
int add_arguments(PyObject *module);
int add_histograms(PyObject *module);
int add_replies(PyObject *module);
int add_blocks(PyObject *module);
int add_changes(PyObject *module);
int add_encoded_changes(PyObject *module);
int add_collations(PyObject *module);
int add_database_sync(PyObject *module);
int add_digests(PyObject *module);
int add_statement_stats(PyObject *module);
int add_first_rows(PyObject *module);
int add_forwarding_tables(PyObject *module);
int add_payloads(PyObject *module);
int add_generations(PyObject *module);
int add_normalize(PyObject *module);
int add_lines(PyObject *module);
int add_locks(PyObject *module);
int add_log_writes(PyObject *module);
int add_private_views(PyObject *module);
int add_progress(PyObject *module);
int add_queries(PyObject *module);
int add_skeletons(PyObject *module);
int add_stores(PyObject *module);
int add_syncs(PyObject *module);
int add_trees(PyObject *module);
int add_values(PyObject *module);
int add_read_transactions(PyObject *module);
int add_reader_threads(PyObject *module);
int add_plain_replies(PyObject *module);
int add_proxy_threads(PyObject *module);
int add_relay_threads(PyObject *module);
int add_tls_records(PyObject *module);
int add_scalars(PyObject *module);
int add_senders(PyObject *module);
int add_sorts(PyObject *module);

#endif
