/* The TLS of an `ssl.SSLObject`, for a thread without Python's lock: Python has set it up and shaken hands, and whoever has it at the
   time reads and writes its records.  It calls the OpenSSL that Python's `ssl` has loaded. */
#ifndef FAUNA_TLS_RECORDS_H
#define FAUNA_TLS_RECORDS_H

#include "module.h"

typedef struct {
  PyObject_HEAD
  PyObject *owner; /* the SSLObject, which keeps `ssl` */
  void *ssl;
} TlsRecords;

/* NULL for None; 0 with an exception set. */
int read_tls(TlsRecords **self, PyObject *given);

/* The records with these bytes, in `records`; 0: the line is broken. */
int seal_records(TlsRecords *self, const unsigned char *bytes, size_t size, Buffer *records);

/* Add what has become whole by these bytes of records to `plain`; 0: the line is broken after that, or has ended. */
int open_records(TlsRecords *self, const unsigned char *records, size_t size, Buffer *plain);

#endif
