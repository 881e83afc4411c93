#include "digest.h"

#include <dlfcn.h>

#include "module.h"

/* OpenSSL's SHA256_CTX has 112 bytes. */
typedef union {
  long long aligned;
  unsigned char bytes[256];
} State;

static int (*begin)(State *) = NULL;
static int (*update)(State *, const void *, size_t) = NULL;
static int (*finish)(unsigned char *, State *) = NULL;
static PyObject *constructor = NULL; /* hashlib's */

static int by_hashlib(unsigned char first, const void *a, size_t a_size, const void *b, size_t b_size, unsigned char *digest) {
  Buffer all = {0};
  buffer_put(&all, &first, 1);
  buffer_put(&all, a, a_size);
  buffer_put(&all, b, b_size);
  PyObject *hash = all.failed ? PyErr_NoMemory() : PyObject_CallFunction(constructor, "y#", (char *)all.data, (Py_ssize_t)all.size);
  PyObject *found = hash == NULL ? NULL : PyObject_CallMethod(hash, "digest", NULL);
  int known = found != NULL && PyBytes_Check(found) && PyBytes_Size(found) == DIGEST_BYTES;
  if (known) memcpy(digest, PyBytes_AsString(found), DIGEST_BYTES);
  else if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "a digest is 32 bytes");
  Py_XDECREF(found);
  Py_XDECREF(hash);
  buffer_free(&all);
  return known;
}

int sha256(unsigned char first, const void *a, size_t a_size, const void *b, size_t b_size, unsigned char *digest) {
  State state;
  if (finish == NULL) return by_hashlib(first, a, a_size, b, b_size, digest);
  begin(&state);
  update(&state, &first, 1);
  update(&state, a, a_size);
  if (b_size) update(&state, b, b_size);
  finish(digest, &state);
  return 1;
}

int hashes_without_python(void) {
  return finish != NULL;
}

static void look_in(void *library) {
  if (library == NULL) return;
  *(void **)&begin = dlsym(library, "SHA256_Init");
  *(void **)&update = dlsym(library, "SHA256_Update");
  if (begin != NULL && update != NULL) *(void **)&finish = dlsym(library, "SHA256_Final");
}

/* calls_openssl(asked): enable or disable direct calls of OpenSSL, and return whether they are in use. */
static PyObject *calls_openssl(PyObject *module, PyObject *asked) {
  (void)module;
  finish = NULL;
  if (PyObject_IsTrue(asked)) look_in(library_of("_hashlib"));
  return PyBool_FromLong(finish != NULL);
}

static PyMethodDef functions[] = {
    {"calls_openssl", calls_openssl, METH_O, "Enable or disable hashing without hashlib; return whether it is in use."},
    {NULL, NULL, 0, NULL},
};

int add_digests(PyObject *module) {
  PyObject *hashlib = PyImport_ImportModule("hashlib");
  constructor = hashlib == NULL ? NULL : PyObject_GetAttrString(hashlib, "sha256");
  Py_XDECREF(hashlib);
  if (constructor == NULL) return -1;
  Py_XDECREF(calls_openssl(module, Py_True));
  return PyModule_AddFunctions(module, functions);
}
