/* What puts the write-ahead log on disk. */
#ifndef FAUNA_SYNCS_H
#define FAUNA_SYNCS_H

#include "module.h"

int is_syncs(PyObject *object);

/* The disk begins with what is in the log, so that who waits for it later waits less: for a commit that one is going to wait for who
   has something else to do before.  Where a thread syncs, that has begun already.  A failure is met by the sync. */
void begin_to_write(PyObject *syncs);

#endif
