/* Extraction of the literals from a text that matches a template, which `fauna.parser.text_template` builds.

   Only unambiguous literals of the same class are accepted: integers up to 2^31 - 1, and single-quoted strings without a
   quote, a backslash, a control character or the start of a comment. A comment that may vary has only printable ASCII, and no
   asterisk. */
#ifndef FAUNA_TEXT_ARGUMENTS_H
#define FAUNA_TEXT_ARGUMENTS_H

#include "packet_arguments.h"

/* The unread rest of the template and of the text. */
typedef struct {
  const char *template, *template_end, *text, *text_end;
} TextArguments;

typedef enum { DIFFERS, HAS_ARGUMENT, ENDS } TextOutcome;

/* Advance past the next literal and read it, or advance to the end of both. */
TextOutcome next_text_argument(TextArguments *self, Argument *argument);

int text_fits(const char *template, size_t template_size, const char *text, size_t size);

#endif
