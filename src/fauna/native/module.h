/* Declarations shared by the whole module. It uses only Python's stable ABI, so one build serves every Python from 3.11. */
#ifndef FAUNA_MODULE_H
#define FAUNA_MODULE_H

#define PY_SSIZE_T_CLEAN
#define Py_LIMITED_API 0x030b0000
#include <Python.h>

/* Later headers assume their own interpreter in two places.  Before 3.13, only these entry points accept the format "#". */
#if PY_VERSION_HEX >= 0x030d0000
PyAPI_FUNC(int) _PyArg_ParseTuple_SizeT(PyObject *, const char *, ...);
PyAPI_FUNC(PyObject *) _Py_BuildValue_SizeT(const char *, ...);
PyAPI_FUNC(PyObject *) _PyObject_CallFunction_SizeT(PyObject *, const char *, ...);
PyAPI_FUNC(PyObject *) _PyObject_CallMethod_SizeT(PyObject *, const char *, const char *, ...);
#define PyArg_ParseTuple _PyArg_ParseTuple_SizeT
#define Py_BuildValue _Py_BuildValue_SizeT
#define PyObject_CallFunction _PyObject_CallFunction_SizeT
#define PyObject_CallMethod _PyObject_CallMethod_SizeT
#endif

/* Before 3.12, None, True and False are reference-counted. */
#undef Py_RETURN_NONE
#undef Py_RETURN_TRUE
#undef Py_RETURN_FALSE
#define Py_RETURN_NONE return Py_NewRef(Py_None)
#define Py_RETURN_TRUE return Py_NewRef(Py_True)
#define Py_RETURN_FALSE return Py_NewRef(Py_False)

#include "buffer.h"
#include "sqlite_api.h"

/* Add a type that is looked up only by name. Return -1 with an exception set on failure. */
int add_type(PyObject *module, const char *name, PyType_Spec *spec);

/* Return a dlsym handle for one of Python's extension modules and its libraries, or NULL if there is no such file. */
void *library_of(const char *module_name);

/* Each part registers its members with the module, and returns -1 with an exception set on failure. */
int add_aggregates(PyObject *module);
int add_blocks(PyObject *module);
int add_changes(PyObject *module);
int add_collations(PyObject *module);
int add_database_sync(PyObject *module);
int add_digests(PyObject *module);
int add_statement_stats(PyObject *module);
int add_first_rows(PyObject *module);
int add_generations(PyObject *module);
int add_inserts(PyObject *module);
int add_normalize(PyObject *module);
int add_lines(PyObject *module);
int add_log_writes(PyObject *module);
int add_change_capture(PyObject *module);
int add_private_views(PyObject *module);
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
int add_proxy_threads(PyObject *module);
int add_relay_threads(PyObject *module);
int add_tls_records(PyObject *module);
int add_scalars(PyObject *module);
int add_senders(PyObject *module);
int add_sorts(PyObject *module);

#endif
