#include "stores.h"

#include <float.h>
#include <math.h>

#include "dates.h"
#include "decimals.h"

enum { NUMBER_CHARACTERS_MAX = 60 };

typedef struct {
  PyObject_HEAD
  Stores stores;
} StoresObject;

PyTypeObject *StoresType;

const Stores *stores_of(PyObject *object) {
  return &((StoresObject *)object)->stores;
}

/* --- numbers ------------------------------------------------------------------------------------------------------- */

static int is_exact(const Store *store) { return store->kind == STORES_INTEGER || store->kind == STORES_DECIMAL || store->kind == STORES_WIDE; }

/* A number that is written with `scale` digits after its point. */
static PyObject *scaled(const Store *store, Exact number, int scale, int made) {
  unsigned char wide[WIDE_BYTES];
  if (!shift_digits(&number, store->scale - scale, 0)) return NULL;
  if (store->kind != STORES_WIDE) {
    if (number < store->low || number > store->high) return NULL;
    return made ? PyLong_FromLongLong((int64_t)number) : Py_NewRef(Py_None);
  }
  if (store->high < 0 || !has_digits(number, store->high) || (number < 0 && store->low == 0)) return NULL;
  write_wide(number, wide);
  return made ? PyBytes_FromStringAndSize((char *)wide, WIDE_BYTES) : Py_NewRef(Py_None);
}

static PyObject *integer(const Store *store, const char *text, size_t size, int made) {
  Exact number;
  int scale;
  return parse_exact(text, size, &number, &scale) && scale <= store->scale ? scaled(store, number, scale, made) : NULL;
}

static PyObject *real_of(const Store *store, double value, int made) {
  if (!isfinite(value) || (value == 0.0 && signbit(value))) return NULL;
  if (store->kind == STORES_FLOAT && value != 0.0) {
    if (fabs(value) > 3e38 || fabs(value) < 1e-30) return NULL;
    value = (double)(float)value;
  }
  return made ? PyFloat_FromDouble(value) : Py_NewRef(Py_None);
}

#ifdef __SIZEOF_INT128__
enum { QUOTIENT_SCALE_MAX = 21 }; /* ten to that power has 70 bits, which leaves the quotient two more than a double needs */

/* Return number / 10^scale, correctly rounded: a remainder sets the lowest bit, so that it breaks a tie. */
static double quotient(int64_t number, int scale) {
  uint64_t digits = (uint64_t)(number < 0 ? -number : number);
  int shift = __builtin_clzll(digits) + 63;
  Exact dividend = (Exact)digits << shift, divisor = power_of_ten(scale), whole = dividend / divisor;
  return copysign(ldexp((double)(whole | (whole * divisor != dividend)), -shift), (double)number);
}
#endif

static PyObject *real(const Store *store, const char *text, size_t size, int made) {
  char copy[NUMBER_CHARACTERS_MAX + 1];
  Exact number;
  int scale;
  if (size == 0 || size > NUMBER_CHARACTERS_MAX) return NULL;
  size_t plain = size - (size > 2 && memcmp(text + size - 2, "e0", 2) == 0 ? 2 : 0);
  if (parse_exact(text, plain, &number, &scale) && number != 0) {
    /* Both operands are exact as doubles, so their quotient is correctly rounded. */
    if (plain <= DBL_DIG) return real_of(store, (double)(int64_t)number / (double)(int64_t)power_of_ten(scale), made);
#ifdef __SIZEOF_INT128__
    if (number > -INT64_MAX && number < INT64_MAX && scale <= QUOTIENT_SCALE_MAX) return real_of(store, quotient((int64_t)number, scale), made);
#endif
  }
  int digits = 0, points = 0, exponents = 0;
  for (size_t i = 0; i < size; i++) {
    char c = text[i];
    if (c >= '0' && c <= '9') digits++;
    else if (c == '.' && digits && !points && !exponents && i + 1 < size) points++;
    else if ((c == 'e' || c == 'E') && digits && !exponents && i + 1 < size) exponents++;
    else if (c != '-' || (i && (text[i - 1] | 32) != 'e') || i + 1 == size) return NULL;
    copy[i] = c;
  }
  copy[size] = 0;
  double value = PyOS_string_to_double(copy, NULL, NULL);
  if (value == -1.0 && PyErr_Occurred()) {
    PyErr_Clear();
    return NULL;
  }
  return real_of(store, value, made);
}

PyObject *store_number(const Store *store, const char *text, size_t size, int made) {
  if (is_exact(store)) return integer(store, text, size, made);
  if (store->kind == STORES_DOUBLE || store->kind == STORES_FLOAT) return real(store, text, size, made);
  return NULL;
}

/* --- strings ------------------------------------------------------------------------------------------------------- */

int64_t count_characters(const char *text, size_t size, int reach) {
  const unsigned char *at = (const unsigned char *)text, *end = at + size;
  int64_t count = 0;
  uint64_t eight;
  while (at < end) {
    if (end - at >= 8 && (memcpy(&eight, at, 8), (eight & 0x8080808080808080u) == 0)) {
      at += 8;
      count += 8;
      continue;
    }
    unsigned char first = *at;
    int more = first < 0x80 ? 0 : first < 0xc2 ? -1 : first < 0xe0 ? 1 : first < 0xf0 ? 2 : first < 0xf5 ? 3 : -1;
    if (more < 0 || end - at <= more || (more && reach == ASCII_ALONE) || (more == 3 && reach != ALL_CHARACTERS)) return -1;
    for (int i = 1; i <= more; i++)
      if ((at[i] & 0xc0) != 0x80) return -1;
    if (first == 0xe0 && at[1] < 0xa0) return -1;
    if (first == 0xed && at[1] >= 0xa0) return -1; /* a surrogate */
    if (first == 0xf0 && at[1] < 0x90) return -1;
    if (first == 0xf4 && at[1] >= 0x90) return -1;
    at += more + 1;
    count++;
  }
  return count;
}

/* "YYYY-MM-DD HH:MM:SS" with as many digits of a second as the column has. If `low` is set, further ones are cut off. */
static PyObject *moment(const Store *store, const char *text, size_t size, int made) {
  char whole[] = "0000-00-00 00:00:00.000000";
  size_t wanted = store->scale ? 20 + (size_t)store->scale : 19;
  Moment parts;
  if ((size > wanted && !store->low) || !parse_moment(text, size, &parts)) return NULL;
  memcpy(whole, text, size);
  int converts = store->kind == STORES_TIMESTAMP && store->members != Py_None;
  if (store->kind == STORES_TIMESTAMP && !converts) {
    if (memcmp(whole, "1970-01-01 00:00:01", 19) < 0 || memcmp(whole, "2038-01-19 03:14:07", 19) > 0) return NULL;
  }
  if (!made && !converts) return Py_NewRef(Py_None);
  PyObject *value = PyUnicode_FromStringAndSize(whole, (Py_ssize_t)wanted);
  if (!converts || value == NULL) return value;
  PyObject *found = PyObject_CallFunctionObjArgs(store->members, value, NULL);
  Py_DECREF(value);
  if (found == NULL) PyErr_Clear(); /* the Python fallback reports the error */
  if (found == Py_None) Py_CLEAR(found);
  return found;
}

static PyObject *member(const Store *store, const char *text, size_t size) {
  PyObject *name = PyUnicode_DecodeUTF8(text, (Py_ssize_t)size, NULL);
  PyObject *found = name == NULL ? NULL : PyDict_GetItemWithError(store->members, name);
  Py_XDECREF(name);
  Py_XINCREF(found);
  PyErr_Clear();
  return found;
}

PyObject *store_string(const Store *store, const char *text, size_t size, int made) {
  int64_t count;
  Moment parts;
  switch (store->kind) {
    case STORES_INTEGER:
    case STORES_DECIMAL:
    case STORES_WIDE:
    case STORES_DOUBLE:
    case STORES_FLOAT:
      return store_number(store, text, size, made);
    case STORES_CHAR:
      while (size && text[size - 1] == ' ') size--;
      /* fall through */
    case STORES_CHARACTERS:
    case STORES_TEXT:
      count = count_characters(text, size, store->reach);
      if (count < 0 || (store->kind == STORES_TEXT ? (int64_t)size : count) > store->high) return NULL;
      return made ? PyUnicode_DecodeUTF8(text, (Py_ssize_t)size, NULL) : Py_NewRef(Py_None);
    case STORES_BYTES:
      if ((int64_t)size < store->low || (int64_t)size > store->high) return NULL;
      if (count_characters(text, size, store->reach) < 0) return NULL;
      return made ? PyBytes_FromStringAndSize(text, (Py_ssize_t)size) : Py_NewRef(Py_None);
    case STORES_DATE:
      if (size != DATE_BYTES || !parse_moment(text, size, &parts)) return NULL;
      return made ? PyUnicode_FromStringAndSize(text, 10) : Py_NewRef(Py_None);
    case STORES_DATETIME:
    case STORES_TIMESTAMP:
      return moment(store, text, size, made);
    case STORES_MEMBER:
      return member(store, text, size);
    case STORES_TIME:
      return size <= 9 + (size_t)store->scale && parse_time_of_day(text, size, &parts) ? PyLong_FromLongLong(time_us(&parts)) : NULL;
    case STORES_NULL_ONLY:
      break;
  }
  return NULL;
}

PyObject *store_null(const Store *store) {
  return store->nullable ? Py_NewRef(Py_None) : NULL;
}

PyObject *stored_row(const Stores *stores, PyObject **fields, PyObject *constants) {
  PyObject *row = PyTuple_New(stores->width);
  for (int i = 0; i < stores->width && row != NULL; i++) {
    int place = stores->places[i];
    PyTuple_SetItem(row, i, Py_NewRef(place < 0 ? PyTuple_GetItem(constants, i) : fields[place]));
  }
  if (row != NULL) PyObject_GC_UnTrack(row); /* it has only plain values */
  return row;
}

/* --- Stores(fields, places) ------------------------------------------------------------------------------------------ */

static int read_store(Store *store, PyObject *given) {
  int kind;
  PyObject *members;
  long long low, high;
  if (!PyArg_ParseTuple(given, "iiiiLLO", &kind, &store->scale, &store->nullable, &store->reach, &low, &high, &members)) return -1;
  if (kind < STORES_INTEGER || kind > STORES_NULL_ONLY || store->scale < 0 || store->scale > SCALE_MAX ||
      ((kind == STORES_DATETIME || kind == STORES_TIMESTAMP || kind == STORES_TIME) && store->scale > FRACTION_MAX) ||
      (kind == STORES_MEMBER && !PyDict_Check(members))) {
    PyErr_SetString(PyExc_ValueError, "unknown kind of store");
    return -1;
  }
  store->kind = (StoreKind)kind;
  store->low = low;
  store->high = high;
  store->members = Py_NewRef(members);
  return 0;
}

static int Stores_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Stores *self = &((StoresObject *)object)->stores;
  PyObject *fields, *places;
  if (named != NULL || !PyArg_ParseTuple(arguments, "O!O!", &PyTuple_Type, &fields, &PyTuple_Type, &places)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Stores takes no named arguments");
    return -1;
  }
  Py_ssize_t count = PyTuple_Size(fields), width = PyTuple_Size(places);
  if (self->stores != NULL || count < 1 || count > 10000 || width > 10000) {
    PyErr_SetString(PyExc_ValueError, "Stores has no fields, or too many");
    return -1;
  }
  self->stores = calloc((size_t)count, sizeof(Store));
  self->places = calloc((size_t)width + 1, sizeof(int));
  if (self->stores == NULL || self->places == NULL) {
    PyErr_NoMemory();
    return -1;
  }
  for (Py_ssize_t i = 0; i < count; i++) {
    if (read_store(&self->stores[i], PyTuple_GetItem(fields, i)) < 0) return -1;
    self->fields = (int)i + 1;
  }
  for (Py_ssize_t i = 0; i < width; i++) {
    long place = PyLong_AsLong(PyTuple_GetItem(places, i));
    if (PyErr_Occurred() || place < -1 || place >= count) {
      if (!PyErr_Occurred()) PyErr_SetString(PyExc_ValueError, "there is no such field");
      return -1;
    }
    self->places[i] = (int)place;
    self->width = (int)i + 1;
  }
  return 0;
}

static void Stores_dealloc(PyObject *object) {
  Stores *self = &((StoresObject *)object)->stores;
  PyTypeObject *type = Py_TYPE(object);
  for (int i = 0; i < self->fields; i++) Py_XDECREF(self->stores[i].members);
  free(self->stores);
  free(self->places);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyType_Slot Stores_slots[] = {
    {Py_tp_init, Stores_init},
    {Py_tp_dealloc, Stores_dealloc},
    {Py_tp_new, PyType_GenericNew},
    {0, NULL},
};
static PyType_Spec Stores_spec = {"fauna.native.library.Stores", sizeof(StoresObject), 0, Py_TPFLAGS_DEFAULT, Stores_slots};

int add_stores(PyObject *module) {
  StoresType = (PyTypeObject *)PyType_FromSpec(&Stores_spec);
  if (StoresType == NULL) return -1;
  return PyModule_AddObjectRef(module, "Stores", (PyObject *)StoresType);
}
