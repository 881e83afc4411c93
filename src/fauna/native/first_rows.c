/* is_new(0, value, …): a pre-filter for DISTINCT, which returns 0 for a known duplicate and 1 otherwise. It removes most
   duplicates of a column with few distinct values. Values are compared as bytes. */
#include "callback.h"

enum { PLACES = 4096, NEIGHBOURS = 4, ROW_BYTES_MAX = 512, TRIED_ROWS = 1 << 16 };

typedef struct {
  uint64_t hash;
  size_t size;
  unsigned char bytes[];
} Row;

typedef struct {
  Buffer row;
  uint64_t rows, doubles;
  Row *places[PLACES];
} Rows;

static void release_resources(void *pointer) {
  Rows *self = pointer;
  for (int i = 0; i < PLACES; i++) free(self->places[i]);
  buffer_free(&self->row);
  free(self);
}

static void put_value(Buffer *out, sqlite3_value *value) {
  int type = sqlite3_value_type(value);
  int64_t head[2] = {type, 0};
  const void *bytes = "";
  if (type == SQLITE_INTEGER) head[1] = sqlite3_value_int64(value);
  if (type == SQLITE_FLOAT) {
    double number = sqlite3_value_double(value);
    memcpy(&head[1], &number, sizeof number);
  }
  size_t size = 0;
  if (type == SQLITE_TEXT || type == SQLITE_BLOB) {
    bytes = type == SQLITE_TEXT ? (const void *)sqlite3_value_text(value) : sqlite3_value_blob(value);
    head[1] = sqlite3_value_bytes(value);
    size = (size_t)head[1];
  }
  if (size > ROW_BYTES_MAX || (bytes == NULL && size)) {
    out->failed = 1;
    return;
  }
  buffer_put(out, head, sizeof head);
  if (size) buffer_put(out, bytes, size);
}

static uint64_t hash_of(const Buffer *row) {
  uint64_t hash = row->size, eight;
  for (size_t at = 0; at < row->size; at += 8) {
    eight = 0;
    memcpy(&eight, row->data + at, row->size - at < 8 ? row->size - at : 8);
    hash = (hash ^ eight) * 0x9e3779b97f4a7c15u;
    hash ^= hash >> 32;
  }
  hash *= 0xbf58476d1ce4e5b9u; /* mix differences in the last bytes into the lowest bits */
  return hash ^ hash >> 32;
}

/* Return whether `row` is in the cache. Add it if not, evicting another row if necessary. */
static int was_there(Rows *self) {
  uint64_t hash = hash_of(&self->row);
  Row **first = &self->places[hash % (PLACES / NEIGHBOURS) * NEIGHBOURS], **place = first + (hash >> 48) % NEIGHBOURS;
  for (int i = 0; i < NEIGHBOURS; i++) {
    const Row *row = first[i];
    if (row == NULL) {
      place = &first[i];
      break;
    }
    if (row->hash == hash && row->size == self->row.size && memcmp(row->bytes, self->row.data, row->size) == 0) return 1;
  }
  Row *row = malloc(sizeof *row + self->row.size);
  if (row != NULL) {
    row->hash = hash;
    row->size = self->row.size;
    memcpy(row->bytes, self->row.data, row->size);
    free(*place);
    *place = row;
  }
  return 0;
}

static void is_new(sqlite3_context *context, int count, sqlite3_value **arguments) {
  Rows *self = sqlite3_get_auxdata(context, 0), *made = NULL; /* lives as long as the statement runs */
  int is_double = 0;
  if (self == NULL) self = made = calloc(1, sizeof *self);
  if (self != NULL && (self->rows < TRIED_ROWS || self->doubles > self->rows / 8)) {
    self->row.size = 0;
    self->row.failed = 0;
    for (int i = 1; i < count && !self->row.failed; i++) put_value(&self->row, arguments[i]);
    is_double = !self->row.failed && was_there(self);
    self->rows++;
    self->doubles += (uint64_t)is_double;
  }
  sqlite3_result_int64(context, !is_double);
  if (made != NULL) sqlite3_set_auxdata(context, 0, made, release_resources);
}

static PyObject *register_is_new(PyObject *module, PyObject *connection) {
  (void)module;
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  int code = sqlite3_create_function_v2(database, "is_new", -1, SQLITE_UTF8, NULL, is_new, NULL, NULL, NULL);
  if (code != SQLITE_OK) return PyErr_Format(PyExc_RuntimeError, "SQLite: %s", sqlite3_errmsg(database));
  Py_RETURN_NONE;
}

static PyMethodDef functions[] = {
    {"register_is_new", register_is_new, METH_O, "Register the function is_new(0, value, …)."},
    {NULL, NULL, 0, NULL},
};

int add_first_rows(PyObject *module) { return PyModule_AddFunctions(module, functions); }
