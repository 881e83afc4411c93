/* cv(conversion, value): convert a value for a column. An integer in range is returned as it is; Python converts the rest.
   The conversion is a text; see fauna.sql.convert.specs. */
#include "callback.h"

enum { KINDS = 8 };

typedef struct {
  PyObject *python;
  int bits[KINDS]; /* the width of each integer kind; 0 for other kinds */
} Conversions;

/* Parse `kind,length,scale,flags,collation,members` and return the integer width, or 0 for another type. `at` moves to the
   next type. */
static int bits_of(const Conversions *self, const char **at, int *is_unsigned) {
  int kind = **at - '0', commas = 0;
  if (kind < 0 || kind >= KINDS || (*at)[1] != ',' || !self->bits[kind]) return 0;
  *is_unsigned = 0;
  for (; **at && **at != ';'; ++*at) {
    if (**at == ',') commas++;
    else if (commas == 3 && **at == 'u') *is_unsigned = 1;
    else if (commas >= 3) return 0;
  }
  if (**at == ';') ++*at;
  return self->bits[kind];
}

/* Return whether the number fits the conversion's target column. */
static int holds(const Conversions *self, const char *conversion, int64_t number) {
  int is_unsigned;
  if (conversion == NULL || conversion[0] != 's' || conversion[1] != ';') return 0;
  conversion += 2;
  if (!bits_of(self, &conversion, &is_unsigned) || is_unsigned) return 0;
  int bits = bits_of(self, &conversion, &is_unsigned);
  if (bits == 64) return !is_unsigned;
  if (!bits) return 0;
  return is_unsigned ? number >= 0 && number >> bits == 0 : number >= -((int64_t)1 << (bits - 1)) && number < (int64_t)1 << (bits - 1);
}

static void convert(sqlite3_context *context, int count, sqlite3_value **arguments) {
  const Conversions *self = sqlite3_user_data(context);
  if (sqlite3_value_type(arguments[1]) == SQLITE_NULL) return;
  if (sqlite3_value_type(arguments[1]) == SQLITE_INTEGER &&
      holds(self, (const char *)sqlite3_value_text(arguments[0]), sqlite3_value_int64(arguments[1])))
    sqlite3_result_value(context, arguments[1]);
  else answer_in_python(context, self->python, count, arguments);
}

/* register_conversions(connection, python, bits): `bits` has the integer width of each kind, from kind 0. */
static PyObject *register_conversions(PyObject *module, PyObject *given) {
  (void)module;
  PyObject *connection, *python;
  const char *bits;
  Py_ssize_t size;
  if (!PyArg_ParseTuple(given, "OOy#", &connection, &python, &bits, &size)) return NULL;
  if (size > KINDS) return PyErr_Format(PyExc_ValueError, "there are at most %d kinds", KINDS);
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  Conversions *self = calloc(1, sizeof *self);
  if (self == NULL) return PyErr_NoMemory();
  self->python = Py_NewRef(python); /* never released, like all SQLite callbacks */
  for (Py_ssize_t i = 0; i < size; i++) self->bits[i] = (unsigned char)bits[i];
  int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;
  if (sqlite3_create_function_v2(database, "cv", 2, flags, self, convert, NULL, NULL, free) == SQLITE_OK) Py_RETURN_NONE;
  return PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
}

static PyMethodDef functions[] = {
    {"register_conversions", register_conversions, METH_VARARGS, "The function cv(conversion, value)."},
    {NULL, NULL, 0, NULL},
};

int add_conversions(PyObject *module) { return PyModule_AddFunctions(module, functions); }
