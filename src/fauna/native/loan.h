/* A client's socket that an event loop has lent to a thread in C (`borrower.h`): what every kind of loan begins with.
   It is the thread's, without Python's lock, from the loan's beginning until it is over. */
#ifndef FAUNA_LOAN_H
#define FAUNA_LOAN_H

#include "generation.h"

enum {
  GROUNDS_MAX = 4,
  COMMAND_BYTES_MAX = 16 * 1024, /* a longer one is the loop's */
  PACKET_HEADER_BYTES = 4,
  COM_QUERY = 3,
  COM_STMT_EXECUTE = 0x17
};

/* What the right to run its statements rests on: that holds while this has the number. */
typedef struct {
  const Generation *generation;
  unsigned long long number;
} Ground;

typedef struct {
  PyObject_HEAD
  PyObject *terms;    /* all that it was made of, which never changes */
  PyObject *borrower; /* NULL once it is taken back */
  int slot;           /* among that one's loans */
  int client, bell;
  int server; /* a second socket that is lent with it, or -1 */
  size_t payload_bytes_max;
  Ground grounds[GROUNDS_MAX];
  Py_ssize_t ground_count;
  Buffer unsent, unanswered; /* what the loop has to go on with */
  _Atomic int is_over;
} Loan;

static inline uint32_t four_bytes(const unsigned char *at) {
  return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

/* 0, with a ValueError. */
int is_wrong(const char *what);

/* A loan of that type on `terms`, which are a LentSocket, the grounds, and what is the type's own; NULL with an exception set. */
Loan *new_loan(PyTypeObject *type, PyObject *terms);

/* The end of a type's own dealloc. */
void free_loan(Loan *self);

/* Whether these bytes are one whole command, with which the thread may deal now. */
int is_free_command(const Loan *self, const unsigned char *bytes, size_t size);

/* The number of the statement that a payload executes without a cursor; 0: it does something else. */
uint32_t statement_executed(const unsigned char *payload, size_t size);

/* Bytes that there is no memory for are lost, and the client with them. */
void leave_to_loop(Loan *self, Buffer *kept, const unsigned char *bytes, size_t size);

/* 0: the socket has not taken all, and the rest is in `unsent`. */
int is_sent(Loan *self, int socket, const unsigned char *bytes, size_t size, Buffer *unsent);

PyObject *bytes_of(const Buffer *buffer);

/* A method of every type of loan. */
PyObject *Loan_is_over(PyObject *object, PyObject *nothing);

#endif
