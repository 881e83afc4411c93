/* A reader of JSON text that builds no tree. It accepts RFC 8259, which is a subset of what MariaDB accepts. A value is a pointer
   to its first byte, and every function but `json_root` requires a document that `json_root` has accepted. */
#ifndef FAUNA_JSON_H
#define FAUNA_JSON_H

#include "scalars.h"

/* Return the document's value, or NULL if the text is not strict JSON or is deeply nested. */
const char *json_root(const Value *document);
const char *json_end(const char *value);

/* Iterate over an array's items, or an object's keys and values in turn. NULL is the end. */
const char *json_first(const char *container);
const char *json_next(const char *child);

/* Follow a path of keys and indexes from `*value`, which becomes NULL if nothing is there. Return 0 for any other path, or if
   the answer depends on a key with escapes. */
int json_follow(const char **value, const Value *path);

/* Write the tokens from `at` to `end` with a space after each comma and colon. */
void put_loose(Output *out, const char *at, const char *end);
/* Write the characters of a JSON string. Return 0 if it has an escaped surrogate. */
int put_unquoted(Output *out, const char *string);
/* Write a text as a JSON string. Return 0 if it needs a \u escape. */
int put_quoted(Output *out, const Value *text);

#endif
