/* The arguments that a COM_STMT_EXECUTE has behind its head, one after another.
   https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_com_stmt_execute.html */
#ifndef FAUNA_PACKET_ARGUMENTS_H
#define FAUNA_PACKET_ARGUMENTS_H

#include "module.h"

enum { EXECUTE_HEAD_BYTES = 10 };

typedef enum { IS_NULL, IS_INTEGER, IS_REAL, IS_TEXT } ArgumentKind;

/* A text is where it is in the packet, and may be no UTF-8. */
typedef struct {
  ArgumentKind kind;
  int64_t integer;
  double real;
  const char *text;
  size_t size;
} Argument;

/* codes: a letter for each, see fauna.wire.native_format */
typedef struct {
  const unsigned char *packet;
  const char *codes;
  size_t size, count, at, next;
} Arguments;

/* 0: the packet names other types than `types`, two bytes for each, or is cut off. */
int begin_arguments(Arguments *self, const char *packet, size_t size, const char *codes, const char *types, size_t count);

/* The next one; 0: its value is none of those that are known here. */
int next_argument(Arguments *self, Argument *argument);

#endif
