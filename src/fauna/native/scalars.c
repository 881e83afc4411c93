/* Registration of the functions of scalars.h, and the choice between C and Python for each call. */
#include "scalars.h"

#include "stores.h"

enum { ARGUMENTS_MAX = 32, SMALL_BYTES = 256, REPORTED_BYTES = 16 * 1024 };
typedef enum { DECLINED, ACCEPTED, GIVES_NULL } Match;

static const Scalar *const lists[] = {conversion_scalars, date_scalars, hash_scalars, json_scalars, number_scalars, string_scalars, NULL};

typedef struct {
  const Scalar *scalar;
  PyObject *python, *meter, *lookup;
  size_t unreported_bytes;
  Zone *zones[ZONES_MAX];
} Registered;

/* Read an argument and add its size to `bytes`. Return 0 if it is too large or invalid. */
static int read_argument(sqlite3_value *given, Value *value, size_t *bytes) {
  *value = (Value){.type = sqlite3_value_type(given), .text = ""};
  if (value->type == SQLITE_INTEGER) value->integer = sqlite3_value_int64(given);
  if (value->type == SQLITE_FLOAT) value->real = sqlite3_value_double(given);
  if (value->type != SQLITE_TEXT && value->type != SQLITE_BLOB) return 1;
  value->size = (size_t)sqlite3_value_bytes(given);
  if ((*bytes += value->size) > ARGUMENT_BYTES_MAX) return 0;
  if (value->size == 0) return 1;
  value->text = value->type == SQLITE_TEXT ? (const void *)sqlite3_value_text(given) : sqlite3_value_blob(given);
  if (value->text == NULL) return 0;
  int64_t count = value->type == SQLITE_TEXT ? count_characters(value->text, value->size, ALL_CHARACTERS) : 0;
  value->characters = (size_t)count;
  return count >= 0;
}

static Match match_form(const char *form, const Value *values, int count) {
  Match match = ACCEPTED;
  for (int i = 0; i < count; i++) {
    char letter = *form == '+' ? form[-1] : *form++;
    if (letter == '|' || letter == 0) return DECLINED;
    if (letter == '?') continue;
    if (values[i].type == SQLITE_NULL) {
      if (letter < 'a') return DECLINED;
      match = GIVES_NULL;
    } else if ((letter | 32) != 'v' && (letter | 32) != " irtb"[values[i].type]) {
      return DECLINED;
    }
  }
  return *form == '+' || *form == '|' || *form == 0 ? match : DECLINED;
}

static Match match_forms(const char *forms, const Value *values, int count) {
  for (;; forms++) {
    Match match = match_form(forms, values, count);
    if (match != DECLINED || (forms = strchr(forms, '|')) == NULL) return match;
  }
}

/* Charge the statement's work meter, which may raise an exception to stop the statement or move it off the event loop. */
static void report_work(Registered *self, sqlite3_context *context) {
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *done = PyErr_Occurred() ? NULL : PyObject_CallMethod(self->meter, "spend", "n", (Py_ssize_t)self->unreported_bytes);
  if (done == NULL) sqlite3_result_error(context, "a function raised an exception", -1);
  self->unreported_bytes = 0;
  Py_XDECREF(done);
  PyGILState_Release(state);
}

static void call_scalar(sqlite3_context *context, int count, sqlite3_value **arguments) {
  Registered *self = sqlite3_user_data(context);
  Value values[ARGUMENTS_MAX];
  size_t bytes = 0;
  int readable = count <= ARGUMENTS_MAX;
  for (int i = 0; readable && i < count; i++) readable = read_argument(arguments[i], &values[i], &bytes);
  Match match = readable ? match_forms(self->scalar->forms, values, count) : DECLINED;
  Call call = {context, count, self->scalar->variant, values, self->lookup, self->zones};
  if (match == GIVES_NULL) return;
  if (match == DECLINED || !self->scalar->compute(&call)) answer_in_python(context, self->python, count, arguments);
  else if (bytes > SMALL_BYTES && self->meter != Py_None && (self->unreported_bytes += bytes) >= REPORTED_BYTES) report_work(self, context);
}

void release_object(void *object) {
  PyGILState_STATE state = PyGILState_Ensure();
  Py_DECREF((PyObject *)object);
  PyGILState_Release(state);
}

static void unregister(void *data) {
  Registered *self = data;
  release_object(self->python);
  release_object(self->meter);
  release_object(self->lookup);
  for (int i = 0; i < ZONES_MAX && self->zones[i] != NULL; i++) {
    free(self->zones[i]->days);
    free(self->zones[i]);
  }
  free(self);
}

static const Scalar *scalar_named(const char *name) {
  for (const Scalar *const *list = lists; *list != NULL; list++)
    for (const Scalar *each = *list; each->name != NULL; each++)
      if (strcmp(each->name, name) == 0) return each;
  return NULL;
}

/* register_scalar(connection, name, implementation, arguments, deterministic, python, meter, lookup) */
static PyObject *register_scalar(PyObject *module, PyObject *given) {
  (void)module;
  PyObject *connection, *python, *meter, *lookup;
  const char *name, *implementation;
  int count, deterministic;
  if (!PyArg_ParseTuple(given, "OssipOOO", &connection, &name, &implementation, &count, &deterministic, &python, &meter, &lookup)) return NULL;
  const Scalar *scalar = scalar_named(implementation);
  if (scalar == NULL) return PyErr_Format(PyExc_ValueError, "there is no function %s in C", implementation);
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  Registered *self = malloc(sizeof *self);
  if (self == NULL) return PyErr_NoMemory();
  *self = (Registered){scalar, Py_NewRef(python), Py_NewRef(meter), Py_NewRef(lookup), 0, {NULL}};
  int flags = SQLITE_UTF8 | (deterministic ? SQLITE_DETERMINISTIC : 0);
  if (sqlite3_create_function_v2(database, name, count, flags, self, call_scalar, NULL, NULL, unregister) == SQLITE_OK) Py_RETURN_NONE;
  return PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
}

static PyMethodDef functions[] = {
    {"register_scalar", register_scalar, METH_VARARGS, "Register one of SCALARS with its Python fallback."},
    {NULL, NULL, 0, NULL},
};

int add_scalars(PyObject *module) {
  find_hashes();
  PyObject *names = PyFrozenSet_New(NULL);
  int failed = names == NULL;
  for (const Scalar *const *list = lists; *list != NULL; list++) {
    for (const Scalar *each = *list; !failed && each->name != NULL; each++) {
      PyObject *name = PyUnicode_FromString(each->name);
      failed = name == NULL || PySet_Add(names, name) < 0;
      Py_XDECREF(name);
    }
  }
  failed = failed || PyModule_AddObjectRef(module, "SCALARS", names) < 0;
  Py_XDECREF(names);
  return failed ? -1 : PyModule_AddFunctions(module, functions);
}
