#include "json.h"

enum { DEPTH_MAX = 30, INDEX_DIGITS_MAX = 9 };

/* The letter of each short escape, and its character. */
static const char letters[] = "\"\\bfnrt/", escaped[] = "\"\\\b\f\n\r\t/";

static int is_space(char byte) { return byte == ' ' || byte == '\n' || byte == '\t' || byte == '\r'; }

static const char *after_spaces(const char *at) {
  while (is_space(*at)) at++;
  return at;
}

/* Return the code point of four hexadecimal digits, or -1. */
static int code_point(const char *at) {
  int point = 0;
  for (int i = 0; i < 4; i++) {
    int digit = hex_digit(at[i]);
    if (digit < 0) return -1;
    point = point * 16 + digit;
  }
  return point;
}

/* Each `after_` function returns NULL for invalid text. None of them passes the zero byte at the end. */
static const char *after_string(const char *at) {
  if (*at != '"') return NULL;
  for (at++; *at != '"'; at++) {
    if ((unsigned char)*at < ' ') return NULL;
    if (*at != '\\') continue;
    at++;
    if (*at == 'u' ? code_point(at + 1) < 0 : *at == 0 || strchr(letters, *at) == NULL) return NULL;
  }
  return at + 1;
}

static const char *after_digits(const char *at) {
  if (!is_digit(*at)) return NULL;
  while (is_digit(*at)) at++;
  return at;
}

static const char *after_number(const char *at) {
  at += *at == '-';
  at = *at == '0' ? at + 1 : after_digits(at);
  if (at != NULL && *at == '.') at = after_digits(at + 1);
  if (at != NULL && (*at == 'e' || *at == 'E')) at = after_digits(at + 1 + (at[1] == '-' || at[1] == '+'));
  return at;
}

static const char *after_word(const char *at, const char *word) { return strncmp(at, word, strlen(word)) == 0 ? at + strlen(word) : NULL; }
static const char *after_value(const char *at, int depth);

static const char *after_container(const char *at, char closing, int depth) {
  if (depth >= DEPTH_MAX) return NULL;
  at = after_spaces(at + 1);
  if (*at == closing) return at + 1;
  for (;; at = after_spaces(at + 1)) {
    if (closing == '}') {
      if ((at = after_string(at)) == NULL || *(at = after_spaces(at)) != ':') return NULL;
      at = after_spaces(at + 1);
    }
    if ((at = after_value(at, depth + 1)) == NULL) return NULL;
    at = after_spaces(at);
    if (*at != ',') return *at == closing ? at + 1 : NULL;
  }
}

static const char *after_value(const char *at, int depth) {
  switch (*at) {
    case '"': return after_string(at);
    case '{': return after_container(at, '}', depth);
    case '[': return after_container(at, ']', depth);
    case 't': return after_word(at, "true");
    case 'f': return after_word(at, "false");
    case 'n': return after_word(at, "null");
  }
  return after_number(at);
}

const char *json_end(const char *value) { return after_value(value, 0); }

const char *json_root(const Value *document) {
  const char *root = after_spaces(document->text), *end = json_end(root);
  return end != NULL && after_spaces(end) == document->text + document->size ? root : NULL;
}

const char *json_first(const char *container) {
  const char *at = after_spaces(container + 1);
  return *at == ']' || *at == '}' ? NULL : at;
}

const char *json_next(const char *child) {
  const char *at = after_spaces(json_end(child));
  return *at == ',' || *at == ':' ? after_spaces(at + 1) : NULL;
}

/* --- paths --------------------------------------------------------------------------------------------------------- */

/* Each `follow_` function takes one step, and returns the rest of the path or NULL to decline. */
static const char *follow_key(const char **value, const char *name) {
  int quoted = *name == '"';
  const char *end = name += quoted;
  while (quoted ? *end && *end != '"' && *end != '\\' : is_digit(*end) || within(*end | 32, 'a', 'z') || *end == '_' || *end == '-') end++;
  if (end == name || (quoted && *end != '"')) return NULL;
  const char *key = *value != NULL && **value == '{' ? json_first(*value) : NULL;
  for (; key != NULL; key = json_next(json_next(key))) {
    size_t size = (size_t)(json_end(key) - key) - 2;
    if (memchr(key + 1, '\\', size) != NULL) return NULL;
    if (size == (size_t)(end - name) && memcmp(key + 1, name, size) == 0) break;
  }
  *value = key == NULL ? NULL : json_next(key);
  return end + quoted;
}

static const char *follow_index(const char **value, const char *digits) {
  const char *end = after_digits(digits);
  if (end == NULL || *end != ']' || end - digits > INDEX_DIGITS_MAX) return NULL;
  int index = atoi(digits);
  if (*value != NULL && **value == '[') {
    for (*value = json_first(*value); *value != NULL && index; index--) *value = json_next(*value);
  } else if (index) { /* any other value counts as an array of itself */
    *value = NULL;
  }
  return end + 1;
}

int json_follow(const char **value, const Value *path) {
  const char *at = path->text, *end = at + path->size;
  if (*at++ != '$') return 0;
  for (int depth = 0; at != NULL && at < end && depth < DEPTH_MAX; depth++)
    at = *at == '.' ? follow_key(value, at + 1) : *at == '[' ? follow_index(value, at + 1) : NULL;
  return at == end;
}

/* --- output -------------------------------------------------------------------------------------------------------- */

void put_loose(Output *out, const char *at, const char *end) {
  while (at < end) {
    const char *next = *at == '"' ? after_string(at) : at + 1;
    if (!is_space(*at)) put(out, at, (size_t)(next - at));
    if (*at == ',' || *at == ':') put_char(out, ' ');
    at = next;
  }
}

int put_unquoted(Output *out, const char *string) {
  for (const char *at = string + 1; *at != '"'; at++) {
    if (*at != '\\') {
      put_char(out, *at);
    } else if (*++at != 'u') {
      put_char(out, escaped[strchr(letters, *at) - letters]);
    } else {
      int point = code_point(at + 1), more = (point >= 0x80) + (point >= 0x800);
      if (within(point, 0xd800, 0xdfff)) return 0;
      put_char(out, (char)((more == 2 ? 0xe0 : more ? 0xc0 : 0) | point >> 6 * more));
      while (more--) put_char(out, (char)(0x80 | (point >> 6 * more & 0x3f)));
      at += 4;
    }
  }
  return 1;
}

int put_quoted(Output *out, const Value *text) {
  put_char(out, '"');
  for (size_t i = 0; i < text->size; i++) {
    char byte = text->text[i];
    if ((unsigned char)byte < ' ' || byte == '"' || byte == '\\') {
      const char *found = byte ? strchr(escaped, byte) : NULL;
      if (found == NULL) return 0;
      put_char(out, '\\');
      byte = letters[found - escaped];
    }
    put_char(out, byte);
  }
  put_char(out, '"');
  return 1;
}
