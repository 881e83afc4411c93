/* A client's socket that an event loop has lent to a reader thread, with the SELECTs that the thread may answer on it.
   What is here is the thread's, without Python's lock, from the loan's beginning until it is over. */
#ifndef FAUNA_LOAN_H
#define FAUNA_LOAN_H

#include "generation.h"
#include "short_result.h"

enum { GROUNDS_MAX = 4 };

/* A prepared SELECT, or the texts that fit a template.  Its pointers lead into the loan's `terms`. */
typedef struct {
  uint32_t id;
  const char *template, *sql, *codes, *types, *head, *end;
  Py_ssize_t template_size, sql_size, parameters, head_size, end_size;
  Format format; /* a copy without encoders */
  Wanted wanted;
  sqlite3_stmt *statement; /* prepared when it is first asked for */
} LentRead;

/* What the plans and the right to run them rest on: they hold while it has this number. */
typedef struct {
  const Generation *generation;
  unsigned long long number;
} Ground;

typedef struct {
  PyObject_HEAD
  PyObject *terms;  /* all that it was made of, which never changes */
  PyObject *thread; /* the ReaderThread; NULL once it is taken back */
  int slot;         /* among that one's loans */
  int descriptor, bell;
  size_t payload_bytes_max;
  LentRead *reads;
  Py_ssize_t read_count;
  Ground grounds[GROUNDS_MAX];
  Py_ssize_t ground_count;
  Buffer unsent, unanswered; /* what the loop has to go on with */
  _Atomic int is_over;
  _Atomic long long queried, executed, found_rows; /* how many texts and prepared statements; the rows of the last one */
} Loan;

/* From the arguments of `ReaderThread.lend`; 0 with an exception set. */
int read_terms(Loan *self, PyObject *terms);

/* The SELECT that these bytes ask for, if they are one whole command that the thread may answer now; else NULL. */
LentRead *read_asked_for(Loan *self, const unsigned char *bytes, size_t size);

/* All of its reply in `reply`; 0: the loop has to answer.  The caller has the connection's mutex. */
int write_reply(LentRead *read, sqlite3 *database, const unsigned char *bytes, size_t size, ShortResult *result, Buffer *reply);

/* Nothing of it stays prepared.  It waits for the connection's mutex. */
void finalize_reads(Loan *self);

#endif
