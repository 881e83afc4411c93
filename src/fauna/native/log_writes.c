/* Write coalescing: the pages of a commit go to the write-ahead log in one write.

   SQLite writes a 24-byte header and then the page, for each page. This file replaces the log's I/O methods with ones that
   buffer those writes during a commit. The buffer is flushed before the write of the last page returns, and SQLite publishes
   the commit only after that. Readers therefore see only data that is in the file, and a failed write fails and undoes the
   commit as usual.

   Only sequential writes are buffered, and only when no open transaction could continue without them. Pages that spill to
   the log before COMMIT, and the checksums that change because of that, are written at once. */
#include "callback.h"
#include "sqlite_file.h"

enum {
  FRAME_HEADER = 24,
  GATHERED_MAX = 64 * 1024 /* SQLite's files take less than 128 KiB at a time */
};

typedef struct {
  Methods methods; /* must be first: the file points to it */
  const Methods *own;
  sqlite3 *database;
  int64_t start, end; /* offset of the buffer; end of the last write */
  int size, ends;     /* buffered bytes; whether the next write is the last page of a commit */
  unsigned char gathered[GATHERED_MAX];
} Log;

static Log *log_of(File *file) { return (Log *)(uintptr_t)file->methods; }

static void forget(void *given) {
  Log *log = given;
  log->size = log->ends = 0;
}

static int put_down(File *file) {
  Log *log = log_of(file);
  int size = log->size;
  forget(log);
  return size ? log->own->write(file, log->gathered, size, log->start) : SQLITE_OK;
}

static int log_write(File *file, const void *bytes, int size, int64_t offset) {
  Log *log = log_of(file);
  int is_header = size == FRAME_HEADER, ends = log->ends;
  int gathers = offset == log->end && (is_header || log->size) && sqlite3_get_autocommit(log->database);
  log->end = offset + size;
  if (!gathers || size > GATHERED_MAX - log->size) {
    int failed = put_down(file);
    if (failed) return failed;
    if (!gathers || !is_header) return log->own->write(file, bytes, size, offset);
  }
  if (!log->size) log->start = offset;
  memcpy(log->gathered + log->size, bytes, (size_t)size);
  log->size += size;
  if (ends) return put_down(file);
  /* The second number of a header is 0, or the size of the database after the commit that ends here. */
  log->ends = is_header && memcmp((const char *)bytes + 4, "\0\0\0\0", 4) != 0;
  return SQLITE_OK;
}

static int log_read(File *file, void *bytes, int size, int64_t offset) {
  Log *log = log_of(file);
  if (offset < log->start + log->size && offset + size > log->start) {
    int failed = put_down(file);
    if (failed) return failed;
  }
  return log->own->read(file, bytes, size, offset);
}

static int log_sync(File *file, int flags) {
  int failed = put_down(file);
  return failed ? failed : log_of(file)->own->sync(file, flags);
}

/* Anything still buffered belongs to no commit. */
static int log_close(File *file) {
  Log *log = log_of(file);
  sqlite3_rollback_hook(log->database, NULL, NULL);
  file->methods = log->own;
  free(log);
  return file->methods->close(file);
}

static PyObject *gather_log_writes(PyObject *module, PyObject *connection) {
  (void)module;
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  File *file = NULL;
  if (sqlite3_file_control(database, "main", FCNTL_JOURNAL_POINTER, &file) != SQLITE_OK || file == NULL || file->methods == NULL ||
      file->methods->write == log_write)
    Py_RETURN_FALSE;
  Log *log = malloc(sizeof *log);
  if (log == NULL) return PyErr_NoMemory();
  log->methods = *file->methods;
  log->methods.version = 1;
  log->methods.close = log_close;
  log->methods.read = log_read;
  log->methods.write = log_write;
  log->methods.sync = log_sync;
  log->own = file->methods;
  log->database = database;
  log->start = log->end = -1;
  forget(log);
  sqlite3_rollback_hook(database, forget, log);
  file->methods = &log->methods;
  Py_RETURN_TRUE;
}

static PyMethodDef methods[] = {
    {"gather_log_writes", gather_log_writes, METH_O, "Make a connection write each commit to its log in one write. Return False if it is not in WAL mode."},
    {NULL, NULL, 0, NULL},
};

int add_log_writes(PyObject *module) { return PyModule_AddFunctions(module, methods); }
