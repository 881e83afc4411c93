/* What a query node does for each row of a reply that it hands on: see that it is one.  `fauna.wire.relay.reply_end` reads all else. */
#include "module.h"

enum { HEADER = 4, PACKET_BYTES_MAX = 0xFFFFFF, END_OR_ERROR = 0xFE };

/* past_rows(data, position): where the packets end that are plainly rows, from `position` on; the last may go on beyond `data`. */
static PyObject *past_rows(PyObject *module, PyObject *const *given, Py_ssize_t number) {
  (void)module;
  char *bytes;
  Py_ssize_t end;
  if (number != 2) return PyErr_Format(PyExc_TypeError, "past_rows(data, position)");
  if (PyBytes_AsStringAndSize(given[0], &bytes, &end) < 0) return NULL;
  Py_ssize_t position = PyLong_AsSsize_t(given[1]);
  if (position < 0) return PyErr_Occurred() ? NULL : PyErr_Format(PyExc_ValueError, "no position in the data");
  while (position < end - HEADER) {
    const unsigned char *packet = (const unsigned char *)bytes + position;
    Py_ssize_t size = packet[0] | packet[1] << 8 | packet[2] << 16;
    if (size == PACKET_BYTES_MAX || packet[HEADER] >= END_OR_ERROR) break;
    position += HEADER + size;
  }
  return PyLong_FromSsize_t(position);
}

static PyMethodDef methods[] = {
    {"past_rows", (PyCFunction)(void (*)(void))past_rows, METH_FASTCALL, "Where the packets end that are plainly rows."},
    {NULL, NULL, 0, NULL},
};

int add_relayed_rows(PyObject *module) { return PyModule_AddFunctions(module, methods); }
