/* A VFS for private views: connections that write on top of a shard's committed state and change none of its files.

   The database and its write-ahead log are opened read-only. SQLite gets a private copy of the WAL index, whose locks always
   succeed, and the pages that it spills to the log go to a temporary file. The cipher lies above this VFS, so they are
   encrypted like the log. The format of the index is described in https://sqlite.org/walformat.html

   While the index is copied, the caller must prevent commits. While the view is used, an ordinary reader of the same state
   must keep checkpoints from overwriting its pages. Only files with the URI parameter `private_view` are intercepted. */
#include "callback.h"
#include "sqlite_file.h"

enum { BUSY = 5, NO_MEMORY = 7, READ_ONLY = 8, IO_ERROR = 10, NOT_FOUND = 12, PROTOCOL = 15 };
enum { OPEN_READ_ONLY = 1, OPEN_WRITE = 2, OPEN_CREATE = 4, OPEN_DELETE = 8, OPEN_EXCLUSIVE = 0x10 };
enum { OPEN_DATABASE = 0x100, OPEN_TEMPORARY = 0x1000, OPEN_LOG = 0x80000 };
enum { LOCK_SHARED = 1, FCNTL_REBASE = 0x46610001 };
enum { REGION_BYTES = 32768, REGION_FRAMES = 4096, FIRST_REGION_FRAMES = 4062, INDEX_VERSION = 3007000 };

typedef struct Vfs Vfs;
struct Vfs { /* sqlite3_vfs, version 3 */
  int version, file_bytes, path_max;
  Vfs *next;
  const char *name;
  void *data;
  int (*open)(Vfs *, const char *, File *, int, int *);
  int (*remove)(Vfs *, const char *, int);
  void (*others[14])(void);
};

typedef struct { /* sqlite3_io_methods, version 2 */
  Methods first;
  int (*map)(File *, int, int, int, volatile void **);
  int (*lock_index)(File *, int, int, int);
  void (*barrier)(File *);
  int (*unmap)(File *, int);
} IndexMethods;

typedef struct { /* the index begins with two copies of this header */
  uint32_t version, unused, change, flags, frames, pages, frame_checksum[2], salt[2], checksum[2];
} IndexHeader;

typedef struct {
  File file;
  File *real;
  char **regions; /* of a database: the private index */
  int region_count;
  File *spill; /* of a log: its private part, which begins at the offset `private_from` */
  int64_t private_from;
} ViewFile;

static Vfs *base;

static ViewFile *view_of(File *file) { return (ViewFile *)file; }
static File *real_of(File *file) { return view_of(file)->real; }
static const IndexMethods *index_methods(File *real) { return (const IndexMethods *)real->methods; }

static int close_real(File *real) {
  int failed = real != NULL && real->methods != NULL ? real->methods->close(real) : SQLITE_OK;
  free(real);
  return failed;
}

static int open_real(const char *name, int flags, File **opened) {
  File *real = calloc(1, (size_t)base->file_bytes);
  int failed = real == NULL ? NO_MEMORY : base->open(base, name, real, flags, NULL);
  if (failed) close_real(real);
  else *opened = real;
  return failed;
}

/* --- the index ------------------------------------------------------------------------------------------------------ */

static int extend_index(ViewFile *self, int count) {
  if (count <= self->region_count) return SQLITE_OK;
  char **regions = realloc(self->regions, (size_t)count * sizeof *regions);
  if (regions == NULL) return NO_MEMORY;
  self->regions = regions;
  for (; self->region_count < count; self->region_count++)
    if ((regions[self->region_count] = calloc(1, REGION_BYTES)) == NULL) return NO_MEMORY;
  return SQLITE_OK;
}

static int shared_region(ViewFile *self, int number, const void **region) {
  volatile void *found = NULL;
  int failed = index_methods(self->real)->map(self->real, number, REGION_BYTES, 0, &found);
  *region = (const void *)(uintptr_t)found;
  return failed ? failed : found == NULL ? PROTOCOL : SQLITE_OK;
}

static int region_of(uint32_t frame) { return (int)((frame + (uint64_t)(REGION_FRAMES - FIRST_REGION_FRAMES - 1)) / REGION_FRAMES); }

/* Copy the shared index. Full regions do not change until the log restarts with a new salt, so they are copied once. */
static int copy_index(ViewFile *self) {
  const void *first, *region;
  IndexHeader headers[2], before;
  int failed = shared_region(self, 0, &first);
  if (failed) return failed;
  memcpy(headers, first, sizeof headers);
  if (headers[0].version != INDEX_VERSION || memcmp(&headers[0], &headers[1], sizeof *headers) != 0) return PROTOCOL;
  int last = region_of(headers[0].frames);
  if ((failed = extend_index(self, last + 1))) return failed;
  memcpy(&before, self->regions[0], sizeof before);
  int unchanged = memcmp(before.salt, headers[0].salt, sizeof before.salt) == 0 ? region_of(before.frames) : 0;
  for (int number = last; number > 0 && number >= unchanged; number--) {
    if ((failed = shared_region(self, number, &region))) return failed;
    memcpy(self->regions[number], region, REGION_BYTES);
  }
  memcpy(self->regions[0], first, REGION_BYTES);
  index_methods(self->real)->barrier(self->real);
  return memcmp(headers, first, sizeof headers) == 0 ? SQLITE_OK : PROTOCOL;
}

static int index_map(File *file, int number, int bytes, int extends, volatile void **region) {
  ViewFile *self = view_of(file);
  (void)extends;
  int failed = bytes != REGION_BYTES ? PROTOCOL : self->region_count == 0 ? copy_index(self) : SQLITE_OK;
  if (!failed) failed = extend_index(self, number + 1);
  *region = failed ? NULL : self->regions[number];
  return failed;
}

static int index_lock(File *file, int first, int count, int flags) {
  (void)file, (void)first, (void)count, (void)flags;
  return SQLITE_OK;
}

static void index_barrier(File *file) { (void)file; }

static int index_unmap(File *file, int deletes) {
  ViewFile *self = view_of(file);
  (void)deletes;
  while (self->region_count) free(self->regions[--self->region_count]);
  free(self->regions);
  self->regions = NULL;
  return index_methods(self->real)->unmap(self->real, 0);
}

/* --- the database and the log --------------------------------------------------------------------------------------- */

static int view_close(File *file) {
  ViewFile *self = view_of(file);
  if (self->regions != NULL) index_unmap(file, 0);
  close_real(self->spill);
  return close_real(self->real);
}

static int view_read(File *file, void *bytes, int size, int64_t offset) {
  ViewFile *self = view_of(file);
  if (self->spill == NULL || offset < self->private_from) return self->real->methods->read(self->real, bytes, size, offset);
  return self->spill->methods->read(self->spill, bytes, size, offset - self->private_from);
}

static int database_write(File *file, const void *bytes, int size, int64_t offset) {
  (void)file, (void)bytes, (void)size, (void)offset;
  return READ_ONLY;
}

/* A transaction first writes just behind the frames that it reads, and never before that offset. */
static int log_write(File *file, const void *bytes, int size, int64_t offset) {
  ViewFile *self = view_of(file);
  if (self->spill == NULL) {
    int failed = open_real(NULL, OPEN_TEMPORARY | OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE | OPEN_DELETE, &self->spill);
    if (failed) return failed;
    self->private_from = offset;
  }
  return offset < self->private_from ? IO_ERROR : self->spill->methods->write(self->spill, bytes, size, offset - self->private_from);
}

static int view_truncate(File *file, int64_t size) {
  (void)file, (void)size;
  return READ_ONLY;
}

static int view_sync(File *file, int flags) {
  (void)file, (void)flags;
  return SQLITE_OK;
}

static int view_size(File *file, int64_t *size) { return real_of(file)->methods->size(real_of(file), size); }
static int view_lock(File *file, int level) { return level > LOCK_SHARED ? BUSY : real_of(file)->methods->lock(real_of(file), level); }
static int view_unlock(File *file, int level) { return real_of(file)->methods->unlock(real_of(file), level); }
static int view_is_reserved(File *file, int *found) { return real_of(file)->methods->is_reserved(real_of(file), found); }
static int view_sector_size(File *file) { return real_of(file)->methods->sector_size(real_of(file)); }
static int view_characteristics(File *file) { return real_of(file)->methods->characteristics(real_of(file)); }

static int database_control(File *file, int operation, void *argument) {
  (void)argument;
  return operation == FCNTL_REBASE ? copy_index(view_of(file)) : NOT_FOUND;
}

static int log_control(File *file, int operation, void *argument) {
  (void)argument;
  if (operation != FCNTL_REBASE) return NOT_FOUND;
  close_real(view_of(file)->spill);
  view_of(file)->spill = NULL;
  return SQLITE_OK;
}

static const IndexMethods database_methods = {
    {2, view_close, view_read, database_write, view_truncate, view_sync, view_size, view_lock, view_unlock, view_is_reserved,
     database_control, view_sector_size, view_characteristics},
    index_map, index_lock, index_barrier, index_unmap};
static const Methods log_methods = {
    1, view_close, view_read, log_write, view_truncate, view_sync, view_size, view_lock, view_unlock, view_is_reserved,
    log_control, view_sector_size, view_characteristics};

static int view_open(Vfs *vfs, const char *name, File *file, int flags, int *granted) {
  (void)vfs;
  if (!(flags & (OPEN_DATABASE | OPEN_LOG)) || !sqlite3_uri_boolean(name, "private_view", 0))
    return base->open(base, name, file, flags, granted);
  ViewFile *self = view_of(file);
  *self = (ViewFile){.real = NULL};
  int failed = open_real(name, (flags & ~(OPEN_WRITE | OPEN_CREATE)) | OPEN_READ_ONLY, &self->real);
  if (failed) return failed;
  if (flags & OPEN_DATABASE && (self->real->methods->version < 2 || index_methods(self->real)->map == NULL)) {
    close_real(self->real);
    return PROTOCOL;
  }
  file->methods = flags & OPEN_LOG ? &log_methods : &database_methods.first;
  if (granted != NULL) *granted = flags;
  return SQLITE_OK;
}

static int view_remove(Vfs *vfs, const char *name, int syncs) {
  (void)vfs, (void)name, (void)syncs;
  return READ_ONLY;
}

/* --- for Python ----------------------------------------------------------------------------------------------------- */

static PyObject *private_view_vfs(PyObject *module, PyObject *nothing) {
  static Vfs vfs;
  (void)module, (void)nothing;
  if (base == NULL) {
    Vfs *found = sqlite_api == NULL ? NULL : sqlite3_vfs_find("unix");
    if (found == NULL || found->version < 3 || found->file_bytes < (int)sizeof(ViewFile)) Py_RETURN_NONE;
    vfs = *found;
    vfs.version = 3;
    vfs.name = "fauna_view";
    vfs.open = view_open;
    vfs.remove = view_remove;
    if (sqlite3_vfs_register(&vfs, 0) != SQLITE_OK) Py_RETURN_NONE;
    base = found;
  }
  return PyUnicode_FromString(vfs.name);
}

static PyObject *rebase_view(PyObject *module, PyObject *connection) {
  (void)module;
  sqlite3 *database = database_of(connection);
  if (database == NULL) return NULL;
  File *log = NULL;
  return PyBool_FromLong(sqlite3_get_autocommit(database) &&
                         sqlite3_file_control(database, "main", FCNTL_JOURNAL_POINTER, &log) == SQLITE_OK && log != NULL &&
                         log->methods != NULL && log->methods->control(log, FCNTL_REBASE, NULL) == SQLITE_OK &&
                         sqlite3_file_control(database, "main", FCNTL_REBASE, NULL) == SQLITE_OK);
}

static PyMethodDef methods[] = {
    {"private_view_vfs", private_view_vfs, METH_NOARGS, "Register the VFS of private views and return its name, or None."},
    {"rebase_view", rebase_view, METH_O, "Move an idle view to the latest commit. After False, the view must be closed."},
    {NULL, NULL, 0, NULL},
};

int add_private_views(PyObject *module) { return PyModule_AddFunctions(module, methods); }
