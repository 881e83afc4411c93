/* A client's socket that an event loop has lent to a thread in C (`offload_worker.h`): what every kind of loan begins with.
   It is the thread's, without Python's lock, from the loan's beginning until it is over. */
#ifndef FAUNA_OFFLOAD_H
#define FAUNA_OFFLOAD_H

#include "generation.h"
#include "rows.h"
#include "tls_records.h"

enum {
  GENERATIONS_MAX = 4,
  COMMAND_BYTES_MAX = 16 * 1024, /* a longer one is the loop's */
  RECEIVED_BYTES_MAX = 64 * 1024,
  COM_QUERY = 3,
  COM_STMT_EXECUTE = 0x17
};

/* What the right to run its statements rests on: that holds while this has the number. */
typedef struct {
  const Generation *generation;
  unsigned long long number;
} GenerationCheck;

typedef struct {
  int socket;
  TlsRecords *tls; /* in the loan's `terms`; NULL: the socket has plain bytes */
  Buffer unsent;   /* of the socket's, which the loop has to go on with */
} Line;

/* A thread's, for whichever loan it serves. */
typedef struct {
  Buffer command, records;
  unsigned char received[RECEIVED_BYTES_MAX];
} Room;

typedef struct {
  PyObject_HEAD
  PyObject *terms;    /* all that it was made of, which never changes */
  PyObject *worker; /* NULL once it is taken back */
  int slot;           /* among that one's loans */
  Line client, server; /* server: a second one that is lent with it; its socket is -1 where there is none */
  int notifier;
  size_t payload_bytes_max;
  GenerationCheck generations[GENERATIONS_MAX];
  Py_ssize_t generation_check_count;
  Buffer unanswered; /* plain bytes of the client's, which the loop has to go on with */
  _Atomic int is_over;
} Offload;

static inline uint32_t four_bytes(const unsigned char *at) {
  return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

/* 0, with a ValueError. */
int is_wrong(const char *what);

/* A loan of that type on `terms`, which are a OffloadedSocket, the grounds, and what is the type's own; NULL with an exception set. */
Offload *new_offload(PyTypeObject *type, PyObject *terms);

/* The end of a type's own dealloc. */
void free_offload(Offload *self);

typedef enum { NOTHING_YET, HAS_COME, IS_THE_LOOPS } Received;

/* Add what has come to `plain`.  IS_THE_LOOPS: the line ends or is broken, which the loop will meet too. */
Received receive(Line *self, Room *room, size_t bytes_max, Buffer *plain);

/* 0: the line is broken, or its socket has not taken all. */
int is_sent(Line *self, Room *room, const unsigned char *bytes, size_t size);

/* HAS_COME: the room's `command` is one whole packet, with which the thread may deal now. */
Received receive_command(Offload *self, Room *room);

/* The room's `command` stays unanswered; gives 0. */
int leave_command(Offload *self, const Room *room);

/* The number of the statement that a payload executes without a cursor; 0: it does something else. */
uint32_t statement_executed(const unsigned char *payload, size_t size);

PyObject *bytes_of(const Buffer *buffer);

/* A method of every type of loan. */
PyObject *Offload_is_over(PyObject *object, PyObject *nothing);

#endif
