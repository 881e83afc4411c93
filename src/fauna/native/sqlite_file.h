/* Files as SQLite sees them: its sqlite3_file and sqlite3_io_methods, of which a log has those of version 1. */
#ifndef FAUNA_SQLITE_FILE_H
#define FAUNA_SQLITE_FILE_H

#include <stdint.h>

typedef struct Methods Methods;
typedef struct {
  const Methods *methods; /* NULL: it is not open */
} File;

struct Methods {
  int version;
  int (*close)(File *);
  int (*read)(File *, void *, int, int64_t);
  int (*write)(File *, const void *, int, int64_t);
  int (*truncate)(File *, int64_t);
  int (*sync)(File *, int);
  int (*size)(File *, int64_t *);
  int (*lock)(File *, int);
  int (*unlock)(File *, int);
  int (*is_reserved)(File *, int *);
  int (*control)(File *, int, void *);
  int (*sector_size)(File *);
  int (*characteristics)(File *);
};

/* For sqlite3_file_control, which then gives the file of a database, or that of its log. */
enum { FCNTL_FILE_POINTER = 7, FCNTL_JOURNAL_POINTER = 28 };
enum { SYNC_FULL = 3 }; /* F_FULLFSYNC where it exists, otherwise an ordinary sync */

#endif
