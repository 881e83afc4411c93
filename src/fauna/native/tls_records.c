#include "tls_records.h"

#include <dlfcn.h>

enum { RECORD_BYTES_MAX = 16 * 1024, CRYPTO_EX_INDEX_SSL = 0, SSL_ERROR_WANT_READ = 2 };

typedef void NewObject(void *parent, void *pointer, void *data, int index, long number, void *given);

static struct {
  int (*get_ex_new_index)(int kind, long number, void *given, NewObject *made, void *copied, void *freed);
  int (*read)(void *ssl, void *bytes, int size);
  int (*write)(void *ssl, const void *bytes, int size);
  int (*has_pending)(const void *ssl);
  int (*get_error)(const void *ssl, int result);
  void *(*get_rbio)(const void *ssl);
  void *(*get_wbio)(const void *ssl);
  int (*bio_read)(void *bio, void *bytes, int size);
  int (*bio_write)(void *bio, const void *bytes, int size);
  size_t (*bio_pending)(void *bio);
  void (*clear_error)(void);
} openssl;

static enum { NOT_LOOKED_FOR, FOUND, MISSING } library = NOT_LOOKED_FOR;
static PyTypeObject *TlsRecordsType;

int seal_records(TlsRecords *self, const unsigned char *bytes, size_t size, Buffer *records) {
  void *out = openssl.get_wbio(self->ssl);
  int written = 1;
  for (size_t done = 0; written > 0 && done < size; done += (size_t)written)
    written = openssl.write(self->ssl, bytes + done, size - done < RECORD_BYTES_MAX ? (int)(size - done) : RECORD_BYTES_MAX);
  size_t pending = openssl.bio_pending(out);
  records->size = 0;
  unsigned char *room = written > 0 ? buffer_room(records, pending) : NULL;
  if (room == NULL || openssl.bio_read(out, room, (int)pending) != (int)pending) {
    openssl.clear_error();
    return 0;
  }
  records->size = pending;
  return 1;
}

int open_records(TlsRecords *self, const unsigned char *records, size_t size, Buffer *plain) {
  void *in = openssl.get_rbio(self->ssl);
  int goes_on = openssl.bio_write(in, records, (int)size) == (int)size;
  /* A read that finds no record is costly, so it is avoided when all input is used up. */
  for (int got = 1; goes_on && got > 0 && (openssl.bio_pending(in) || openssl.has_pending(self->ssl));) {
    unsigned char *room = buffer_room(plain, RECORD_BYTES_MAX);
    got = room == NULL ? 0 : openssl.read(self->ssl, room, RECORD_BYTES_MAX);
    if (got > 0) plain->size += (size_t)got;
    else goes_on = room != NULL && openssl.get_error(self->ssl, got) == SSL_ERROR_WANT_READ;
  }
  if (!goes_on) openssl.clear_error();
  return goes_on;
}

int read_tls(TlsRecords **self, PyObject *given) {
  *self = Py_TYPE(given) == TlsRecordsType ? (TlsRecords *)given : NULL;
  return *self != NULL || given == Py_None || PyErr_Format(PyExc_ValueError, "expected TlsRecords or None") != NULL;
}

/* Python does not expose an object's SSL, but OpenSSL reports each one that it creates: CRYPTO_get_ex_new_index(3). */
static _Thread_local void *made_last;
static _Thread_local unsigned made_count;

static void note_made(void *parent, void *pointer, void *data, int index, long number, void *given) {
  (void)pointer, (void)data, (void)index, (void)number, (void)given;
  made_last = parent;
  made_count++;
}

static int has(void *loaded, const char *name, void *function) { return (*(void **)function = dlsym(loaded, name)) != NULL; }

static int has_functions(void *loaded) {
  return loaded != NULL && has(loaded, "CRYPTO_get_ex_new_index", &openssl.get_ex_new_index) && has(loaded, "SSL_read", &openssl.read) &&
         has(loaded, "SSL_write", &openssl.write) && has(loaded, "SSL_get_error", &openssl.get_error) &&
         has(loaded, "SSL_has_pending", &openssl.has_pending) &&
         has(loaded, "SSL_get_rbio", &openssl.get_rbio) && has(loaded, "SSL_get_wbio", &openssl.get_wbio) &&
         has(loaded, "BIO_read", &openssl.bio_read) && has(loaded, "BIO_write", &openssl.bio_write) &&
         has(loaded, "BIO_ctrl_pending", &openssl.bio_pending) && has(loaded, "ERR_clear_error", &openssl.clear_error);
}

static int has_library(void) {
  if (library == NOT_LOOKED_FOR) {
    int found = has_functions(library_of("_ssl")) && openssl.get_ex_new_index(CRYPTO_EX_INDEX_SSL, 0, NULL, note_made, NULL, NULL) >= 0;
    library = found ? FOUND : MISSING;
  }
  return library == FOUND;
}

/* with_records(wrap): the SSLObject that `wrap()` makes over two MemoryBIO, and its TlsRecords or None. */
static PyObject *with_records(PyObject *module, PyObject *wrap) {
  (void)module;
  int is_told = has_library();
  made_count = 0;
  PyObject *owner = PyObject_CallNoArgs(wrap);
  if (owner == NULL) return NULL;
  if (!is_told || made_count != 1) return Py_BuildValue("NO", owner, Py_None);
  void *ssl = made_last;
  TlsRecords *self = (TlsRecords *)PyType_GenericAlloc(TlsRecordsType, 0);
  if (self != NULL) {
    self->owner = Py_NewRef(owner);
    self->ssl = ssl;
  }
  return Py_BuildValue("NN", owner, self);
}

static void TlsRecords_dealloc(PyObject *object) {
  PyTypeObject *type = Py_TYPE(object);
  Py_DECREF(((TlsRecords *)object)->owner);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyMethodDef functions[] = {
    {"with_records", with_records, METH_O, "Return the SSLObject that a call creates, and its TlsRecords or None."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot slots[] = {{Py_tp_dealloc, TlsRecords_dealloc}, {0, NULL}};
static PyType_Spec spec = {"fauna.native.library.TlsRecords", sizeof(TlsRecords), 0,
                           Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, slots};

int add_tls_records(PyObject *module) {
  TlsRecordsType = (PyTypeObject *)PyType_FromSpec(&spec);
  return TlsRecordsType == NULL ? -1 : PyModule_AddFunctions(module, functions);
}
