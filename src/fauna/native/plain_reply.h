/* Where a plain reply of a server's ends: an OK packet, or one result without an error.  `fauna.router.backend.response_parser` follows all. */
#ifndef FAUNA_PLAIN_REPLY_H
#define FAUNA_PLAIN_REPLY_H

#include "module.h"

/* All zero but `deprecate_eof` before the first bytes. */
typedef struct {
  int deprecate_eof;
  enum { AT_FIRST, AT_COLUMNS, AT_COLUMNS_END, AT_ROWS } next;
  size_t position; /* of the next packet */
  uint64_t columns_left;
  /* When it is whole: */
  unsigned status, warnings;
  uint64_t insert_id;
} PlainReply;

typedef enum { GOES_ON, IS_WHOLE, IS_NOT_PLAIN } ReplyOutcome;

/* bytes: all that has come of it. */
ReplyOutcome follow_reply(PlainReply *self, const unsigned char *bytes, size_t size);

#endif
