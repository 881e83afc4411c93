/* An iterator over the arguments of a COM_STMT_EXECUTE.
   https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_com_stmt_execute.html */
#ifndef FAUNA_PACKET_ARGUMENTS_H
#define FAUNA_PACKET_ARGUMENTS_H

#include "module.h"

enum { EXECUTE_HEAD_BYTES = 10 };

typedef enum { IS_NULL, IS_INTEGER, IS_REAL, IS_TEXT } ArgumentKind;

/* An argument. A text points into the packet, and may be invalid UTF-8. */
typedef struct {
  ArgumentKind kind;
  int64_t integer;
  double real;
  const char *text;
  size_t size;
} Argument;

/* `codes` has one letter per argument; see fauna.wire.native_format. */
typedef struct {
  const unsigned char *packet;
  const char *codes;
  size_t size, count, at, next;
} Arguments;

/* Return 0 if the packet is truncated or declares other types than `types`, which has two bytes per argument. */
int begin_arguments(Arguments *self, const char *packet, size_t size, const char *codes, const char *types, size_t count);

/* Read the next argument. Return 0 if its value is not supported here. */
int next_argument(Arguments *self, Argument *argument);

#endif
