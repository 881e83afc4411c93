/* SQL functions that are implemented in C with a Python fallback. */
#ifndef FAUNA_CALLBACK_H
#define FAUNA_CALLBACK_H

#include "module.h"

/* Call the Python function and pass its result to SQLite. An exception stays set for the caller of SQLite. */
void answer_in_python(sqlite3_context *context, PyObject *function, int count, sqlite3_value **arguments);

/* Return the handle of an apsw connection, or NULL with an exception set if it is closed. */
sqlite3 *database_of(PyObject *connection);

#endif
