/* The counters of a latency histogram; see fauna.metrics.latency. The GIL serializes their writers. */
#include "durations.h"

#include <stddef.h>
#include <structmember.h>

typedef struct Histogram {
  PyObject_HEAD
  struct Histogram *parent; /* counts the same statements; it has no parent itself */
  double last_s;
  unsigned long long total_us, max_us, buckets[DURATION_SLOTS];
} Histogram;

static PyTypeObject *HistogramType;

static void add(Histogram *self, unsigned long long us, unsigned long long count, double now_s) {
  int bucket = slot_of(us);
  for (; self != NULL; self = self->parent) {
    self->buckets[bucket] += count;
    self->total_us += us * count;
    self->last_s = now_s;
    if (us > self->max_us) self->max_us = us;
  }
}

static PyObject *Histogram_add(PyObject *self, PyObject *arguments) {
  unsigned long long us, count;
  double now_s;
  if (!PyArg_ParseTuple(arguments, "KKd", &us, &count, &now_s)) return NULL;
  add((Histogram *)self, us, count, now_s);
  Py_RETURN_NONE;
}

static PyObject *Histogram_add_since(PyObject *self, PyObject *began) {
  double began_s = PyFloat_AsDouble(began);
  if (PyErr_Occurred()) return NULL;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  double now_s = (double)now.tv_sec + (double)now.tv_nsec / 1e9;
  unsigned long long us = now_s > began_s ? (unsigned long long)((now_s - began_s) * 1e6) : 0;
  add((Histogram *)self, us, 1, now_s);
  return PyLong_FromUnsignedLongLong(us);
}

static PyObject *Histogram_buckets(PyObject *self, void *nothing) {
  (void)nothing;
  PyObject *list = PyList_New(DURATION_SLOTS);
  for (int i = 0; list != NULL && i < DURATION_SLOTS; i++) {
    PyObject *count = PyLong_FromUnsignedLongLong(((Histogram *)self)->buckets[i]);
    if (count == NULL || PyList_SetItem(list, i, count) < 0) Py_CLEAR(list);
  }
  return list;
}

static PyObject *Histogram_new(PyTypeObject *type, PyObject *arguments, PyObject *named) {
  Histogram *parent = NULL;
  if (!PyArg_ParseTuple(arguments, "|O!", HistogramType, &parent)) return NULL;
  Histogram *self = (Histogram *)PyType_GenericNew(type, arguments, named);
  if (self != NULL) self->parent = (Histogram *)Py_XNewRef((PyObject *)parent);
  return (PyObject *)self;
}

static void Histogram_dealloc(PyObject *self) {
  PyTypeObject *type = Py_TYPE(self);
  Py_XDECREF((PyObject *)((Histogram *)self)->parent);
  PyObject_Free(self);
  Py_DECREF(type);
}

static PyMethodDef methods[] = {
    {"add", Histogram_add, METH_VARARGS, "add(duration_us, count, now_s): add `count` statements of this duration."},
    {"add_since", Histogram_add_since, METH_O, "Add a statement that began at this `time.time()`; return its microseconds."},
    {NULL, NULL, 0, NULL},
};
static PyMemberDef members[] = {
    {"last_s", T_DOUBLE, offsetof(Histogram, last_s), 0, "The time of the latest addition."},
    {"total_us", T_ULONGLONG, offsetof(Histogram, total_us), READONLY, "The sum of the durations."},
    {"max_us", T_ULONGLONG, offsetof(Histogram, max_us), READONLY, "The longest duration."},
    {NULL, 0, 0, 0, NULL},
};
static PyGetSetDef getters[] = {{"buckets", Histogram_buckets, NULL, "The count of each bucket.", NULL}, {NULL, NULL, NULL, NULL, NULL}};
static PyType_Slot slots[] = {
    {Py_tp_new, Histogram_new}, {Py_tp_dealloc, Histogram_dealloc}, {Py_tp_methods, methods},
    {Py_tp_members, members},   {Py_tp_getset, getters},            {0, NULL},
};
static PyType_Spec spec = {"fauna.native.library.Histogram", sizeof(Histogram), 0, Py_TPFLAGS_DEFAULT, slots};

int add_histograms(PyObject *module) {
  HistogramType = (PyTypeObject *)PyType_FromSpec(&spec);
  return HistogramType == NULL ? -1 : PyModule_AddObjectRef(module, "Histogram", (PyObject *)HistogramType);
}
