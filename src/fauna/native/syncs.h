/* Syncing of the write-ahead log. */
#ifndef FAUNA_SYNCS_H
#define FAUNA_SYNCS_H

#include "module.h"

int is_syncs(PyObject *object);

/* Start writeback of the log, to shorten the wait of a committer that has other work to do first. If a thread is syncing,
   writeback has already begun. A failure is reported by the sync. */
void begin_to_write(PyObject *syncs);

#endif
