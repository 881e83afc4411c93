/* Aggregates: the sum of wide DECIMALs, also over a window, and variance and standard deviation. They compute what `DecSum` and
   `Variance` do in Python, for all values, because an aggregate cannot change its implementation between rows. */
#include "decimals.h"

#include <float.h>
#include <math.h>

enum { SAMPLE = 1, ROOT = 2 };

/* Each byte position has a sum of its own, and carries are propagated only for the result. */
typedef struct {
  int64_t count, places[WIDE_BYTES];
} Sum;

typedef struct {
  int64_t count;
  double mean, squares;
} Variance;

static void *state_of(sqlite3_context *context, int size) {
  void *state = sqlite3_aggregate_context(context, size);
  if (state == NULL) sqlite3_result_error_nomem(context);
  return state;
}

static void add_to_sum(sqlite3_context *context, sqlite3_value *value, int sign) {
  int type = sqlite3_value_type(value), size = WIDE_BYTES;
  Sum *sum = type == SQLITE_NULL ? NULL : state_of(context, sizeof *sum);
  if (sum == NULL) return;
  unsigned char widened[WIDE_BYTES];
  const unsigned char *bytes = NULL;
  if (type == SQLITE_INTEGER) {
    write_wide(sqlite3_value_int64(value), widened);
    bytes = widened;
  } else if (type == SQLITE_BLOB) {
    bytes = sqlite3_value_blob(value);
    size = sqlite3_value_bytes(value);
  }
  if (bytes == NULL || (size != WIDE_BYTES && size != sizeof(uint64_t))) {
    sqlite3_result_error(context, "dec_sum needs a DECIMAL or an integer", -1);
    return;
  }
  for (int i = 0; i < size; i++) sum->places[WIDE_BYTES - size + i] += sign * bytes[i];
  if (size == WIDE_BYTES) sum->places[0] -= sign * 0x80;
  sum->count += sign;
}

static void sum_step(sqlite3_context *context, int count, sqlite3_value **values) { add_to_sum(context, values[count - 1], 1); }
static void sum_inverse(sqlite3_context *context, int count, sqlite3_value **values) { add_to_sum(context, values[count - 1], -1); }

static void sum_value(sqlite3_context *context) {
  const Sum *sum = sqlite3_aggregate_context(context, 0);
  if (sum == NULL || sum->count == 0) return;
  unsigned char bytes[WIDE_BYTES];
  int64_t carry = 0;
  for (int i = WIDE_BYTES - 1; i >= 0; i--, carry >>= 8) {
    carry += sum->places[i] + (i ? 0 : 0x80);
    bytes[i] = (unsigned char)carry;
  }
  if (carry) answer_in_python(context, sqlite3_user_data(context), 0, NULL);
  else sqlite3_result_blob64(context, bytes, WIDE_BYTES, SQLITE_TRANSIENT);
}

static void variance_step(sqlite3_context *context, int count, sqlite3_value **values) {
  sqlite3_value *given = values[count - 1];
  Variance *self = sqlite3_value_type(given) == SQLITE_NULL ? NULL : state_of(context, sizeof *self);
  if (self == NULL) return;
  double value = sqlite3_value_double(given), distance = value - self->mean;
  self->mean += distance / (double)++self->count;
  volatile double square = distance * (value - self->mean); /* a fused multiply-add would round differently */
  self->squares += square;
}

static void variance_value(sqlite3_context *context) {
  const Variance *self = sqlite3_aggregate_context(context, 0);
  intptr_t flags = (intptr_t)sqlite3_user_data(context);
  int64_t divisor = self == NULL ? 0 : self->count - (flags & SAMPLE);
  if (divisor <= 0) return;
  double variance = (self->squares < 0 ? 0 : self->squares) / (double)divisor;
  sqlite3_result_double(context, !isfinite(self->squares) ? DBL_MAX : flags & ROOT ? sqrt(variance) : variance);
}

static PyObject *outcome(sqlite3 *database, int code) {
  return code == SQLITE_OK ? Py_NewRef(Py_None) : PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
}

/* register_decimal_sum(connection, overflow): `overflow` raises the error for a sum that is out of range. */
static PyObject *register_decimal_sum(PyObject *module, PyObject *given) {
  (void)module;
  PyObject *connection, *overflow;
  sqlite3 *database = PyArg_ParseTuple(given, "OO", &connection, &overflow) ? database_of(connection) : NULL;
  if (database == NULL) return NULL;
  return outcome(database, sqlite3_create_window_function(database, "dec_sum", 1, SQLITE_UTF8, Py_NewRef(overflow), sum_step, sum_value,
                                                          sum_value, sum_inverse, release_object));
}

/* register_variance(connection, name, sample, root) */
static PyObject *register_variance(PyObject *module, PyObject *given) {
  (void)module;
  PyObject *connection;
  const char *name;
  int sample, root;
  sqlite3 *database = PyArg_ParseTuple(given, "Ospp", &connection, &name, &sample, &root) ? database_of(connection) : NULL;
  if (database == NULL) return NULL;
  intptr_t flags = sample * SAMPLE | root * ROOT;
  return outcome(database, sqlite3_create_function_v2(database, name, 1, SQLITE_UTF8, (void *)flags, NULL, variance_step, variance_value, NULL));
}

static PyMethodDef functions[] = {
    {"register_decimal_sum", register_decimal_sum, METH_VARARGS, "Register dec_sum(value)."},
    {"register_variance", register_variance, METH_VARARGS, "Register a variance or a standard deviation."},
    {NULL, NULL, 0, NULL},
};

int add_aggregates(PyObject *module) { return PyModule_AddFunctions(module, functions); }
