#include "sorting.h"

enum { KEY_HEAD_BYTES = 5, ABBREVIATED_WEIGHTS = 3, WEIGHT_BITS = 21 };

PyTypeObject *SortType;

/* --- Recording rows ------------------------------------------------------------------------------------------------ */

static int note_key(SortedRows *rows, const struct SortKey *key, sqlite3_stmt *statement) {
  sqlite3_value *value = sqlite3_column_value(statement, key->column);
  int type = sqlite3_value_type(value);
  if (type != SQLITE_TEXT && type != SQLITE_NULL) return 0;
  const unsigned char *text = sqlite3_value_text(value);
  uint32_t size = (uint32_t)sqlite3_value_bytes(value);
  unsigned char head[KEY_HEAD_BYTES] = {type == SQLITE_TEXT};
  memcpy(head + 1, &size, sizeof size);
  buffer_put(&rows->keys, head, sizeof head);
  buffer_put(&rows->keys, text, size);
  return !rows->keys.failed;
}

/* Pack a bit for NOT NULL and the first weights of a recorded key into a number, so that most comparisons need nothing else. */
static uint64_t abbreviated(const struct SortKey *key, const unsigned char *head, const unsigned char *end) {
  const uint32_t padding = key->collation->pads ? key->collation->space : 0;
  Reader reader = {key->collation, head + KEY_HEAD_BYTES, end, NULL};
  uint64_t packed = *head;
  for (int i = 0; i < ABBREVIATED_WEIGHTS; i++) {
    uint32_t weight = next_weight(&reader); /* a code point plus 1, so it fits */
    packed = packed << WEIGHT_BITS | (weight ? weight : padding);
  }
  return key->descending ? ~packed : packed;
}

Outcome note_row(SortedRows *rows, const Sort *sort, sqlite3_stmt *statement, const Buffer *out, size_t packet) {
  if (rows->count == rows->capacity) {
    size_t capacity = rows->capacity ? 2 * rows->capacity : 128;
    SortedRow *more = realloc(rows->rows, capacity * sizeof *more);
    if (more == NULL) return UNKNOWN;
    rows->rows = more;
    rows->capacity = capacity;
  }
  SortedRow *row = &rows->rows[rows->count++];
  *row = (SortedRow){packet, out->size - packet, rows->keys.size, 0};
  for (int i = 0; i < sort->keys; i++) {
    if (!note_key(rows, &sort->of[i], statement)) return UNKNOWN;
    if (i == 0) row->abbreviation = abbreviated(sort->of, rows->keys.data + row->key, rows->keys.data + rows->keys.size);
  }
  return WRITTEN;
}

/* --- Sorting ------------------------------------------------------------------------------------------------------- */

static int compare_keys(const SortedRows *rows, const Sort *sort, const SortedRow *one, const SortedRow *other) {
  const unsigned char *a = rows->keys.data + one->key, *b = rows->keys.data + other->key;
  for (int i = 0; i < sort->keys; i++) {
    uint32_t a_size, b_size;
    memcpy(&a_size, a + 1, sizeof a_size);
    memcpy(&b_size, b + 1, sizeof b_size);
    int order = (*a > *b) - (*a < *b); /* NULL comes first */
    if (!order) order = collation_compare(sort->of[i].collation, a + KEY_HEAD_BYTES, a_size, b + KEY_HEAD_BYTES, b_size);
    if (order) return sort->of[i].descending ? -order : order;
    a += KEY_HEAD_BYTES + a_size;
    b += KEY_HEAD_BYTES + b_size;
  }
  return 0;
}

static inline int compare(const SortedRows *rows, const Sort *sort, const SortedRow *one, const SortedRow *other) {
  if (one->abbreviation != other->abbreviation) return one->abbreviation < other->abbreviation ? -1 : 1;
  return compare_keys(rows, sort, one, other);
}

/* A stable bottom-up merge sort. Returns the array that holds the sorted rows. */
static SortedRow *merge_sort(const SortedRows *rows, const Sort *sort, SortedRow *from, SortedRow *to) {
  size_t count = rows->count;
  for (size_t run = 1; run < count; run *= 2) {
    for (size_t start = 0; start < count; start += 2 * run) {
      size_t a = start, a_end = start + run < count ? start + run : count;
      size_t b = a_end, b_end = a_end + run < count ? a_end + run : count;
      for (size_t i = start; i < b_end; i++)
        to[i] = b == b_end || (a < a_end && compare(rows, sort, &from[a], &from[b]) <= 0) ? from[a++] : from[b++];
    }
    SortedRow *merged = to;
    to = from;
    from = merged;
  }
  return from;
}

long long write_sorted(SortedRows *rows, const Sort *sort, const Buffer *in, Buffer *out, unsigned sequence) {
  SortedRow *spare = malloc((rows->count + 1) * sizeof *spare);
  if (spare == NULL || buffer_room(out, in->size + 1) == NULL) {
    free(spare);
    return -1;
  }
  const SortedRow *sorted = merge_sort(rows, sort, rows->rows, spare);
  long long written = 0;
  for (size_t i = 0; i < rows->count; i++) {
    if (sort->distinct && i && compare(rows, sort, &sorted[i - 1], &sorted[i]) == 0) continue;
    unsigned char *place = out->data + out->size;
    memcpy(place, in->data + sorted[i].packet, sorted[i].packet_size);
    place[3] = (unsigned char)(sequence + (unsigned)written++);
    out->size += sorted[i].packet_size;
  }
  free(spare);
  return written;
}

void sorted_rows_free(SortedRows *rows) {
  buffer_free(&rows->keys);
  free(rows->rows);
  memset(rows, 0, sizeof *rows);
}

/* --- The type ------------------------------------------------------------------------------------------------------ */

static int Sort_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Sort *self = (Sort *)object;
  PyObject *keys;
  int distinct;
  if (named != NULL || self->of != NULL || !PyArg_ParseTuple(arguments, "O!p", &PyTuple_Type, &keys, &distinct)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Sort(keys, distinct), once");
    return -1;
  }
  Py_ssize_t count = PyTuple_Size(keys);
  self->of = calloc((size_t)count + 1, sizeof *self->of);
  if (self->of == NULL) {
    PyErr_NoMemory();
    return -1;
  }
  for (Py_ssize_t i = 0; i < count; i++) {
    PyObject *collation;
    if (!PyArg_ParseTuple(PyTuple_GetItem(keys, i), "iO!p", &self->of[i].column, CollationType, &collation, &self->of[i].descending))
      return -1;
    self->of[i].collation = (const Collation *)collation;
  }
  self->keys = (int)count;
  self->distinct = distinct;
  self->collations = Py_NewRef(keys);
  return 0;
}

static void Sort_dealloc(PyObject *object) {
  Sort *self = (Sort *)object;
  PyTypeObject *type = Py_TYPE(object);
  free(self->of);
  Py_XDECREF(self->collations);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyType_Slot slots[] = {
    {Py_tp_init, Sort_init}, {Py_tp_dealloc, Sort_dealloc}, {Py_tp_new, PyType_GenericNew}, {0, NULL},
};
static PyType_Spec spec = {"fauna.native.library.Sort", sizeof(Sort), 0, Py_TPFLAGS_DEFAULT, slots};

int add_sorts(PyObject *module) {
  SortType = (PyTypeObject *)PyType_FromSpec(&spec);
  return SortType == NULL ? -1 : PyModule_AddObjectRef(module, "Sort", (PyObject *)SortType);
}
