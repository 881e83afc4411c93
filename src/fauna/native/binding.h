/* Binding of Python values as SQLite parameters. */
#ifndef FAUNA_BINDING_H
#define FAUNA_BINDING_H

#include "module.h"

enum { LARGE_BYTES = 1024 * 1024 };

/* Return whether the value is a text or bytes of that length or more. */
int is_large(PyObject *value);

/* Return 0 if SQLite cannot take the value as it is; an exception may be set. `pointers` is set to 1 if the value's memory
   is bound: the value must then outlive the statement's bindings. */
int bind_value(sqlite3_stmt *statement, int number, PyObject *value, int *pointers);

/* Raise SQLite's error as an apsw exception, unless a Python exception stopped the statement. Return NULL. */
PyObject *raise_failure(sqlite3 *database);

#endif
