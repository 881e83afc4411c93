/* LIKE: whether a text matches a pattern, by characters that are equal in a collation. */
#include "collation.h"

enum { ANY_CHARACTER = 0xfffffffe, ANY_TEXT = 0xffffffff }; /* beyond all weights */
enum { PATTERN_BYTES_MAX = 1 << 20, STEPS_MAX = 1 << 22 };

/* A compiled pattern. `escape` is a code point plus 1, or 0 for none. */
typedef struct {
  const Collation *folding;
  uint32_t escape;
  size_t size;
  uint32_t items[];
} Pattern;

static uint32_t next_folded(const Collation *folding, const unsigned char **at, const unsigned char *end) {
  Reader reader = {folding, *at, end, NULL};
  uint32_t weight = next_weight(&reader); /* each character has exactly one weight here */
  *at = reader.at;
  return weight;
}

static Pattern *compiled(const Collation *folding, const unsigned char *at, size_t size, uint32_t escape) {
  const unsigned char *end = at + size;
  Pattern *pattern = malloc(sizeof *pattern + size * sizeof pattern->items[0]);
  if (pattern == NULL) return NULL;
  *pattern = (Pattern){folding, escape, 0};
  while (at < end) {
    Reader reader = {folding, at, end, NULL};
    uint32_t point = next_point(&reader), item = point == '%' ? ANY_TEXT : point == '_' ? ANY_CHARACTER : 0;
    if (point + 1 == escape && reader.at < end) {
      at = reader.at;
      item = 0;
    }
    if (item) at = reader.at;
    else item = next_folded(folding, &at, end);
    if (item != ANY_TEXT || pattern->size == 0 || pattern->items[pattern->size - 1] != ANY_TEXT)
      pattern->items[pattern->size++] = item;
  }
  return pattern;
}

/* The leftmost match of what follows a % is as good as any, so only the last % needs backtracking. Return -1 if matching
   takes many times more steps than the text has bytes, or STEPS_MAX: Python, which can be stopped, then takes over. */
static int matches(const Pattern *pattern, const unsigned char *at, size_t size) {
  const unsigned char *end = at + size, *from = NULL;
  const uint32_t *item = pattern->items, *last = item + pattern->size, *behind = NULL;
  for (size_t steps_left = size < STEPS_MAX / 8 ? 8 * size + 4096 : STEPS_MAX; at < end; steps_left--) {
    if (steps_left == 0) return -1;
    if (item < last && *item == ANY_TEXT) {
      behind = ++item;
      from = at;
      if (item == last) return 1;
    }
    uint32_t character = next_folded(pattern->folding, &at, end);
    if (item < last && (*item == character || *item == ANY_CHARACTER)) {
      item++;
    } else if (behind != NULL) {
      next_folded(pattern->folding, &from, end);
      at = from;
      item = behind;
    } else {
      return 0;
    }
  }
  while (item < last && *item == ANY_TEXT) item++;
  return item == last;
}

/* Return the escape's code point plus 1, 0 for none, or -1 for any other value. */
static int64_t escape_of(sqlite3_value *value) {
  size_t size;
  const unsigned char *text = text_of(value, &size);
  if (text == NULL || size == 0) return text == NULL ? -1 : 0;
  Reader reader = {NULL, text, text + size, NULL};
  int64_t point = next_point(&reader);
  return reader.at == reader.end ? point + 1 : -1;
}

/* lk(collation, text, pattern, escape) */
void like(sqlite3_context *context, int count, sqlite3_value **arguments) {
  const TextFunction *self = sqlite3_user_data(context);
  size_t size = 0, words_size;
  const unsigned char *text = count == 3 || count == 4 ? text_of(arguments[1], &size) : NULL;
  int64_t escape = text == NULL ? -1 : count == 3 ? '\\' + 1 : escape_of(arguments[3]);
  Pattern *pattern = escape < 0 ? NULL : sqlite3_get_auxdata(context, 2), *made = NULL;
  if (escape >= 0 && (pattern == NULL || pattern->escape != escape)) {
    const unsigned char *words = text_of(arguments[2], &words_size);
    const Collation *folding = words == NULL || words_size > PATTERN_BYTES_MAX ? NULL : collation_named(self, arguments[0]);
    pattern = made = folding == NULL ? NULL : compiled(folding, words, words_size, (uint32_t)escape);
  }
  int found = pattern == NULL ? -1 : matches(pattern, text, size);
  if (found < 0) answer_in_python(context, self->python, count, arguments);
  else sqlite3_result_int64(context, found);
  if (made != NULL) sqlite3_set_auxdata(context, 2, made, free); /* SQLite keeps it while the pattern is the same */
}
