#include "text_arguments.h"

enum { NUMBER = 1, STRING = 7, FIXED_NUMBER = 0x12, FIXED_STRING = 0x13, COMMENT = 0x14, DIGITS_MAX = 10 };

static TextOutcome read_number(TextArguments *self, Argument *argument) {
  const char *first = self->text;
  *argument = (Argument){.kind = IS_INTEGER};
  for (; self->text < self->text_end && *self->text >= '0' && *self->text <= '9'; self->text++) {
    if (self->text - first == DIGITS_MAX) return DIFFERS;
    argument->integer = 10 * argument->integer + (*self->text - '0');
  }
  return self->text > first && argument->integer <= INT32_MAX ? HAS_ARGUMENT : DIFFERS;
}

static TextOutcome read_string(TextArguments *self, Argument *argument) {
  if (self->text == self->text_end || *self->text != '\'') return DIFFERS;
  const char *first = ++self->text;
  for (; self->text < self->text_end && *self->text != '\''; self->text++)
    if ((unsigned char)*self->text < ' ' || *self->text == '\\' || (*self->text == '*' && self->text[-1] == '/')) return DIFFERS;
  if (self->text == self->text_end) return DIFFERS;
  *argument = (Argument){.kind = IS_TEXT, .text = first, .size = (size_t)(self->text++ - first)};
  return HAS_ARGUMENT;
}

/* Read the template's own literal. The caller then compares it with the text like any other bytes. */
static TextOutcome read_fixed(const TextArguments *self, char mark, Argument *argument) {
  TextArguments own = {.text = self->template, .text_end = self->template_end};
  return mark == FIXED_NUMBER ? read_number(&own, argument) : read_string(&own, argument);
}

/* Advance to the first character that may end a comment. Return 0 for a comment that may be executable or a hint. */
static int skip_comment(TextArguments *self) {
  if (self->text < self->text_end && (*self->text == '!' || *self->text == 'M' || *self->text == '+')) return 0;
  while (self->text < self->text_end && *self->text != '*' && *self->text >= ' ' && *self->text <= '~') self->text++;
  return 1;
}

TextOutcome next_text_argument(TextArguments *self, Argument *argument) {
  while (self->template < self->template_end) {
    char wanted = *self->template++;
    if (wanted == NUMBER) return read_number(self, argument);
    if (wanted == STRING) return read_string(self, argument);
    if (wanted == FIXED_NUMBER || wanted == FIXED_STRING) return read_fixed(self, wanted, argument);
    if (wanted == COMMENT ? !skip_comment(self) : self->text == self->text_end || *self->text++ != wanted) return DIFFERS;
  }
  return self->text == self->text_end ? ENDS : DIFFERS;
}

int text_fits(const char *template, size_t template_size, const char *text, size_t size) {
  TextArguments arguments = {template, template + template_size, text, text + size};
  Argument argument;
  TextOutcome outcome = HAS_ARGUMENT;
  while (outcome == HAS_ARGUMENT) outcome = next_text_argument(&arguments, &argument);
  return outcome == ENDS;
}
