/* Payloads without their long values.  See fauna.shard.sqlite.chain.pack_format. All input is untrusted. */
#include "images.h"

enum { INSERT = 1, UPDATE = 2, REWRITE = 4, SLOT_BITS = 16 };
/* A text or blob is long from VALUE_BYTES_MIN on. A row's long values are cut out if they have ROW_BYTES_MIN together.
   Both are part of the format, because pruning cuts a payload again and expects the same values. */
enum { VALUE_BYTES_MIN = 16, ROW_BYTES_MIN = 80 };

/* Unread bytes. A read past the end sets `is_broken` and returns nothing. */
typedef struct {
  const unsigned char *at, *end;
  int is_broken;
} Input;

static int open_input(Input *in, PyObject *data) {
  char *bytes;
  Py_ssize_t size;
  if (PyBytes_AsStringAndSize(data, &bytes, &size) < 0) return 0;
  *in = (Input){(unsigned char *)bytes, (unsigned char *)bytes + size, 0};
  return 1;
}

static size_t left(const Input *in) { return (size_t)(in->end - in->at); }

static Input take(Input *in, uint64_t size) {
  if (in->is_broken || size > left(in)) {
    *in = (Input){in->end, in->end, 1};
    return *in;
  }
  in->at += size;
  return (Input){in->at - size, in->at, 0};
}

static unsigned take_byte(Input *in) {
  Input byte = take(in, 1);
  return byte.is_broken ? 0 : *byte.at;
}

static uint64_t take_varint(Input *in) {
  uint64_t number = 0;
  for (int shift = 0; shift < 64; shift += 7) {
    unsigned byte = take_byte(in);
    number |= (uint64_t)(byte & 127) << shift;
    if (byte < 128) return number;
  }
  take(in, UINT64_MAX);
  return 0;
}

static uint64_t take_zigzag(Input *in) {
  uint64_t number = take_varint(in);
  return number >> 1 ^ -(number & 1);
}

static Input take_sized(Input *in) { return take(in, take_varint(in)); }

/* Read a value of a row. Return its content if it is long, and otherwise nothing. */
static Input take_value(Input *in) {
  unsigned tag = take_byte(in);
  if (tag == 3 || tag == 4) {
    Input content = take_sized(in);
    if (left(&content) >= VALUE_BYTES_MIN) return content;
  } else if (tag == 1) {
    take_varint(in);
  } else if (tag) {
    take(in, tag == 2 ? 8 : UINT64_MAX);
  }
  return (Input){in->at, in->at, 0};
}

static int is_valid(int is_broken) {
  if (is_broken) PyErr_SetString(PyExc_ValueError, "the data is truncated or invalid");
  return !is_broken;
}

static PyObject *bytes_of(Input in) { return PyBytes_FromStringAndSize((const char *)in.at, (Py_ssize_t)left(&in)); }

static int append_new(PyObject *list, PyObject *item) {
  int is_done = item != NULL && PyList_Append(list, item) == 0;
  Py_XDECREF(item);
  return is_done;
}

static PyObject *finish(Buffer *out, int is_done) {
  if (is_done && out->failed) is_done = PyErr_NoMemory() != NULL;
  PyObject *found = is_done ? PyBytes_FromStringAndSize((char *)out->data, (Py_ssize_t)out->size) : NULL;
  buffer_free(out);
  return found;
}

/* count_changes(payload, start): return (table, row changes, bytes) for each run of changes of one table. */
static PyObject *count_changes(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *payload;
  Py_ssize_t start;
  Input in;
  if (!PyArg_ParseTuple(arguments, "Sn", &payload, &start) || !open_input(&in, payload)) return NULL;
  take(&in, (uint64_t)start);
  PyObject *runs = PyList_New(0);
  while (runs != NULL && left(&in)) {
    const unsigned char *first = in.at;
    Input table = {0};
    Py_ssize_t rows = 0;
    int is_broken = 0;
    while (left(&in) && !is_broken) {
      Input rest = in, change = take_sized(&rest);
      unsigned kind = take_byte(&change);
      Input name = take_sized(&change);
      if (in.at != first && (left(&name) != left(&table) || memcmp(name.at, table.at, left(&name)))) break;
      is_broken = name.is_broken;
      rows += kind >= INSERT && kind <= REWRITE;
      table = name;
      in = rest;
    }
    Py_ssize_t size = in.at - first;
    if (!is_valid(is_broken) || !append_new(runs, Py_BuildValue("Nnn", bytes_of(table), rows, size))) Py_CLEAR(runs);
  }
  return runs;
}

/* A skeleton that is being written. `copied` is the end of what it covers, and `id` that of its last value. */
typedef struct {
  Buffer out, places; /* places: an Input for each value that is cut out of the current change */
  const unsigned char *copied;
  uint64_t id;
} Cutter;

static void put_literal(Cutter *cutter, const unsigned char *end) {
  put_varint(&cutter->out, (uint64_t)(end - cutter->copied));
  buffer_put(&cutter->out, cutter->copied, (size_t)(end - cutter->copied));
}

/* Read a row, and add the places of the values to cut out. Return the number of places so far. */
static Py_ssize_t find_places(Input *change, Buffer *places) {
  size_t before = places->size, bytes = 0;
  for (uint64_t count = take_varint(change); count && !change->is_broken; count--) {
    Input value = take_value(change);
    bytes += left(&value);
    if (left(&value)) buffer_put(places, &value, sizeof value);
  }
  if (bytes < ROW_BYTES_MIN) places->size = before;
  return (Py_ssize_t)(places->size / sizeof(Input));
}

static int cut_change(Cutter *cutter, Input change, PyObject *share) {
  unsigned kind = take_byte(&change);
  if (kind < INSERT || kind > REWRITE) return is_valid(change.is_broken);
  Input table = take_sized(&change);
  long long key = (long long)take_zigzag(&change);
  cutter->places.size = 0;
  Py_ssize_t old = kind == INSERT || kind == REWRITE ? 0 : find_places(&change, &cutter->places);
  Py_ssize_t count = kind <= UPDATE || kind == REWRITE ? find_places(&change, &cutter->places) : old;
  if (cutter->places.failed) return PyErr_NoMemory() != NULL;
  if (change.is_broken || !count) return is_valid(change.is_broken);
  const Input *places = (const Input *)(void *)cutter->places.data;
  PyObject *values = PyList_New(0);
  for (Py_ssize_t i = 0; values != NULL && i < count; i++)
    if (!append_new(values, bytes_of(places[i]))) Py_CLEAR(values);
  PyObject *ids = values != NULL ? PyObject_CallFunction(share, "NLNn", bytes_of(table), key, values, old) : NULL;
  int is_done = ids != NULL;
  for (Py_ssize_t i = 0; is_done && i < count; i++) {
    PyObject *item = PyList_GetItem(ids, i);
    uint64_t id = item != NULL ? PyLong_AsUnsignedLongLong(item) : 0;
    is_done = !PyErr_Occurred();
    put_literal(cutter, places[i].at);
    put_zigzag(&cutter->out, (int64_t)(id - cutter->id));
    cutter->copied = places[i].end;
    cutter->id = id;
  }
  Py_XDECREF(ids);
  return is_done;
}

/* cut_values(payload, share): return the skeleton. share(table, key, values, how many are of the old row) returns the ids. */
static PyObject *cut_values(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *payload, *share;
  Input in;
  if (!PyArg_ParseTuple(arguments, "SO", &payload, &share) || !open_input(&in, payload)) return NULL;
  Cutter cutter = {.copied = in.at};
  int is_done = 1;
  while (is_done && left(&in)) is_done = cut_change(&cutter, take_sized(&in), share);
  put_literal(&cutter, in.end);
  buffer_free(&cutter.places);
  return finish(&cutter.out, is_done);
}

/* join_values(skeleton, group, bytes_max): return the payload. group(number) returns the list of a group's values. */
static PyObject *join_values(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *skeleton, *load, *group = NULL;
  Py_ssize_t bytes_max;
  Input in;
  if (!PyArg_ParseTuple(arguments, "SOn", &skeleton, &load, &bytes_max) || !open_input(&in, skeleton)) return NULL;
  Buffer out = {0};
  uint64_t id = 0, number = 0;
  int is_done;
  for (;;) {
    Input literal = take_sized(&in), value;
    buffer_put(&out, literal.at, left(&literal));
    is_done = is_valid(in.is_broken);
    if (!left(&in)) break;
    id += take_zigzag(&in);
    if (group == NULL || id >> SLOT_BITS != number) {
      Py_XDECREF(group);
      number = id >> SLOT_BITS;
      group = PyObject_CallFunction(load, "K", (unsigned long long)number);
    }
    PyObject *item = group != NULL ? PyList_GetItem(group, (Py_ssize_t)(id & ((1 << SLOT_BITS) - 1))) : NULL;
    is_done = item != NULL && open_input(&value, item) && is_valid(!left(&value) || out.size + left(&value) > (size_t)bytes_max);
    if (!is_done) break;
    buffer_put(&out, value.at, left(&value));
  }
  Py_XDECREF(group);
  return finish(&out, is_done);
}

/* value_ids(skeleton): return the ids in a skeleton, in order. */
static PyObject *value_ids(PyObject *module, PyObject *skeleton) {
  (void)module;
  Input in;
  PyObject *ids = open_input(&in, skeleton) ? PyList_New(0) : NULL;
  for (uint64_t id = 0; ids != NULL;) {
    take_sized(&in);
    if (!is_valid(in.is_broken)) Py_CLEAR(ids);
    if (!left(&in)) break;
    id += take_zigzag(&in);
    if (!append_new(ids, PyLong_FromUnsignedLongLong(id))) Py_CLEAR(ids);
  }
  return ids;
}

/* join_changes(items): return the items, each after its length. The inverse of split_changes. */
static PyObject *join_changes(PyObject *module, PyObject *items) {
  (void)module;
  Buffer out = {0};
  Py_ssize_t count = PyList_Size(items);
  int is_done = count >= 0;
  for (Py_ssize_t i = 0; is_done && i < count; i++) {
    Input item;
    if (!(is_done = open_input(&item, PyList_GetItem(items, i)))) break;
    put_varint(&out, left(&item));
    buffer_put(&out, item.at, left(&item));
  }
  return finish(&out, is_done);
}

static PyMethodDef functions[] = {
    {"count_changes", count_changes, METH_VARARGS, "Count the changes of a payload by table."},
    {"cut_values", cut_values, METH_VARARGS, "Replace the long values of a payload by ids."},
    {"join_values", join_values, METH_VARARGS, "Replace the ids in a skeleton by their values."},
    {"value_ids", value_ids, METH_O, "List the ids in a skeleton."},
    {"join_changes", join_changes, METH_O, "Join items with length prefixes."},
    {NULL, NULL, 0, NULL},
};

int add_skeletons(PyObject *module) { return PyModule_AddFunctions(module, functions); }
