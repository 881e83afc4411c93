/* A thread that serves the sockets which are lent to it, without Python's lock: what every kind of these begins with.

   Whatever it does not deal with ends that loan: the bytes are left for the event loop, whose bell is rung.  So no error is ever
   told from here. */
#ifndef FAUNA_BORROWER_H
#define FAUNA_BORROWER_H

#include "offload.h"
#include "threads.h"

enum { LOANS_MAX = 256 };

typedef struct Borrower Borrower;

/* In the thread, when that line of the loan's may have something to read.  0: the loan is over. */
typedef int (*Serve)(Borrower *self, Loan *loan, Line *line);

/* Once or more, when the loan is over; in any thread, without Python's lock. */
typedef void (*Leave)(Loan *loan);

struct Borrower {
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
  Loan *loans[LOANS_MAX]; /* referred to, until they are taken back; written with Python's lock too */
  int loan_count;
  const Loan *serving;
  Room room; /* the thread's */
};

/* 0 with an exception set; `free_borrower` has to follow all the same. */
int begin_borrower(Borrower *self, Serve serve, Leave leave);

/* The loan, whose reference is taken; None: the thread takes no more. */
PyObject *borrow(Borrower *self, Loan *loan);

/* The thread does not touch it any more; this waits for it.  0 with an exception set. */
int take_back(Loan *loan);

/* The thread ends, and loans that are left are over.  0: that is done already, or this is a fork, which has no thread. */
int close_borrower(Borrower *self);

/* The end of a type's own dealloc, which has closed it. */
void free_borrower(Borrower *self);

/* A method of every type of borrower. */
PyObject *Borrower_loans(PyObject *object, PyObject *nothing);

#endif
