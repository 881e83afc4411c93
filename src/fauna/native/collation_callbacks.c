/* SQLite callbacks for text: collations under MySQL's names, and functions such as the sort key sk(collation, text). */
#include "collation.h"

static int compare(void *collation, int a_size, const void *a, int b_size, const void *b) {
  return collation_compare(collation, a, (size_t)a_size, b, (size_t)b_size);
}

const unsigned char *text_of(sqlite3_value *value, size_t *size) {
  const unsigned char *text = sqlite3_value_type(value) == SQLITE_TEXT ? sqlite3_value_text(value) : NULL;
  if (text == NULL) return NULL;
  *size = (size_t)sqlite3_value_bytes(value);
  Reader reader = {NULL, text, text + *size, NULL};
  while (reader.at < reader.end) {
    if (*reader.at < ASCII_POINTS) {
      reader.at++;
    } else {
      const unsigned char *at = reader.at;
      uint32_t point = next_point(&reader);
      if (reader.at == at + 1 || (point >= 0xd800 && point < 0xe000)) return NULL;
    }
  }
  return text;
}

const Collation *collation_named(const TextFunction *self, sqlite3_value *name) {
  const char *text = (const char *)sqlite3_value_text(name);
  PyObject *found = NULL;
  PyGILState_STATE state = PyGILState_Ensure();
  if (text != NULL && !PyErr_Occurred()) {
    found = PyObject_CallFunction(self->collation_of, "s", text);
    if (found == NULL) PyErr_Clear(); /* the Python fallback reports the error */
    if (found != NULL && !PyObject_TypeCheck(found, CollationType)) Py_CLEAR(found);
  }
  PyGILState_Release(state);
  return (Collation *)found; /* the reference is never released */
}

static void sort_key(sqlite3_context *context, int count, sqlite3_value **arguments) {
  const TextFunction *self = sqlite3_user_data(context);
  if (sqlite3_value_type(arguments[1]) == SQLITE_NULL) return;
  size_t size;
  const unsigned char *text = text_of(arguments[1], &size);
  const Collation *collation = text == NULL ? NULL : sqlite3_get_auxdata(context, 0);
  if (collation == NULL && text != NULL && (collation = collation_named(self, arguments[0])) != NULL)
    sqlite3_set_auxdata(context, 0, (void *)collation, NULL);
  if (collation == NULL) {
    answer_in_python(context, self->python, count, arguments);
    return;
  }
  Buffer key = {0};
  if (collation_key(collation, text, size, &key)) {
    if (key.size) sqlite3_result_blob64(context, key.data, key.size, free);
    else sqlite3_result_blob64(context, "", 0, SQLITE_STATIC);
  } else {
    buffer_free(&key);
    sqlite3_result_error_nomem(context);
  }
}

static PyObject *done(int code, sqlite3 *database) {
  if (code == SQLITE_OK) Py_RETURN_NONE;
  return PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
}

PyObject *register_collation(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection, *collation;
  const char *name;
  if (!PyArg_ParseTuple(arguments, "OsO!", &connection, &name, CollationType, &collation)) return NULL;
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  return done(sqlite3_create_collation_v2(database, name, SQLITE_UTF8, Py_NewRef(collation), compare, NULL), database);
}

PyObject *register_function(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection, *python, *collation_of;
  const char *name;
  if (!PyArg_ParseTuple(arguments, "OsOO", &connection, &name, &python, &collation_of)) return NULL;
  int is_like = strcmp(name, "lk") == 0;
  if (!is_like && strcmp(name, "sk") != 0) return PyErr_Format(PyExc_ValueError, "there is no function '%s'", name);
  sqlite3 *database = database_of(connection);
  TextFunction *self = database == NULL ? NULL : malloc(sizeof *self);
  if (self == NULL) return database == NULL ? NULL : PyErr_NoMemory();
  *self = (TextFunction){Py_NewRef(python), Py_NewRef(collation_of)};
  int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;
  int code = sqlite3_create_function_v2(database, name, is_like ? -1 : 2, flags, self, is_like ? like : sort_key, NULL, NULL, free);
  return done(code, database);
}
