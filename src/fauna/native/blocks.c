/* Encoding of a small transaction's block, as `fauna.chain.encoding` describes it. Python computes the hashes. */
#include "images.h"

enum { IMAGES_MAX = 64, BYTES_MAX = 1024 * 1024, HASH_BYTES = 32 };
enum { INSERT = 1, UPDATE = 2, DELETE = 3 };

/* The net change of a row, with borrowed references to its images. A NULL image means that the row is absent. */
typedef struct {
  PyObject *table, *before, *after;
  int64_t key;
} Row;

static int is_empty(PyObject *bytes) { return bytes == NULL || PyBytes_Size(bytes) == 0; }

static int are_equal(PyObject *a, PyObject *b) {
  if (is_empty(a) || is_empty(b)) return is_empty(a) && is_empty(b);
  return PyBytes_Size(a) == PyBytes_Size(b) && memcmp(PyBytes_AsString(a), PyBytes_AsString(b), (size_t)PyBytes_Size(a)) == 0;
}

static void put_all(Buffer *out, PyObject *bytes) {
  if (!is_empty(bytes)) buffer_put(out, PyBytes_AsString(bytes), (size_t)PyBytes_Size(bytes));
}

/* Net the images into `rows` and return their count, or -1 if Python must net them or an exception is set. */
static int net(PyObject *images, PyObject *readers, Row *rows) {
  int count = 0;
  for (Py_ssize_t i = 0; i < PyList_Size(images); i++) {
    PyObject *image = PyList_GetItem(images, i);
    if (!PyTuple_Check(image) || PyTuple_Size(image) != 6) return -1;
    long kind = PyLong_AsLong(PyTuple_GetItem(image, 0));
    PyObject *table = PyTuple_GetItem(image, 1), *reader = PyDict_GetItemWithError(readers, table);
    if (kind < INSERT || kind > DELETE || reader == NULL || !PyUnicode_Check(reader) || !PyUnicode_GetLength(reader)) return -1;
    int64_t key = PyLong_AsLongLong(PyTuple_GetItem(image, 2)), moved = PyLong_AsLongLong(PyTuple_GetItem(image, 3));
    PyObject *before = PyTuple_GetItem(image, 4), *after = PyTuple_GetItem(image, 5);
    if (PyErr_Occurred() || (key != moved && kind == UPDATE) || !PyBytes_Check(before) || !PyBytes_Check(after)) return -1;
    if (kind == INSERT) key = moved;
    int at = 0;
    while (at < count && !(rows[at].key == key && PyUnicode_Compare(rows[at].table, table) == 0)) at++;
    if (at == count) rows[count++] = (Row){table, kind == INSERT ? NULL : before, NULL, key};
    rows[at].after = kind == DELETE ? NULL : after;
  }
  return count;
}

/* changes_of(images, readers, names): return the uncompressed payload, and each change with the zero prefix of a leaf hash.
   Return None if Python must net them. */
static PyObject *changes_of(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  if (number != 3 || !PyList_Check(given[0]) || !PyDict_Check(given[1]) || !PyDict_Check(given[2])) {
    PyErr_SetString(PyExc_TypeError, "changes_of(images, readers, names)");
    return NULL;
  }
  Row rows[IMAGES_MAX];
  int count = PyList_Size(given[0]) > IMAGES_MAX ? -1 : net(given[0], given[1], rows);
  if (count < 0) {
    if (PyErr_Occurred()) return NULL;
    Py_RETURN_NONE;
  }
  Buffer payload = {0}, change = {0};
  PyObject *changes = PyList_New(0), *packed = NULL, *found = NULL;
  buffer_put(&payload, "", 1); /* the codec: none */
  for (int i = 0; changes != NULL && i < count; i++) {
    Row *row = &rows[i];
    if (are_equal(row->before, row->after)) continue;
    PyObject *name = PyDict_GetItemWithError(given[2], row->table);
    if (name == NULL || !PyBytes_Check(name)) goto end;
    unsigned char head[2] = {0, is_empty(row->before) ? INSERT : is_empty(row->after) ? DELETE : UPDATE};
    change.size = 0;
    buffer_put(&change, head, 2);
    put_all(&change, name);
    put_zigzag(&change, row->key);
    put_all(&change, row->before);
    put_all(&change, row->after);
    if (change.failed) break;
    put_varint(&payload, change.size - 1);
    buffer_put(&payload, change.data + 1, change.size - 1);
    PyObject *leaf = PyBytes_FromStringAndSize((char *)change.data, (Py_ssize_t)change.size);
    if (leaf == NULL || PyList_Append(changes, leaf) < 0) Py_CLEAR(changes);
    Py_XDECREF(leaf);
    if (payload.size > BYTES_MAX) goto end;
  }
  if (payload.failed || change.failed) PyErr_NoMemory();
  else if (changes != NULL) packed = PyBytes_FromStringAndSize((char *)payload.data, (Py_ssize_t)payload.size);
  if (packed != NULL) found = PyTuple_Pack(2, packed, changes);
end:
  buffer_free(&payload);
  buffer_free(&change);
  Py_XDECREF(packed);
  Py_XDECREF(changes);
  if (found == NULL && !PyErr_Occurred()) Py_RETURN_NONE;
  return found;
}

static int is_hash(PyObject *given) { return PyBytes_Check(given) && PyBytes_Size(given) == HASH_BYTES; }

/* header(shard, height, previous, root, changes, time_us, name, user, schema).  name: gtrid and shards, encoded. */
static PyObject *encoded_header(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  enum { SHARD, HEIGHT, PREVIOUS, ROOT, CHANGES, TIME_US, NAME, USER, SCHEMA, ALL };
  uint64_t numbers[ALL];
  Py_ssize_t user_size;
  const char *user = NULL;
  if (number == ALL && is_hash(given[PREVIOUS]) && is_hash(given[ROOT]) && PyBytes_Check(given[NAME]) &&
      PyUnicode_Check(given[USER])) {
    user = PyUnicode_AsUTF8AndSize(given[USER], &user_size);
    for (int i = 0; i < ALL && user != NULL; i++) numbers[i] = PyLong_Check(given[i]) ? PyLong_AsUnsignedLongLong(given[i]) : 0;
  }
  if (user == NULL || PyErr_Occurred()) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "header(shard, height, previous, root, changes, time_us, name, user, schema)");
    return NULL;
  }
  BlockHeader header = {
      .shard = numbers[SHARD], .height = numbers[HEIGHT], .changes = numbers[CHANGES], .time_us = numbers[TIME_US],
      .schema = numbers[SCHEMA], .previous = PyBytes_AsString(given[PREVIOUS]), .root = PyBytes_AsString(given[ROOT]),
      .name = PyBytes_AsString(given[NAME]), .name_size = (size_t)PyBytes_Size(given[NAME]), .user = user, .user_size = (size_t)user_size};
  Buffer out = {0};
  put_block_header(&out, &header);
  PyObject *bytes = out.failed ? PyErr_NoMemory() : PyBytes_FromStringAndSize((char *)out.data, (Py_ssize_t)out.size);
  buffer_free(&out);
  return bytes;
}

/* encode_row(values, before or None, unchanged): return the encoded row, or None if Python must encode it. */
static PyObject *encode_row(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  Buffer out = {0};
  int done = number == 3 && put_tuple(&out, given[0], given[1] == Py_None ? NULL : given[1], given[2]) && !out.failed;
  PyErr_Clear(); /* the Python fallback reports the error */
  PyObject *row = done ? PyBytes_FromStringAndSize((char *)out.data, (Py_ssize_t)out.size) : Py_NewRef(Py_None);
  buffer_free(&out);
  return row;
}

static PyMethodDef functions[] = {
    {"encode_row", (PyCFunction)(void (*)(void))encode_row, METH_FASTCALL, "Encode the values of a row."},
    {"changes_of", (PyCFunction)(void (*)(void))changes_of, METH_FASTCALL, "Return the changes of a block, given its images."},
    {"header", (PyCFunction)(void (*)(void))encoded_header, METH_FASTCALL, "Encode the header of a block."},
    {NULL, NULL, 0, NULL},
};

int add_blocks(PyObject *module) { return PyModule_AddFunctions(module, functions); }
