/* The TLS state of an `ssl.SSLObject`, for a thread without the GIL. Python sets it up and does the handshake; the current
   owner of the socket reads and writes its records, through the OpenSSL that Python's `ssl` has loaded. */
#ifndef FAUNA_TLS_RECORDS_H
#define FAUNA_TLS_RECORDS_H

#include "module.h"

typedef struct {
  PyObject_HEAD
  PyObject *owner; /* the SSLObject, which keeps `ssl` */
  void *ssl;
} TlsRecords;

/* Convert an argument, giving NULL for None. Return 0 with an exception set on failure. */
int read_tls(TlsRecords **self, PyObject *given);

/* Encrypt the bytes into `records`. Return 0 if the connection is broken. */
int seal_records(TlsRecords *self, const unsigned char *bytes, size_t size, Buffer *records);

/* Decrypt the records that these bytes complete, and append them to `plain`. Return 0 if the connection then is broken or
   closed. */
int open_records(TlsRecords *self, const unsigned char *records, size_t size, Buffer *plain);

#endif
