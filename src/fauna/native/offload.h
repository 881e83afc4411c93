/* The base of every offload: a client's socket that an event loop has handed to a worker thread (`offload_worker.h`). The
   thread owns it, without the GIL, until the offload is over. */
#ifndef FAUNA_OFFLOAD_H
#define FAUNA_OFFLOAD_H

#include "generation.h"
#include "rows.h"
#include "tls_records.h"

enum {
  GENERATIONS_MAX = 4,
  SERVERS_MAX = 16,
  COMMAND_BYTES_MAX = 16 * 1024, /* the event loop handles longer commands */
  RECEIVED_BYTES_MAX = 64 * 1024,
  COM_QUERY = 3,
  COM_STMT_EXECUTE = 0x17
};

/* A condition of the offload: its statements may run while the generation has this number. */
typedef struct {
  const Generation *generation;
  unsigned long long number;
} GenerationCheck;

typedef struct {
  int socket;
  TlsRecords *tls; /* owned by the offload's `terms`; NULL without TLS */
  Buffer unsent;   /* bytes that the event loop must still send */
} Line;

/* A thread's buffers, shared by all offloads that it serves. */
typedef struct {
  Buffer command, records;
  unsigned char received[RECEIVED_BYTES_MAX];
} Room;

typedef struct {
  PyObject_HEAD
  PyObject *terms;    /* the immutable arguments that it was created from */
  PyObject *worker; /* NULL once it is taken back */
  int slot;           /* its index among that worker's offloads */
  Line client, server; /* server: an optional second connection; its socket is -1 if there is none */
  Line *more;          /* further server connections, which the subtype owns; they too may have no socket */
  int more_count;
  int notifier;
  size_t payload_bytes_max;
  GenerationCheck generations[GENERATIONS_MAX];
  Py_ssize_t generation_check_count;
  Buffer unanswered; /* plaintext from the client that the event loop must still process */
  _Atomic int is_over;
} Offload;

static inline uint32_t four_bytes(const unsigned char *at) {
  return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

/* Return a connection by its number: 0 is the client's, and those of the servers follow. */
static inline Line *line_at(Offload *self, int number) { return number == 0 ? &self->client : number == 1 ? &self->server : &self->more[number - 2]; }

static inline int line_count(const Offload *self) { return 2 + self->more_count; }

/* Set a ValueError and return 0. */
int is_wrong(const char *what);

/* Create an offload from `terms`: an OffloadedSocket, the generation checks and the type's own arguments. Return NULL with
   an exception set on failure. */
Offload *new_offload(PyTypeObject *type, PyObject *terms);

/* The last step of a subtype's dealloc. */
void free_offload(Offload *self);

typedef enum { NOTHING_YET, HAS_COME, IS_THE_LOOPS } Received;

/* Append received bytes to `plain`. IS_THE_LOOPS: the connection is closed or broken, which the event loop will also see. */
Received receive(Line *self, Room *room, size_t bytes_max, Buffer *plain);

/* Keep bytes for the event loop. If memory runs out they are lost, so the connection is shut down. */
void keep_for_loop(const Line *line, Buffer *kept, const unsigned char *bytes, size_t size);

/* Send bytes. Return 0 if the connection is broken or the socket did not accept all of them. */
int is_sent(Line *self, Room *room, const unsigned char *bytes, size_t size);

/* HAS_COME means that `room->command` is one whole packet, which the thread may handle now. */
Received receive_command(Offload *self, Room *room);

/* Leave `room->command` to the event loop, and return 0. */
int leave_command(Offload *self, const Room *room);

/* Return the id of the statement that a payload executes without a cursor, or 0 for any other command. */
uint32_t statement_executed(const unsigned char *payload, size_t size);

PyObject *bytes_of(const Buffer *buffer);

/* A method of every offload type. */
PyObject *Offload_is_over(PyObject *object, PyObject *nothing);

#endif
