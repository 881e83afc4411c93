/* The interface of the SQLite that is built into apsw.

   SQLite gives every extension a function table that only grows at its end, so positions are stable across versions:
   https://sqlite.org/loadext.html
   The positions are counted from sqlite3ext.h; tests/native/test_sqlite_api.py checks them where that file is installed. */
#ifndef FAUNA_SQLITE_API_H
#define FAUNA_SQLITE_API_H

#include <stdint.h>

typedef struct sqlite3 sqlite3;
typedef struct sqlite3_stmt sqlite3_stmt;
typedef struct sqlite3_context sqlite3_context;
typedef struct sqlite3_value sqlite3_value;
typedef struct sqlite3_mutex sqlite3_mutex;
typedef void (*sqlite_function)(void);
typedef void (*sqlite_destructor)(void *);

extern const sqlite_function *sqlite_api;

enum { SQLITE_OK = 0, SQLITE_TOOBIG = 18, SQLITE_ROW = 100, SQLITE_DONE = 101 };
enum { SQLITE_INTEGER = 1, SQLITE_FLOAT = 2, SQLITE_TEXT = 3, SQLITE_BLOB = 4, SQLITE_NULL = 5 };
enum { SQLITE_UTF8 = 1, SQLITE_DETERMINISTIC = 0x800, SQLITE_INNOCUOUS = 0x200000, SQLITE_PREPARE_PERSISTENT = 1 };
#define SQLITE_STATIC ((sqlite_destructor)0)
#define SQLITE_TRANSIENT ((sqlite_destructor)-1)

#define AT(place, result, ...) ((result (*)(__VA_ARGS__))sqlite_api[place])

#define sqlite3_aggregate_context AT(0, void *, sqlite3_context *, int)
#define sqlite3_bind_blob64 AT(193, int, sqlite3_stmt *, int, const void *, uint64_t, sqlite_destructor)
#define sqlite3_bind_double AT(3, int, sqlite3_stmt *, int, double)
#define sqlite3_bind_int64 AT(5, int, sqlite3_stmt *, int, int64_t)
#define sqlite3_bind_null AT(6, int, sqlite3_stmt *, int)
#define sqlite3_bind_parameter_count AT(7, int, sqlite3_stmt *)
#define sqlite3_bind_text64 AT(194, int, sqlite3_stmt *, int, const char *, uint64_t, sqlite_destructor, unsigned char)
#define sqlite3_bind_value AT(12, int, sqlite3_stmt *, int, const sqlite3_value *)
#define sqlite3_changes64 AT(253, int64_t, sqlite3 *)
#define sqlite3_clear_bindings AT(118, int, sqlite3_stmt *)
#define sqlite3_column_blob AT(19, const void *, sqlite3_stmt *, int)
#define sqlite3_column_bytes AT(20, int, sqlite3_stmt *, int)
#define sqlite3_column_count AT(22, int, sqlite3_stmt *)
#define sqlite3_column_double AT(27, double, sqlite3_stmt *, int)
#define sqlite3_column_int64 AT(29, int64_t, sqlite3_stmt *, int)
#define sqlite3_column_text AT(36, const unsigned char *, sqlite3_stmt *, int)
#define sqlite3_column_type AT(38, int, sqlite3_stmt *, int)
/* For the connection's only user: reading the returned value takes no lock, unlike each `sqlite3_column_` call. */
#define sqlite3_column_value AT(39, sqlite3_value *, sqlite3_stmt *, int)
#define sqlite3_create_collation_v2 \
  AT(126, int, sqlite3 *, const char *, int, void *, int (*)(void *, int, const void *, int, const void *), sqlite_destructor)
#define sqlite3_create_function_v2 \
  AT(162, int, sqlite3 *, const char *, int, int, void *, void (*)(sqlite3_context *, int, sqlite3_value **), \
     void (*)(sqlite3_context *, int, sqlite3_value **), void (*)(sqlite3_context *), sqlite_destructor)
#define sqlite3_create_module_v2 AT(119, int, sqlite3 *, const char *, const void *, void *, sqlite_destructor)
#define sqlite3_create_window_function \
  AT(239, int, sqlite3 *, const char *, int, int, void *, void (*)(sqlite3_context *, int, sqlite3_value **), \
     void (*)(sqlite3_context *), void (*)(sqlite3_context *), void (*)(sqlite3_context *, int, sqlite3_value **), sqlite_destructor)
#define sqlite3_db_handle AT(49, sqlite3 *, sqlite3_stmt *)
#define sqlite3_db_mutex AT(164, sqlite3_mutex *, sqlite3 *)
#define sqlite3_declare_vtab AT(50, int, sqlite3 *, const char *)
#define sqlite3_errmsg AT(53, const char *, sqlite3 *)
#define sqlite3_extended_errcode AT(166, int, sqlite3 *)
#define sqlite3_file_control AT(127, int, sqlite3 *, const char *, int, void *)
#define sqlite3_finalize AT(57, int, sqlite3_stmt *)
#define sqlite3_free AT(58, void, void *)
#define sqlite3_get_autocommit AT(60, int, sqlite3 *)
#define sqlite3_get_auxdata AT(61, void *, sqlite3_context *, int)
#define sqlite3_last_insert_rowid AT(65, int64_t, sqlite3 *)
#define sqlite3_libversion_number AT(67, int, void)
#define sqlite3_mprintf AT(69, char *, const char *, ...)
#define sqlite3_mutex_enter AT(131, void, sqlite3_mutex *)
#define sqlite3_mutex_leave AT(133, void, sqlite3_mutex *)
#define sqlite3_mutex_try AT(134, int, sqlite3_mutex *)
#define sqlite3_next_stmt AT(152, sqlite3_stmt *, sqlite3 *, sqlite3_stmt *)
#define sqlite3_prepare_v3 AT(217, int, sqlite3 *, const char *, int, unsigned, sqlite3_stmt **, const char **)
#define sqlite3_progress_handler AT(75, void, sqlite3 *, int, int (*)(void *), void *)
#define sqlite3_reset AT(77, int, sqlite3_stmt *)
#define sqlite3_result_blob64 AT(201, void, sqlite3_context *, const void *, uint64_t, sqlite_destructor)
#define sqlite3_result_double AT(79, void, sqlite3_context *, double)
#define sqlite3_result_error AT(80, void, sqlite3_context *, const char *, int)
#define sqlite3_result_error_nomem AT(137, void, sqlite3_context *)
#define sqlite3_result_error_toobig AT(138, void, sqlite3_context *)
#define sqlite3_result_int64 AT(83, void, sqlite3_context *, int64_t)
#define sqlite3_result_null AT(84, void, sqlite3_context *)
#define sqlite3_result_text64 AT(202, void, sqlite3_context *, const char *, uint64_t, sqlite_destructor, unsigned char)
#define sqlite3_result_value AT(89, void, sqlite3_context *, sqlite3_value *)
#define sqlite3_rollback_hook AT(90, void *, sqlite3 *, void (*)(void *), void *)
#define sqlite3_set_auxdata AT(92, void, sqlite3_context *, int, void *, sqlite_destructor)
#define sqlite3_step AT(94, int, sqlite3_stmt *)
#define sqlite3_stmt_busy AT(184, int, sqlite3_stmt *)
#define sqlite3_stmt_readonly AT(185, int, sqlite3_stmt *)
#define sqlite3_stmt_status AT(170, int, sqlite3_stmt *, int, int)
#define sqlite3_trace_v2 AT(214, int, sqlite3 *, unsigned, int (*)(unsigned, void *, void *, void *), void *)
#define sqlite3_uri_boolean AT(187, int, const char *, const char *, int)
#define sqlite3_user_data AT(101, void *, sqlite3_context *)
#define sqlite3_value_blob AT(102, const void *, sqlite3_value *)
#define sqlite3_value_bytes AT(103, int, sqlite3_value *)
#define sqlite3_value_double AT(105, double, sqlite3_value *)
#define sqlite3_value_int64 AT(107, int64_t, sqlite3_value *)
#define sqlite3_value_text AT(109, const unsigned char *, sqlite3_value *)
#define sqlite3_value_type AT(113, int, sqlite3_value *)
#define sqlite3_vfs_find AT(141, void *, const char *)
#define sqlite3_vfs_register AT(142, int, void *, int)
#define sqlite3_vtab_collation AT(224, const char *, void *, int)

#endif
