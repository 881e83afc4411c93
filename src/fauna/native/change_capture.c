/* Change capture for a statement that changes many rows of one table: a pre-update hook that encodes them for the block.

   apsw passes each row to the hook. A row that C cannot handle goes to a Python callable, after the earlier rows have been
   flushed. */
#include "images.h"

enum { HANDED_ON_BYTES = 256 * 1024, HANDED_ON_ROWS = 4096 };
enum { INSERT = 1, UPDATE = 2, DELETE = 3 };

typedef struct {
  PyObject_HEAD
  PyObject *take, *otherwise; /* take(table, changes, payload, first, last, ordered) */
  PyObject *unchanged;        /* stands for a value that an UPDATE leaves */
  PyObject *table, *changes;  /* NULL: no table is being captured */
  PyObject *name_of_table, *name_of_op, *name_of_rowid, *name_of_rowid_new, *name_of_old, *name_of_new, *name_of_update;
  char *head;
  Py_ssize_t head_size;
  int64_t first, last;
  int ordered;
  Py_ssize_t images_left; /* so many further changes carry their new values */
  Buffer change, out;
} ChangeCapture;

static void clear(ChangeCapture *self) {
  self->out.size = 0;
  self->ordered = 1;
  self->out.failed = self->change.failed = 0;
}

/* Flush the captured rows to `take`. Return -1 with an exception set on failure. */
static int hand_on(ChangeCapture *self) {
  if (self->table == NULL || PyList_Size(self->changes) == 0) return 0;
  PyObject *changes = self->changes;
  self->changes = PyList_New(0);
  PyObject *taken = self->changes == NULL ? NULL
                                          : PyObject_CallFunction(self->take, "OOy#LLi", self->table, changes, (char *)self->out.data,
                                                                  (Py_ssize_t)self->out.size, (long long)self->first,
                                                                  (long long)self->last, self->ordered);
  Py_DECREF(changes);
  clear(self);
  if (taken == NULL) return -1;
  Py_DECREF(taken);
  return 0;
}

static int64_t number_of(PyObject *update, PyObject *name) {
  PyObject *value = PyObject_GetAttr(update, name);
  int64_t number = value == NULL ? -1 : PyLong_AsLongLong(value);
  Py_XDECREF(value);
  return number;
}

/* Encode a change. `image` receives a reference to the row's new values, or NULL for a DELETE. */
static int put_change(ChangeCapture *self, PyObject *update, PyObject *op, int64_t rowid, PyObject **image) {
  Buffer *change = &self->change;
  int kind = PyUnicode_CompareWithASCIIString(op, "UPDATE") == 0   ? UPDATE
             : PyUnicode_CompareWithASCIIString(op, "DELETE") == 0 ? DELETE
                                                                   : INSERT;
  unsigned char first = (unsigned char)kind;
  change->size = 0;
  buffer_put(change, &first, 1);
  buffer_put(change, self->head, (size_t)self->head_size);
  put_zigzag(change, rowid);
  size_t begin = change->size, middle;
  PyObject *old = kind == INSERT ? NULL : PyObject_GetAttr(update, self->name_of_old);
  PyObject *new = kind == DELETE ? NULL : PyObject_GetAttr(update, kind == UPDATE ? self->name_of_update : self->name_of_new);
  int put = !PyErr_Occurred() && (old == NULL || put_tuple(change, old, NULL, NULL));
  middle = change->size;
  put = put && (new == NULL || put_tuple(change, new, old, self->unchanged)) && !change->failed;
  Py_XDECREF(old);
  *image = new;
  if (!put) return 0;
  if (kind == UPDATE && change->size - middle == middle - begin &&
      memcmp(change->data + begin, change->data + middle, middle - begin) == 0)
    return 1; /* the row is unchanged */
  put_varint(&self->out, change->size);
  buffer_put(&self->out, change->data, change->size);
  return !self->out.failed;
}

/* Return 1 if the row is captured, 0 if Python must do it, or -1 with an exception set. */
static int note_row(ChangeCapture *self, PyObject *update) {
  PyObject *table = PyObject_GetAttr(update, self->name_of_table);
  int mine = table != NULL && PyUnicode_Compare(table, self->table) == 0;
  Py_XDECREF(table);
  int64_t rowid = mine ? number_of(update, self->name_of_rowid) : 0;
  if (PyErr_Occurred()) return -1;
  if (!mine || rowid != number_of(update, self->name_of_rowid_new)) return 0;
  PyObject *op = PyObject_GetAttr(update, self->name_of_op), *key = PyLong_FromLongLong(rowid), *change = NULL, *image = NULL;
  size_t size = self->out.size;
  int change_capture = 0;
  if (op != NULL && key != NULL && put_change(self, update, op, rowid, &image))
    change = PyTuple_Pack(6, self->table, op, key, key, Py_None, self->images_left-- > 0 && image != NULL ? image : Py_None);
  Py_XDECREF(image);
  if (change != NULL) change_capture = PyList_Append(self->changes, change) == 0;
  Py_XDECREF(op);
  Py_XDECREF(key);
  Py_XDECREF(change);
  if (!change_capture) {
    self->out.size = size;
    PyErr_Clear(); /* the Python fallback reports the error */
    return 0;
  }
  if (PyList_Size(self->changes) == 1) self->first = rowid;
  else if (rowid <= self->last) self->ordered = 0;
  self->last = rowid;
  return 1;
}

/* The pre-update hook. */
static PyObject *ChangeCapture_note(PyObject *object, PyObject *update) {
  ChangeCapture *self = (ChangeCapture *)object;
  int change_capture = self->table == NULL ? 0 : note_row(self, update);
  if (change_capture < 0) return NULL;
  if (change_capture) {
    if (self->out.size >= HANDED_ON_BYTES || PyList_Size(self->changes) >= HANDED_ON_ROWS)
      if (hand_on(self) < 0) return NULL;
    Py_RETURN_NONE;
  }
  if (hand_on(self) < 0) return NULL;
  return PyObject_CallFunctionObjArgs(self->otherwise, update, NULL);
}

/* begin(table, name, images=0): start capturing the rows of this table. `name` is its encoded name. The first `images`
   changes carry their new values. */
static PyObject *ChangeCapture_begin(PyObject *object, PyObject *arguments) {
  ChangeCapture *self = (ChangeCapture *)object;
  PyObject *table;
  const char *name;
  Py_ssize_t size, images = 0;
  if (!PyArg_ParseTuple(arguments, "Uy#|n", &table, &name, &size, &images)) return NULL;
  char *head = malloc((size_t)size + 1);
  PyObject *changes = PyList_New(0);
  if (head == NULL || changes == NULL) {
    free(head);
    Py_XDECREF(changes);
    return PyErr_NoMemory();
  }
  memcpy(head, name, (size_t)size);
  free(self->head);
  self->head = head;
  self->head_size = size;
  self->images_left = images;
  Py_XDECREF(self->changes);
  self->changes = changes;
  PyObject *before = self->table;
  self->table = Py_NewRef(table);
  Py_XDECREF(before);
  clear(self);
  Py_RETURN_NONE;
}

/* end(kept): stop capturing, and flush or discard the captured rows. */
static PyObject *ChangeCapture_end(PyObject *object, PyObject *kept) {
  ChangeCapture *self = (ChangeCapture *)object;
  int failed = kept == Py_True && hand_on(self) < 0;
  Py_CLEAR(self->table);
  Py_CLEAR(self->changes);
  clear(self);
  buffer_free(&self->out);
  if (failed) return NULL;
  Py_RETURN_NONE;
}

static int ChangeCapture_init(PyObject *object, PyObject *arguments, PyObject *named) {
  ChangeCapture *self = (ChangeCapture *)object;
  PyObject *take, *otherwise, *unchanged;
  if (named != NULL || self->take != NULL || !PyArg_ParseTuple(arguments, "OOO", &take, &otherwise, &unchanged)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "ChangeCapture(take, otherwise, unchanged), once");
    return -1;
  }
  self->take = Py_NewRef(take);
  self->otherwise = Py_NewRef(otherwise);
  self->unchanged = Py_NewRef(unchanged);
  self->name_of_table = PyUnicode_InternFromString("table_name");
  self->name_of_op = PyUnicode_InternFromString("op");
  self->name_of_rowid = PyUnicode_InternFromString("rowid");
  self->name_of_rowid_new = PyUnicode_InternFromString("rowid_new");
  self->name_of_old = PyUnicode_InternFromString("old");
  self->name_of_new = PyUnicode_InternFromString("new");
  self->name_of_update = PyUnicode_InternFromString("update");
  return PyErr_Occurred() ? -1 : 0;
}

static int ChangeCapture_traverse(PyObject *object, visitproc visit, void *arg) {
  ChangeCapture *self = (ChangeCapture *)object;
  Py_VISIT(Py_TYPE(object));
  Py_VISIT(self->take);
  Py_VISIT(self->otherwise);
  Py_VISIT(self->changes);
  return 0;
}

static int ChangeCapture_clear(PyObject *object) {
  ChangeCapture *self = (ChangeCapture *)object;
  Py_CLEAR(self->take);
  Py_CLEAR(self->otherwise);
  Py_CLEAR(self->table);
  Py_CLEAR(self->changes);
  return 0;
}

static void ChangeCapture_dealloc(PyObject *object) {
  ChangeCapture *self = (ChangeCapture *)object;
  PyTypeObject *type = Py_TYPE(object);
  PyObject_GC_UnTrack(object);
  ChangeCapture_clear(object);
  Py_XDECREF(self->unchanged);
  Py_XDECREF(self->name_of_table);
  Py_XDECREF(self->name_of_op);
  Py_XDECREF(self->name_of_rowid);
  Py_XDECREF(self->name_of_rowid_new);
  Py_XDECREF(self->name_of_old);
  Py_XDECREF(self->name_of_new);
  Py_XDECREF(self->name_of_update);
  free(self->head);
  buffer_free(&self->change);
  buffer_free(&self->out);
  PyObject_GC_Del(object);
  Py_DECREF(type);
}

static PyMethodDef ChangeCapture_methods[] = {
    {"note", ChangeCapture_note, METH_O, "The pre-update hook."},
    {"begin", ChangeCapture_begin, METH_VARARGS, "Start capturing the rows of a table."},
    {"end", ChangeCapture_end, METH_O, "Stop capturing, and flush or discard the captured rows."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot ChangeCapture_slots[] = {
    {Py_tp_init, ChangeCapture_init},         {Py_tp_dealloc, ChangeCapture_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_traverse, ChangeCapture_traverse}, {Py_tp_clear, ChangeCapture_clear},     {Py_tp_methods, ChangeCapture_methods},
    {0, NULL},
};
static PyType_Spec ChangeCapture_spec = {"fauna.native.library.ChangeCapture", sizeof(ChangeCapture), 0, Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
                                  ChangeCapture_slots};

int add_change_capture(PyObject *module) { return add_type(module, "ChangeCapture", &ChangeCapture_spec); }
