/* A read-only virtual table whose rows are those of a query on another connection.

   Python plans each scan and chooses the query; the values then pass from one connection to the other without it. The protocol
   is in `library.pyi`. An exception of a Python method stays set for the caller of SQLite. */
#include "callback.h"

enum { SQLITE_ERROR = 1, SQLITE_NOMEM = 7, SQLITE_CONSTRAINT = 19 };

/* SQLite's structures, which only grow at their ends: https://sqlite.org/vtab.html */
typedef struct {
  int constraint_count;
  struct { int column; unsigned char op, usable; int term; } *constraints;
  int order_count;
  struct { int column; unsigned char descending; } *order;
  struct { int argument; unsigned char omit; } *usage;
  int number;
  char *text;
  int frees_text, is_ordered;
  double cost;
  int64_t rows;
  int flags;
  uint64_t used;
} IndexInfo;

typedef struct {
  const void *module;
  int references;
  char *problem;
  PyObject *object; /* borrowed from the module */
} Table;

typedef struct {
  Table *table;
  PyObject *object, *query; /* `query` is the (connection, text) that `statement` was prepared from */
  sqlite3_stmt *statement;
  int has_ended;
} Cursor;

static int connect_table(sqlite3 *database, void *object, int count, const char *const *names, Table **table, char **problem) {
  (void)count, (void)names, (void)problem;
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *declaration = PyObject_GetAttrString(object, "declaration");
  const char *text = declaration == NULL ? NULL : PyUnicode_AsUTF8AndSize(declaration, NULL);
  int code = text == NULL ? SQLITE_ERROR : sqlite3_declare_vtab(database, text);
  Py_XDECREF(declaration);
  PyGILState_Release(state);
  if (code != SQLITE_OK) return code;
  if ((*table = calloc(1, sizeof **table)) == NULL) return SQLITE_NOMEM;
  (*table)->object = object;
  return SQLITE_OK;
}

static int disconnect_table(Table *table) {
  free(table);
  return SQLITE_OK;
}

static int append(PyObject *list, PyObject *item) {
  int appended = item != NULL && PyList_Append(list, item) == 0;
  Py_XDECREF(item);
  return appended;
}

static PyObject *ask_for_plan(Table *table, IndexInfo *info) {
  PyObject *constraints = PyList_New(0), *order = PyList_New(0), *plan = NULL;
  int listed = constraints != NULL && order != NULL;
  for (int i = 0; listed && i < info->constraint_count; i++)
    if (info->constraints[i].usable)
      listed = append(constraints, Py_BuildValue("iiiz", i, info->constraints[i].column, info->constraints[i].op, sqlite3_vtab_collation(info, i)));
  for (int i = 0; listed && i < info->order_count; i++) listed = append(order, Py_BuildValue("ii", info->order[i].column, info->order[i].descending));
  if (listed) plan = PyObject_CallMethod(table->object, "plan", "OOK", constraints, order, (unsigned long long)info->used);
  Py_XDECREF(constraints);
  Py_XDECREF(order);
  return plan;
}

static int take_plan(PyObject *plan, IndexInfo *info) {
  const char *text;
  PyObject *chosen;
  long long rows;
  if (plan == Py_None) return SQLITE_CONSTRAINT;
  if (plan == NULL || !PyArg_ParseTuple(plan, "sO!pdL", &text, &PyList_Type, &chosen, &info->is_ordered, &info->cost, &rows)) return SQLITE_ERROR;
  for (Py_ssize_t i = 0; i < PyList_Size(chosen); i++) {
    long number = PyLong_AsLong(PyList_GetItem(chosen, i));
    if (number < 0 || number >= info->constraint_count) return SQLITE_ERROR;
    info->usage[number].argument = (int)i + 1;
  }
  info->rows = rows, info->frees_text = 1;
  return (info->text = sqlite3_mprintf("%s", text)) == NULL ? SQLITE_NOMEM : SQLITE_OK;
}

static int best_index(Table *table, IndexInfo *info) {
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *plan = PyErr_Occurred() ? NULL : ask_for_plan(table, info);
  int code = take_plan(plan, info);
  Py_XDECREF(plan);
  PyGILState_Release(state);
  return code;
}

static int open_cursor(Table *table, Cursor **cursor) {
  (void)table;
  return (*cursor = calloc(1, sizeof **cursor)) == NULL ? SQLITE_NOMEM : SQLITE_OK;
}

static int close_cursor(Cursor *cursor) {
  sqlite3_finalize(cursor->statement);
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *raised = PyErr_GetRaisedException();
  PyObject *closed = cursor->object == NULL ? Py_NewRef(Py_None) : PyObject_CallMethod(cursor->object, "close", NULL);
  if (closed == NULL) PyErr_WriteUnraisable(cursor->object);
  Py_XDECREF(closed);
  Py_XDECREF(cursor->query);
  Py_XDECREF(cursor->object);
  PyErr_SetRaisedException(raised);
  PyGILState_Release(state);
  free(cursor);
  return SQLITE_OK;
}

static int fail(Cursor *cursor, sqlite3 *other, int code) {
  sqlite3_free(cursor->table->problem);
  cursor->table->problem = sqlite3_mprintf("%s", sqlite3_errmsg(other));
  return code;
}

static int next_row(Cursor *cursor) {
  int code = sqlite3_step(cursor->statement);
  cursor->has_ended = code != SQLITE_ROW;
  return code == SQLITE_ROW || code == SQLITE_DONE ? SQLITE_OK : fail(cursor, sqlite3_db_handle(cursor->statement), code);
}

static PyObject *ask_for_query(Cursor *cursor, const char *plan, int count, sqlite3_value **arguments) {
  if (cursor->object == NULL && (cursor->object = PyObject_CallMethod(cursor->table->object, "open", NULL)) == NULL) return NULL;
  PyObject *integers = PyList_New(0);
  for (int i = 0; integers != NULL && i < count; i++) {
    int is_integer = sqlite3_value_type(arguments[i]) == SQLITE_INTEGER;
    if (!append(integers, is_integer ? PyLong_FromLongLong(sqlite3_value_int64(arguments[i])) : Py_NewRef(Py_None))) Py_CLEAR(integers);
  }
  return integers == NULL ? NULL : PyObject_CallMethod(cursor->object, "query", "sN", plan, integers);
}

/* Prepare the query, unless it is the same object as in the previous scan. Nobody else uses its connection. */
static int prepare_query(Cursor *cursor, PyObject *query) {
  PyObject *connection;
  const char *text;
  if (query == cursor->query) return SQLITE_OK;
  sqlite3 *other = PyArg_ParseTuple(query, "Os", &connection, &text) ? database_of(connection) : NULL;
  if (other == NULL) return SQLITE_ERROR;
  sqlite3_finalize(cursor->statement);
  Py_CLEAR(cursor->query);
  int code = sqlite3_prepare_v3(other, text, -1, 0, &cursor->statement, NULL);
  if (code != SQLITE_OK) return fail(cursor, other, code);
  cursor->query = Py_NewRef(query);
  return SQLITE_OK;
}

static int filter(Cursor *cursor, int number, const char *plan, int count, sqlite3_value **arguments) {
  (void)number;
  sqlite3_reset(cursor->statement);
  cursor->has_ended = 1;
  PyGILState_STATE state = PyGILState_Ensure();
  PyObject *query = PyErr_Occurred() ? NULL : ask_for_query(cursor, plan, count, arguments);
  int has_rows = query != Py_None, code = query == NULL ? SQLITE_ERROR : has_rows ? prepare_query(cursor, query) : SQLITE_OK;
  Py_XDECREF(query);
  PyGILState_Release(state);
  if (code != SQLITE_OK || !has_rows) return code;
  for (int i = 0; code == SQLITE_OK && i < count && i < sqlite3_bind_parameter_count(cursor->statement); i++)
    code = sqlite3_bind_value(cursor->statement, i + 1, arguments[i]);
  return code == SQLITE_OK ? next_row(cursor) : code;
}

static int has_ended(Cursor *cursor) { return cursor->has_ended; }

static int column(Cursor *cursor, sqlite3_context *context, int place) {
  sqlite3_result_value(context, sqlite3_column_value(cursor->statement, place + 1));
  return SQLITE_OK;
}

static int rowid(Cursor *cursor, int64_t *found) {
  *found = sqlite3_column_int64(cursor->statement, 0);
  return SQLITE_OK;
}

#define METHOD(function) ((sqlite_function)function)

/* A module of version 1. Without a method to create tables, its only table has the module's name. */
static const struct {
  int version;
  sqlite_function methods[19];
} MODULE = {1, {NULL, METHOD(connect_table), METHOD(best_index), METHOD(disconnect_table), NULL, METHOD(open_cursor), METHOD(close_cursor),
                METHOD(filter), METHOD(next_row), METHOD(has_ended), METHOD(column), METHOD(rowid)}};

static void release(void *object) {
  PyGILState_STATE state = PyGILState_Ensure();
  Py_DECREF((PyObject *)object);
  PyGILState_Release(state);
}

static PyObject *create_forwarding_table(PyObject *module, PyObject *arguments) {
  (void)module;
  PyObject *connection, *table;
  const char *name;
  int code;
  sqlite3 *database = PyArg_ParseTuple(arguments, "OsO", &connection, &name, &table) ? database_of(connection) : NULL;
  if (database == NULL) return NULL;
  Py_INCREF(table); /* SQLite releases it, even if the call fails */
  Py_BEGIN_ALLOW_THREADS
  code = sqlite3_create_module_v2(database, name, &MODULE, table, release);
  Py_END_ALLOW_THREADS
  return code == SQLITE_OK ? Py_NewRef(Py_None) : PyErr_NoMemory();
}

static PyMethodDef functions[] = {
    {"create_forwarding_table", create_forwarding_table, METH_VARARGS, "Create a virtual table that reads another connection."},
    {NULL, NULL, 0, NULL},
};

int add_forwarding_tables(PyObject *module) { return PyModule_AddFunctions(module, functions); }
