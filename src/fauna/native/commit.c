/* The commit of a small transaction in one call: it changes the rows, seals the block as `fauna.chain.encoding` describes,
   and runs SQLite's COMMIT.

   A row is read before its first change and after its last, so the block has its old and new values once. A transaction
   whose rows have changed already is only sealed, from the images that the pre-update hook has captured. */
#include "binding.h"
#include "digest.h"
#include "row_writer.h"
#include "syncs.h"

enum { CHANGES_MAX = 64, BYTES_MAX = 1024 * 1024, PACKED_FROM_BYTES = 4096 };

/* The position of an image in the image buffer. */
typedef struct {
  size_t start, size;
} Image;

/* A changed row. An empty image means that the row is absent. */
typedef struct {
  PyObject *table;
  sqlite3_stmt *reader;
  int64_t key;
  Image before, after;
  int is_there;
} Row;

typedef struct {
  Row rows[CHANGES_MAX];
  int count;
  Buffer images, change, payload, header;
  unsigned char leaves[CHANGES_MAX][DIGEST_BYTES];
} Work;

static void free_all(Work *work) {
  buffer_free(&work->images);
  buffer_free(&work->change);
  buffer_free(&work->payload);
  buffer_free(&work->header);
}

static int take_image(Work *work, Row *row, Image *image) {
  image->start = work->images.size;
  int found = put_row(row->reader, row->key, &work->images);
  image->size = work->images.size - image->start;
  return found && !work->images.failed && work->images.size <= BYTES_MAX;
}

static Row *find_row(Work *work, PyObject *table, int64_t key) {
  Row *row = work->rows, *end = work->rows + work->count;
  while (row < end && !(row->key == key && (row->table == table || PyUnicode_Compare(row->table, table) == 0))) row++;
  return row;
}

static Outcome do_change(RowWriter *self, Work *work, PyObject *given, PyObject *readers) {
  Change change;
  Outcome outcome = read_change(self, given, readers, &change);
  if (outcome != DONE) return outcome;
  Row *row = find_row(work, change.table, change.key);
  if (row == work->rows + work->count && change.reader != NULL) {
    *row = (Row){.table = change.table, .reader = change.reader, .key = change.key};
    work->count++;
    if (change.kind != INSERT && !take_image(work, row, &row->before)) return LEFT;
  }
  outcome = run_statement(self, change.statement, change.parameters);
  if (outcome == DONE && sqlite3_changes64(self->database) != 1) return LEFT; /* there is no such row */
  if (change.reader != NULL) row->is_there = change.kind != DELETE;
  return outcome;
}

static int copy_image(Work *work, PyObject *bytes, Image *image) {
  if (!PyBytes_Check(bytes) || work->images.size + (size_t)PyBytes_Size(bytes) > BYTES_MAX) return 0;
  *image = (Image){work->images.size, (size_t)PyBytes_Size(bytes)};
  buffer_put(&work->images, PyBytes_AsString(bytes), image->size);
  return !work->images.failed;
}

/* Net a captured change, (kind, table, key, key after, row before, row after). Return 0 if Python must do it. */
static int add_captured(Work *work, PyObject *captured, PyObject *readers) {
  if (!PyTuple_Check(captured) || PyTuple_Size(captured) != 6) return 0;
  long kind = PyLong_AsLong(PyTuple_GetItem(captured, 0));
  PyObject *table = PyTuple_GetItem(captured, 1), *reader = PyErr_Occurred() ? NULL : PyDict_GetItemWithError(readers, table);
  if (kind < INSERT || kind > DELETE || reader == NULL || !PyUnicode_Check(reader) || !PyUnicode_GetLength(reader)) return 0;
  int64_t key = PyLong_AsLongLong(PyTuple_GetItem(captured, 2)), moved = PyLong_AsLongLong(PyTuple_GetItem(captured, 3));
  if (PyErr_Occurred() || (key != moved && kind == UPDATE)) return 0;
  if (kind == INSERT) key = moved;
  Row *row = find_row(work, table, key);
  if (row == work->rows + work->count) {
    *row = (Row){.table = table, .key = key};
    work->count++;
    if (kind != INSERT && !copy_image(work, PyTuple_GetItem(captured, 4), &row->before)) return 0;
  }
  row->after = (Image){0, 0};
  return kind == DELETE || copy_image(work, PyTuple_GetItem(captured, 5), &row->after);
}

/* --- the block ------------------------------------------------------------------------------------------------------ */

static int is_as_before(Work *work, Row *row) {
  const unsigned char *images = work->images.data;
  return row->before.size == row->after.size &&
         (row->before.size == 0 || memcmp(images + row->before.start, images + row->after.start, row->after.size) == 0);
}

/* Append a row's change to the payload, and hash it as the next leaf. */
static int put_change(Work *work, Row *row, PyObject *names, int leaf) {
  Buffer *change = &work->change;
  PyObject *name = PyDict_GetItemWithError(names, row->table);
  if (name == NULL || !PyBytes_Check(name)) return 0;
  unsigned char kind = row->before.size == 0 ? INSERT : row->after.size == 0 ? DELETE : UPDATE;
  change->size = 0;
  buffer_put(change, &kind, 1);
  buffer_put(change, PyBytes_AsString(name), (size_t)PyBytes_Size(name));
  put_zigzag(change, row->key);
  buffer_put(change, work->images.data + row->before.start, row->before.size);
  buffer_put(change, work->images.data + row->after.start, row->after.size);
  if (change->failed) return 0;
  put_varint(&work->payload, change->size);
  buffer_put(&work->payload, change->data, change->size);
  return sha256(0, change->data, change->size, NULL, 0, work->leaves[leaf]) && !work->payload.failed && work->payload.size <= BYTES_MAX;
}

/* Hash the first `count` leaves into their root, stored in the first leaf: RFC 9162 §2.1.1. */
static int hash_leaves(unsigned char (*leaves)[DIGEST_BYTES], int count) {
  int left = 1;
  if (count == 1) return 1;
  while (left * 2 < count) left *= 2;
  return hash_leaves(leaves, left) && hash_leaves(leaves + left, count - left) &&
         sha256(1, leaves[0], DIGEST_BYTES, leaves[left], DIGEST_BYTES, leaves[0]);
}

/* Encode the changes and return their count, or -1 if Python must seal the block. */
static int put_changes(Work *work, PyObject *names) {
  int leaves = 0;
  for (Row *row = work->rows; row < work->rows + work->count; row++)
    if (row->is_there && !take_image(work, row, &row->after)) return -1;
  buffer_put(&work->payload, "", 1); /* the codec: none */
  for (Row *row = work->rows; row < work->rows + work->count; row++)
    if (!is_as_before(work, row) && !put_change(work, row, names, leaves++)) return -1;
  return leaves;
}

enum { CHANGES, READERS, NAMES, INSERT_BLOCK, PACK, SHARD, HEIGHT, PREVIOUS, TIME_US, NAME, USER, SCHEMA, ALL };

static int put_header(Work *work, PyObject *const *given, int leaves) {
  Py_ssize_t user_size;
  const char *user = PyUnicode_AsUTF8AndSize(given[USER], &user_size);
  if (user == NULL || PyBytes_Size(given[PREVIOUS]) != DIGEST_BYTES || !hash_leaves(work->leaves, leaves)) return 0;
  PyObject *name = given[NAME] == Py_None ? NULL : PyTuple_GetItem(given[NAME], 0); /* no name: "" and no shards */
  BlockHeader header = {
      .shard = PyLong_AsUnsignedLongLong(given[SHARD]), .height = PyLong_AsUnsignedLongLong(given[HEIGHT]),
      .changes = (uint64_t)leaves, .time_us = PyLong_AsUnsignedLongLong(given[TIME_US]),
      .schema = PyLong_AsUnsignedLongLong(given[SCHEMA]), .previous = PyBytes_AsString(given[PREVIOUS]), .root = work->leaves[0],
      .name = name == NULL ? "\0" : PyBytes_AsString(name), .name_size = name == NULL ? 2 : (size_t)PyBytes_Size(name),
      .user = user, .user_size = (size_t)user_size};
  put_block_header(&work->header, &header);
  return !work->header.failed && !PyErr_Occurred();
}

/* Bind the payload in its stored form. `packed` receives a new reference if it is compressed. */
static int bind_payload(Work *work, sqlite3_stmt *insert, PyObject *pack, PyObject **packed) {
  const void *bytes = work->payload.data;
  size_t size = work->payload.size;
  if (size > PACKED_FROM_BYTES) {
    *packed = PyObject_CallFunction(pack, "y#", (const char *)bytes, (Py_ssize_t)size);
    if (*packed == NULL || !PyBytes_Check(*packed)) return 0;
    bytes = PyBytes_AsString(*packed);
    size = (size_t)PyBytes_Size(*packed);
  }
  return sqlite3_bind_blob64(insert, 3, bytes, size, SQLITE_STATIC) == SQLITE_OK;
}

static int insert_block(RowWriter *self, Work *work, PyObject *const *given, const unsigned char *hash) {
  sqlite3_stmt *insert = statement_of(self, given[INSERT_BLOCK]);
  PyObject *packed = NULL;
  if (insert == NULL) return 0;
  int done = sqlite3_bind_int64(insert, 1, PyLong_AsLongLong(given[HEIGHT])) == SQLITE_OK &&
             sqlite3_bind_blob64(insert, 2, work->header.data, work->header.size, SQLITE_STATIC) == SQLITE_OK &&
             bind_payload(work, insert, given[PACK], &packed) &&
             sqlite3_bind_blob64(insert, 4, hash, DIGEST_BYTES, SQLITE_STATIC) == SQLITE_OK && sqlite3_step(insert) == SQLITE_DONE;
  sqlite3_reset(insert);
  sqlite3_clear_bindings(insert);
  Py_XDECREF(packed);
  return done;
}

/* Insert the index row of a named transaction's block. */
static int insert_name(RowWriter *self, PyObject *name) {
  if (name == Py_None) return 1;
  sqlite3_stmt *insert = statement_of(self, PyTuple_GetItem(name, 1));
  return insert != NULL && run_statement(self, insert, PyTuple_GetItem(name, 2)) == DONE;
}

/* --- the commit ----------------------------------------------------------------------------------------------------- */

static Outcome run_text(RowWriter *self, const char *text, PyObject *nothing) {
  PyObject *sql = PyUnicode_InternFromString(text);
  sqlite3_stmt *statement = sql == NULL ? NULL : statement_of(self, sql);
  Py_XDECREF(sql);
  return statement == NULL ? LEFT : run_statement(self, statement, nothing);
}

/* Return the block's hash, empty bytes if no row changed and there is no block, or NULL if nothing was committed. */
static PyObject *commit(RowWriter *self, Work *work, PyObject *const *given, PyObject *nothing) {
  unsigned char hash[DIGEST_BYTES];
  if (sqlite3_get_autocommit(self->database) && run_text(self, "BEGIN IMMEDIATE", nothing) != DONE) return NULL;
  for (Py_ssize_t i = 0; i < PyList_Size(given[CHANGES]); i++)
    if (do_change(self, work, PyList_GetItem(given[CHANGES], i), given[READERS]) != DONE) return NULL;
  int leaves = put_changes(work, given[NAMES]);
  if (leaves < 0 || (leaves > 0 && !put_header(work, given, leaves))) return NULL;
  if (leaves > 0) {
    if (!sha256(0, work->header.data, work->header.size, NULL, 0, hash) || !insert_block(self, work, given, hash)) return NULL;
    if (!insert_name(self, given[NAME])) return NULL;
  } else if (given[NAME] != Py_None) return NULL; /* a named transaction still needs a block */
  PyObject *found = PyBytes_FromStringAndSize((char *)hash, leaves > 0 ? DIGEST_BYTES : 0);
  if (found != NULL && run_text(self, "COMMIT", nothing) != DONE) Py_CLEAR(found);
  /* A named transaction is durable through its coordinator record, so no caller waits for this log. */
  if (found != NULL && self->syncs != NULL && given[NAME] == Py_None) begin_to_write(self->syncs);
  return found;
}

/* Return the block's hash, empty bytes if no row changed, or NULL if no block was written. */
static PyObject *seal(RowWriter *self, Work *work, PyObject *const *given) {
  unsigned char hash[DIGEST_BYTES];
  for (Py_ssize_t i = 0; i < PyList_Size(given[CHANGES]); i++)
    if (!add_captured(work, PyList_GetItem(given[CHANGES], i), given[READERS])) return NULL;
  int leaves = put_changes(work, given[NAMES]);
  if (leaves == 0 && given[NAME] == Py_None) return PyBytes_FromStringAndSize("", 0);
  if (leaves <= 0 || !put_header(work, given, leaves) || !sha256(0, work->header.data, work->header.size, NULL, 0, hash)) return NULL;
  if (insert_block(self, work, given, hash)) return PyBytes_FromStringAndSize((char *)hash, DIGEST_BYTES);
  /* Python cannot try again if the failure has rolled back the whole transaction. */
  if (sqlite3_get_autocommit(self->database)) raise_failure(self, sqlite3_extended_errcode(self->database));
  return NULL;
}

/* A name is None or (header encoding, the statement that records it, that statement's parameters). */
static int is_name(PyObject *name) {
  return name == Py_None || (PyTuple_Check(name) && PyTuple_Size(name) == 3 && PyBytes_Check(PyTuple_GetItem(name, 0)) &&
                             PyUnicode_Check(PyTuple_GetItem(name, 1)) && PyTuple_Check(PyTuple_GetItem(name, 2)));
}

static int is_call(PyObject *const *given, Py_ssize_t number) {
  return number == ALL && PyList_Check(given[CHANGES]) && PyDict_Check(given[READERS]) && PyDict_Check(given[NAMES]) &&
         PyUnicode_Check(given[INSERT_BLOCK]) && PyBytes_Check(given[PREVIOUS]) && is_name(given[NAME]) && PyUnicode_Check(given[USER]);
}

/* seal(images, readers, names, ...), with the other arguments of `commit`: write the block into the open transaction, but not
   the index row of its name. Return None, having done nothing, if Python must do it. */
PyObject *RowWriter_seal(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  RowWriter *self = (RowWriter *)object;
  if (!is_call(given, number)) {
    PyErr_SetString(PyExc_TypeError, "seal(images, readers, names, insert_block, pack, shard, height, previous, time_us, name, user, schema)");
    return NULL;
  }
  if (self->busy || self->database == NULL || PyList_Size(given[CHANGES]) > CHANGES_MAX) Py_RETURN_NONE;
  Work work = {.count = 0};
  make_place(self, 1);
  self->busy = 1;
  PyObject *found = seal(self, &work, given);
  self->busy = 0;
  free_all(&work);
  return found != NULL || PyErr_Occurred() ? found : Py_NewRef(Py_None);
}

PyObject *RowWriter_commit(PyObject *object, PyObject *const *given, Py_ssize_t number) {
  RowWriter *self = (RowWriter *)object;
  if (!is_call(given, number)) {
    PyErr_SetString(PyExc_TypeError, "commit(changes, readers, names, insert_block, pack, shard, height, previous, time_us, name, user, schema)");
    return NULL;
  }
  if (self->busy || self->database == NULL || PyList_Size(given[CHANGES]) > CHANGES_MAX) Py_RETURN_NONE;
  PyObject *nothing = PyTuple_New(0);
  if (nothing == NULL) return NULL;
  Work work = {.count = 0};
  make_place(self, 2 * CHANGES_MAX + 5);
  self->busy = 1;
  PyObject *found = commit(self, &work, given, nothing);
  if (found == NULL) {
    PyObject *type = NULL, *problem = NULL, *trace = NULL;
    if (PyErr_Occurred() && !PyErr_ExceptionMatches(PyExc_Exception)) PyErr_Fetch(&type, &problem, &trace); /* keep exceptions that end the program */
    PyErr_Clear(); /* the Python fallback reports the error */
    if (!sqlite3_get_autocommit(self->database)) run_text(self, "ROLLBACK", nothing);
    PyErr_Clear();
    PyErr_Restore(type, problem, trace);
  }
  self->busy = 0;
  free_all(&work);
  Py_DECREF(nothing);
  return found != NULL || PyErr_Occurred() ? found : Py_NewRef(Py_None);
}
