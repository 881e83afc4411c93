/* A thread that serves the sockets which are lent to it, without Python's lock: what every kind of these begins with.

   Whatever it does not deal with ends that loan: the bytes are left for the event loop, whose bell is rung.  So no error is ever
   told from here. */
#ifndef FAUNA_WORKER_H
#define FAUNA_WORKER_H

#include "offload.h"
#include "threads.h"

enum { OFFLOADS_MAX = 256 };

typedef struct OffloadWorker OffloadWorker;

/* In the thread, when that line of the loan's may have something to read.  0: the loan is over. */
typedef int (*Serve)(OffloadWorker *self, Offload *offload, Line *line);

/* Once or more, when the loan is over; in any thread, without Python's lock. */
typedef void (*Leave)(Offload *offload);

struct OffloadWorker {
  PyObject_HEAD
  Serve serve;
  Leave leave;
  int poll, knock; /* knock: among what is polled, to end the thread */
  pid_t process;
  /* With the lock, which is never held while a client is served: */
  pthread_mutex_t lock;
  pthread_cond_t served;
  Thread thread;
  int closed, watchers;   /* watchers: so many wait for `served` */
  Offload *offloads[OFFLOADS_MAX]; /* referred to, until they are taken back; written with Python's lock too */
  int offload_count;
  const Offload *serving;
  Room room; /* the thread's */
};

/* 0 with an exception set; `free_worker` has to follow all the same. */
int begin_worker(OffloadWorker *self, Serve serve, Leave leave);

/* The loan, whose reference is taken; None: the thread takes no more. */
PyObject *accept_socket(OffloadWorker *self, Offload *offload);

/* The thread does not touch it any more; this waits for it.  0 with an exception set. */
int take_back(Offload *offload);

/* The thread ends, and loans that are left are over.  0: that is done already, or this is a fork, which has no thread. */
int close_worker(OffloadWorker *self);

/* The end of a type's own dealloc, which has closed it. */
void free_worker(OffloadWorker *self);

/* A method of every type of borrower. */
PyObject *Worker_offloads(PyObject *object, PyObject *nothing);

#endif
