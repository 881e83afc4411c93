/* The base of every worker thread that serves offloaded sockets without the GIL.

   Anything that the thread cannot handle ends the offload: it leaves the bytes to the event loop and signals the loop's
   notifier. The thread therefore never reports an error itself. */
#ifndef FAUNA_WORKER_H
#define FAUNA_WORKER_H

#include "offload.h"
#include "threads.h"

enum { OFFLOADS_MAX = 256 };

typedef struct OffloadWorker OffloadWorker;

/* Called in the thread when this connection of the offload may be ready. Returns 0 to end the offload. */
typedef int (*Serve)(OffloadWorker *self, Offload *offload, Line *line);

/* Called at least once when the offload is over, in any thread and without the GIL. */
typedef void (*Leave)(Offload *offload);

struct OffloadWorker {
  PyObject_HEAD
  Serve serve;
  Leave leave;
  int poll, knock; /* knock: a polled descriptor that stops the thread */
  pid_t process;
  /* Guarded by the lock, which is never held while a client is served: */
  pthread_mutex_t lock;
  pthread_cond_t served;
  Thread thread;
  int closed, watchers;   /* watchers: the number of waiters for `served` */
  Offload *offloads[OFFLOADS_MAX]; /* owned references until taken back; writes also hold the GIL */
  int offload_count;
  const Offload *serving;
  Room room; /* used only by the thread */
};

/* Initialize a worker. Return 0 with an exception set on failure; `free_worker` must be called either way. */
int begin_worker(OffloadWorker *self, Serve serve, Leave leave);

/* Steal the reference to the offload and return it, or None if the thread accepts no more. */
PyObject *accept_socket(OffloadWorker *self, Offload *offload);

/* Change the epoll events for which a line is served, initially EPOLLIN. Only `serve` may call this, for `client` or `server`.
   Return 0 on failure, as
   when the offload is being taken back. */
int poll_for(OffloadWorker *self, const Offload *offload, const Line *line, uint32_t events);

/* Wait until the thread no longer uses the offload. Return 0 with an exception set on failure. */
int take_back(Offload *offload);

/* Stop the thread and end its offloads. Return 0 if it is already closed, or in a forked child, which has no thread. */
int close_worker(OffloadWorker *self);

/* The last step of a subtype's dealloc, after it has closed the worker. */
void free_worker(OffloadWorker *self);

/* A method of every worker type. */
PyObject *Worker_offloads(PyObject *object, PyObject *nothing);

#endif
