/* A scanner that finds the end of a server's plain reply: an OK packet, or one result without an error.
   `fauna.router.backend.response_parser` handles all other replies. */
#ifndef FAUNA_PLAIN_REPLY_H
#define FAUNA_PLAIN_REPLY_H

#include "module.h"

/* The scanner's state. Initially all members but `deprecate_eof` are zero. */
typedef struct {
  int deprecate_eof;
  enum { AT_FIRST, AT_COLUMNS, AT_COLUMNS_END, AT_ROWS } next;
  size_t position; /* of the next packet */
  uint64_t columns_left;
  /* Set when the reply is complete: */
  unsigned status, warnings;
  uint64_t insert_id;
} PlainReply;

typedef enum { GOES_ON, IS_WHOLE, IS_NOT_PLAIN } ReplyOutcome;

/* `bytes` is all of the reply that has arrived so far. */
ReplyOutcome follow_reply(PlainReply *self, const unsigned char *bytes, size_t size);

#endif
