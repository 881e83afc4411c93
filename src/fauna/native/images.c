#include "images.h"

int put_value(Buffer *out, PyObject *value) {
  Py_ssize_t size;
  char *bytes;
  PyTypeObject *type = Py_TYPE(value);
  if (type == &PyUnicode_Type) {
    const char *text = PyUnicode_AsUTF8AndSize(value, &size);
    if (text == NULL) return 0;
    put_text(out, text, (size_t)size);
  } else if (type == &PyLong_Type) {
    int64_t number = PyLong_AsLongLong(value);
    if (number == -1 && PyErr_Occurred()) return 0;
    put_integer(out, number);
  } else if (value == Py_None) {
    put_null(out);
  } else if (type == &PyFloat_Type) {
    put_real(out, PyFloat_AsDouble(value));
  } else {
    if (type != &PyBytes_Type || PyBytes_AsStringAndSize(value, &bytes, &size) < 0) return 0;
    put_bytes(out, bytes, (size_t)size);
  }
  return 1;
}

int put_tuple(Buffer *out, PyObject *values, PyObject *before, PyObject *unchanged) {
  Py_ssize_t count = PyTuple_Size(values);
  if (count < 0 || (before != NULL && PyTuple_Size(before) != count)) return 0;
  put_varint(out, (uint64_t)count);
  for (Py_ssize_t i = 0; i < count; i++) {
    PyObject *value = PyTuple_GetItem(values, i);
    if (!put_value(out, before != NULL && value == unchanged ? PyTuple_GetItem(before, i) : value)) return 0;
  }
  return 1;
}

void put_block_header(Buffer *out, const BlockHeader *header) {
  enum { HASH_BYTES = 32 };
  buffer_put(out, "\1", 1); /* version */
  put_varint(out, header->shard);
  put_varint(out, header->height);
  buffer_put(out, header->previous, HASH_BYTES);
  buffer_put(out, header->root, HASH_BYTES);
  put_varint(out, header->changes);
  put_varint(out, header->time_us);
  buffer_put(out, header->name, header->name_size);
  put_varint(out, header->user_size);
  buffer_put(out, header->user, header->user_size);
  buffer_put(out, "", 1); /* epoch */
  put_varint(out, header->schema);
}
