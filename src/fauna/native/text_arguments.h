/* The literals in a text that is known but for them; `fauna.parser.text_template` makes what it is compared with.

   Only what plainly is a literal of the same class is taken: digits that are at most 2^31 - 1, and a string in single quotes without a
   quote, a backslash, a control character or the beginning of a comment. */
#ifndef FAUNA_TEXT_ARGUMENTS_H
#define FAUNA_TEXT_ARGUMENTS_H

#include "packet_arguments.h"

/* What is left of both. */
typedef struct {
  const char *template, *template_end, *text, *text_end;
} TextArguments;

typedef enum { DIFFERS, HAS_ARGUMENT, ENDS } TextOutcome;

/* Up to the next literal, which is read, or to the end of both. */
TextOutcome next_text_argument(TextArguments *self, Argument *argument);

int text_fits(const char *template, size_t template_size, const char *text, size_t size);

#endif
