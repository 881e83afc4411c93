#include "collation.h"

enum { LESS = 1, END = 2, GREATER = 3 }; /* after a space in a key: how what follows its run compares with a space */

PyTypeObject *CollationType;

/* --- Weights ------------------------------------------------------------------------------------------------------- */

static Page *page_of(PyObject *texts) {
  Py_ssize_t number = PyList_Check(texts) ? PyList_Size(texts) : 0, several = 1; /* position 0 is unused */
  for (Py_ssize_t i = 0; i < number; i++) {
    Py_ssize_t length = PyUnicode_GetLength(PyList_GetItem(texts, i));
    if (length < 0) return NULL;
    several += length > 1 ? length + 1 : 0;
  }
  if (number != PAGE_POINTS) {
    PyErr_SetString(PyExc_ValueError, "a page is a list of 256 texts");
    return NULL;
  }
  Page *page = calloc(1, sizeof *page + (size_t)several * sizeof page->more[0]);
  if (page == NULL) return (Page *)PyErr_NoMemory();
  uint32_t place = 1;
  for (int i = 0; i < PAGE_POINTS; i++) {
    PyObject *text = PyList_GetItem(texts, i);
    Py_ssize_t length = PyUnicode_GetLength(text);
    if (length == 1) page->weights[i] = PyUnicode_ReadChar(text, 0) + 1;
    if (length <= 1) continue;
    page->weights[i] = SEVERAL | place;
    for (Py_ssize_t at = 0; at < length; at++) page->more[place++] = PyUnicode_ReadChar(text, at) + 1;
    place++;
  }
  return page;
}

/* Load a page of weights from Python. Return NULL on failure, with an exception set for the caller of SQLite. */
static Page *load(const Collation *self, uint32_t number) {
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *type, *value, *trace;
  PyErr_Fetch(&type, &value, &trace); /* an earlier exception takes precedence */
  PyObject *texts = PyObject_CallFunction(self->weights_of_page, "I", number);
  Page *page = texts == NULL ? NULL : page_of(texts), *other = NULL;
  Py_XDECREF(texts);
  if (page != NULL && !atomic_compare_exchange_strong(&self->pages[number], &other, page)) {
    free(page); /* another thread was first */
    page = other;
  }
  if (type != NULL) PyErr_Restore(type, value, trace);
  PyGILState_Release(state);
  return page;
}

uint32_t next_point(Reader *reader) {
  const unsigned char *at = reader->at;
  size_t left = (size_t)(reader->end - at);
  uint32_t point = at[0];
  int more = point < 0xc2 ? 0 : point < 0xe0 ? 1 : point < 0xf0 ? 2 : point < 0xf5 ? 3 : 0;
  reader->at++;
  if (more == 0 || left <= (size_t)more) return point;
  uint32_t whole = point & (0x3fu >> more);
  for (int i = 1; i <= more; i++) {
    if ((at[i] & 0xc0) != 0x80) return point;
    whole = whole << 6 | (at[i] & 0x3fu);
  }
  if (whole > 0x10ffff) return point;
  reader->at += more;
  return whole;
}

static int compare_contractions(const void *one, const void *other) {
  const uint32_t *a = ((const Contraction *)one)->points, *b = ((const Contraction *)other)->points;
  for (int i = 0; i < CONTRACTION_POINTS; i++) {
    if (a[i] != b[i]) return a[i] < b[i] ? -1 : 1;
  }
  return 0;
}

/* Reads the rest of the longest contraction that begins with `head`, which has just been read.  NULL: there is none. */
static const Contraction *read_contraction(Reader *reader, uint32_t head) {
  const Collation *self = reader->collation;
  const Contraction *longest = NULL;
  Contraction wanted = {{head}, {0}};
  Reader ahead = *reader;
  for (int i = 1; i < CONTRACTION_POINTS && ahead.at < ahead.end && may_be_tail(self, *ahead.at); i++) {
    wanted.points[i] = next_point(&ahead);
    const Contraction *found = bsearch(&wanted, self->contractions, self->contraction_count, sizeof wanted, compare_contractions);
    if (found == NULL) continue;
    longest = found;
    reader->at = ahead.at;
  }
  return longest;
}

uint32_t next_beyond_ascii(Reader *reader) {
  const Collation *self = reader->collation;
  uint32_t point = next_point(reader);
  if (self->pages == NULL) return point + 1;
  const Contraction *contraction = self->may_be_head[point % HEAD_FILTER] ? read_contraction(reader, point) : NULL;
  if (contraction != NULL) {
    reader->several = contraction->weights + 1;
    return contraction->weights[0];
  }
  const Page *page = atomic_load_explicit(&self->pages[point / PAGE_POINTS], memory_order_acquire);
  if (page == NULL && (page = load(self, point / PAGE_POINTS)) == NULL) return point + 1;
  uint32_t weight = page->weights[point % PAGE_POINTS];
  if (weight & SEVERAL) {
    reader->several = page->more + (weight & ~SEVERAL);
    weight = *reader->several++;
  }
  return weight;
}

/* --- Comparisons and keys ------------------------------------------------------------------------------------------ */

/* Return the length of the common prefix, without splitting a character. */
static size_t same_bytes(const unsigned char *a, const unsigned char *b, size_t size) {
  size_t same = 0;
  for (uint64_t one, other; same + 8 <= size; same += 8) {
    memcpy(&one, a + same, 8);
    memcpy(&other, b + same, 8);
    if (one != other) break;
  }
  while (same < size && a[same] == b[same]) same++;
  while (same && same < size && ((a[same] & 0xc0) == 0x80 || (b[same] & 0xc0) == 0x80)) same--;
  return same;
}

int collation_compare(const Collation *self, const unsigned char *a, size_t a_size, const unsigned char *b, size_t b_size) {
  size_t size = a_size < b_size ? a_size : b_size, at = same_bytes(a, b, size);
  while (!self->has_ascii_tails && at < size && (a[at] | b[at]) < ASCII_POINTS) {
    uint32_t one = self->ascii[a[at]], other = self->ascii[b[at]];
    if (one != other) {
      if (one == 0 || other == 0) break;
      return one < other ? -1 : 1;
    }
    at++;
  }
  if (at == a_size && at == b_size) return 0;
  if (self->contractions != NULL) { /* resume at the last character that cannot be inside a contraction */
    while (at && may_be_tail(self, a[--at])) {}
  }
  a += at, a_size -= at, b += at, b_size -= at;
  Reader left = {self, a, a + a_size, NULL}, right = {self, b, b + b_size, NULL};
  uint32_t one, other;
  do {
    one = next_weight(&left);
    other = next_weight(&right);
  } while (one == other && one);
  if (one == other) return 0;
  if (one && other) return one < other ? -1 : 1;
  int sign = one ? 1 : -1;
  if (!self->pads) return sign;
  Reader *longer = one ? &left : &right;
  uint32_t weight = one ? one : other;
  while (weight == self->space) weight = next_weight(longer);
  return weight == 0 ? 0 : weight < self->space ? -sign : sign;
}

/* Write a weight as UTF-8, including surrogates, so that the bytes sort like the numbers. */
static inline void put(Buffer *out, uint32_t weight) {
  uint32_t point = weight - 1;
  unsigned char *to = buffer_room(out, 4);
  if (to == NULL) return;
  if (point < 0x80) {
    to[0] = (unsigned char)point;
    out->size += 1;
    return;
  }
  int more = point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  to[0] = (unsigned char)((0xff00u >> (more + 1) & 0xffu) | point >> 6 * more);
  for (int i = 1; i <= more; i++) to[i] = (unsigned char)(0x80 | (point >> 6 * (more - i) & 0x3f));
  out->size += (size_t)more + 1;
}

static void put_spaces(Buffer *out, const Collation *self, size_t number, unsigned char mark) {
  while (number-- && !out->failed) {
    put(out, self->space);
    buffer_put(out, &mark, 1);
  }
}

int collation_key(const Collation *self, const unsigned char *utf8, size_t size, Buffer *out) {
  Reader reader = {self, utf8, utf8 + size, NULL};
  size_t spaces = 0; /* pending spaces; trailing ones are dropped */
  uint32_t weight;
  while ((weight = next_weight(&reader)) != 0 && !out->failed) {
    if (self->pads) {
      if (weight == self->space) {
        spaces++;
        continue;
      }
      if (spaces) put_spaces(out, self, spaces, weight < self->space ? LESS : GREATER);
      spaces = 0;
    }
    put(out, weight);
  }
  if (self->pads) put_spaces(out, self, 1, END);
  return !out->failed;
}

/* --- The type ------------------------------------------------------------------------------------------------------ */

/* Copies from 1 to `room` code points of a str, each with `offset` added.  0 with an exception set otherwise. */
static int copy_points(PyObject *text, uint32_t *to, Py_ssize_t room, uint32_t offset) {
  Py_ssize_t length = PyUnicode_GetLength(text);
  if (length < 1 || length > room) {
    PyErr_SetString(PyExc_ValueError, "a contraction has 1 to 3 characters and weights");
    return 0;
  }
  for (Py_ssize_t at = 0; at < length; at++) to[at] = PyUnicode_ReadChar(text, at) + offset;
  return 1;
}

static int set_contractions(Collation *self, PyObject *pairs) {
  Py_ssize_t count = pairs == NULL ? 0 : PyList_Size(pairs);
  if (count == 0) return 1;
  self->contractions = calloc((size_t)count, sizeof *self->contractions);
  if (self->contractions == NULL) {
    PyErr_NoMemory();
    return 0;
  }
  self->contraction_count = (size_t)count;
  for (Py_ssize_t i = 0; i < count; i++) {
    Contraction *each = &self->contractions[i];
    PyObject *sequence, *weights;
    if (!PyArg_ParseTuple(PyList_GetItem(pairs, i), "UU", &sequence, &weights)) return 0;
    if (!copy_points(sequence, each->points, CONTRACTION_POINTS, 0)) return 0;
    if (!copy_points(weights, each->weights, CONTRACTION_WEIGHTS, 1)) return 0;
    self->may_be_head[each->points[0] % HEAD_FILTER] = 1;
    for (int at = 1; at < CONTRACTION_POINTS && each->points[at]; at++) {
      if (each->points[at] < ASCII_POINTS) self->has_ascii_tails = self->is_tail[each->points[at]] = 1;
    }
  }
  return 1;
}

static int Collation_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Collation *self = (Collation *)object;
  PyObject *weights_of_page, *contractions = NULL;
  int pads;
  if (named != NULL || self->weights_of_page != NULL ||
      !PyArg_ParseTuple(arguments, "Op|O!", &weights_of_page, &pads, &PyList_Type, &contractions)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Collation(weights_of_page, pads, contractions), once");
    return -1;
  }
  self->weights_of_page = Py_NewRef(weights_of_page);
  self->pads = pads;
  if (!set_contractions(self, contractions)) return -1;
  for (uint32_t i = 0; i < ASCII_POINTS; i++) self->ascii[i] = i + 1;
  if (weights_of_page != Py_None) {
    self->pages = calloc(PAGES, sizeof *self->pages);
    if (self->pages == NULL) {
      PyErr_NoMemory();
      return -1;
    }
    const Page *first = load(self, 0);
    if (first == NULL) return -1;
    for (int i = 0; i < ASCII_POINTS; i++) {
      if (first->weights[i] & SEVERAL) {
        PyErr_SetString(PyExc_ValueError, "an ASCII character has at most one weight");
        return -1;
      }
      self->ascii[i] = first->weights[i];
    }
  }
  self->space = self->ascii[' '];
  return 0;
}

static void Collation_dealloc(PyObject *object) {
  Collation *self = (Collation *)object;
  PyTypeObject *type = Py_TYPE(object);
  for (int i = 0; self->pages != NULL && i < PAGES; i++) free(self->pages[i]);
  free(self->pages);
  free(self->contractions);
  Py_XDECREF(self->weights_of_page);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *Collation_key(PyObject *object, PyObject *text) {
  Py_ssize_t size;
  const char *utf8 = PyUnicode_AsUTF8AndSize(text, &size);
  if (utf8 == NULL) return NULL;
  Buffer out = {0};
  int made = collation_key((Collation *)object, (const unsigned char *)utf8, (size_t)size, &out);
  PyObject *key = made ? PyBytes_FromStringAndSize((char *)out.data, (Py_ssize_t)out.size) : PyErr_NoMemory();
  buffer_free(&out);
  return key;
}

static PyObject *Collation_compare(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  Py_ssize_t a_size, b_size;
  if (number != 2) return PyErr_Format(PyExc_TypeError, "compare(a, b)");
  const char *a = PyUnicode_AsUTF8AndSize(given[0], &a_size), *b = a == NULL ? NULL : PyUnicode_AsUTF8AndSize(given[1], &b_size);
  if (b == NULL) return NULL;
  const unsigned char *left = (const unsigned char *)a, *right = (const unsigned char *)b;
  return PyLong_FromLong(collation_compare((Collation *)object, left, (size_t)a_size, right, (size_t)b_size));
}

static PyMethodDef Collation_methods[] = {
    {"key", Collation_key, METH_O, "Return the sort key of a text."},
    {"compare", (PyCFunction)(void (*)(void))Collation_compare, METH_FASTCALL, "-1, 0 or 1."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot Collation_slots[] = {
    {Py_tp_init, Collation_init}, {Py_tp_dealloc, Collation_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, Collation_methods}, {0, NULL},
};
static PyType_Spec Collation_spec = {"fauna.native.library.Collation", sizeof(Collation), 0, Py_TPFLAGS_DEFAULT, Collation_slots};

static PyMethodDef functions[] = {
    {"register_collation", register_collation, METH_VARARGS, "Register a collation with SQLite under this name."},
    {"register_function", register_function, METH_VARARGS, "Register a text function with SQLite."},
    {NULL, NULL, 0, NULL},
};

int add_collations(PyObject *module) {
  CollationType = (PyTypeObject *)PyType_FromSpec(&Collation_spec);
  if (CollationType == NULL || PyModule_AddObjectRef(module, "Collation", (PyObject *)CollationType) < 0) return -1;
  return PyModule_AddFunctions(module, functions);
}
