/* String functions; see fauna.sql.functions.string. */
#include "scalars.h"

enum { NEEDLE_BYTES_MAX = 128 }; /* a search takes up to so many steps for each byte */
enum { LEADING = 1, TRAILING = 2 };

static int continues(char byte) { return (byte & 0xc0) == 0x80; }
static char upper(char byte) { return within(byte, 'a', 'z') ? (char)(byte - 32) : byte; }
static char lower(char byte) { return within(byte, 'A', 'Z') ? (char)(byte + 32) : byte; }
static size_t clamped(int64_t number, size_t high) { return number < 0 ? 0 : number > (int64_t)high ? high : (size_t)number; }

/* Return the byte offset after `count` characters, which the text must have. */
static size_t offset_of(const Value *value, size_t count) {
  if (is_ascii(value)) return count;
  size_t at = 0;
  for (; count; count--)
    do at++;
    while (continues(value->text[at]));
  return at;
}

static int give_slice(const Call *call, size_t first, int64_t count) {
  const Value *text = call->values;
  size_t start = offset_of(text, first), end = offset_of(text, first + clamped(count, text->characters - first));
  return give_text(call, text->text + start, end - start);
}

static int char_length(const Call *call) { return give_integer(call, (int64_t)call->values->characters); }
static int first_byte(const Call *call) { return give_integer(call, (unsigned char)call->values->text[0]); }
static int left(const Call *call) { return give_slice(call, 0, call->values[1].integer); }

static int right(const Call *call) {
  size_t length = call->values->characters;
  return give_slice(call, length - clamped(call->values[1].integer, length), INT64_MAX);
}

static int substring(const Call *call) {
  const Value *v = call->values;
  int64_t length = (int64_t)v->characters, start = v[1].integer + (v[1].integer < 0 ? length : -1);
  return within(start, 0, length) ? give_slice(call, (size_t)start, call->count == 3 ? v[2].integer : length) : give_word(call, "");
}

static int is_needle(const Value *value) { return value->size > 0 && value->size <= NEEDLE_BYTES_MAX; }

static const char *find(const char *at, const char *end, const Value *needle) {
  for (; (at = memchr(at, needle->text[0], (size_t)(end - at))) != NULL && (size_t)(end - at) >= needle->size; at++)
    if (memcmp(at, needle->text, needle->size) == 0) return at;
  return NULL;
}

static int substring_index(const Call *call) {
  const Value *text = call->values, *delimiter = text + 1;
  const char *end = text->text + text->size, *at;
  int64_t count = call->values[2].integer, total = 0;
  if (!is_needle(delimiter) || count == 0) return 0;
  for (at = text->text; (at = find(at, end, delimiter)) != NULL; at += delimiter->size) total++;
  if (!within(count, -total, total)) return give_text(call, text->text, text->size);
  at = text->text;
  for (int64_t left = count > 0 ? count : total + count + 1; left; left--) at = find(at, end, delimiter) + delimiter->size;
  return count > 0 ? give_text(call, text->text, (size_t)(at - text->text) - delimiter->size) : give_text(call, at, (size_t)(end - at));
}

static int trim(const Call *call) {
  const char *text = call->values->text, *removed = call->count == 2 ? call->values[1].text : " ";
  size_t size = call->values->size, step = call->count == 2 ? call->values[1].size : 1;
  if (step == 0) return 0;
  for (; call->variant & LEADING && size >= step && memcmp(text, removed, step) == 0; text += step) size -= step;
  while (call->variant & TRAILING && size >= step && memcmp(text + size - step, removed, step) == 0) size -= step;
  return give_text(call, text, size);
}

static int change_case(const Call *call) {
  const Value *text = call->values;
  char changed[ARGUMENT_BYTES_MAX];
  if (!is_ascii(text) || (call->count == 2 && strstr(call->values[1].text, "turkish"))) return 0;
  for (size_t i = 0; i < text->size; i++) changed[i] = call->variant ? upper(text->text[i]) : lower(text->text[i]);
  return give_text(call, text->size ? changed : "", text->size);
}

static int reverse(const Call *call) {
  const Value *text = call->values;
  OUTPUT(out, ARGUMENT_BYTES_MAX);
  for (size_t end = text->size, start = end; start--;) {
    if (continues(text->text[start])) continue;
    put(&out, text->text + start, end - start);
    end = start;
  }
  return give_output(call, &out);
}

static int replace(const Call *call) {
  const Value *text = call->values, *old = text + 1, *new = text + 2;
  const char *at = text->text, *end = at + text->size;
  OUTPUT(out, ARGUMENT_BYTES_MAX);
  if (!is_needle(old)) return 0;
  if (new->size > old->size) out.limit = GROWN_BYTES_MAX;
  for (const char *found; (found = find(at, end, old)) != NULL; at = found + old->size) {
    put(&out, at, (size_t)(found - at));
    put(&out, new->text, new->size);
  }
  put(&out, at, (size_t)(end - at));
  return give_output(call, &out);
}

static int repeat(const Call *call) {
  OUTPUT(out, GROWN_BYTES_MAX);
  if (call->values[1].integer > GROWN_BYTES_MAX) return 0;
  for (int64_t i = 0; i < call->values[1].integer; i++) put(&out, call->values->text, call->values->size);
  return give_output(call, &out);
}

static int pad(const Call *call) {
  const Value *text = call->values, *fill = text + 2;
  int64_t length = call->values[1].integer;
  OUTPUT(out, GROWN_BYTES_MAX);
  if (!within(length, 0, GROWN_BYTES_MAX) || !is_ascii(fill) || fill->size == 0) return 0;
  if ((size_t)length <= text->characters) return give_slice(call, 0, length);
  if (call->variant == TRAILING) put(&out, text->text, text->size);
  for (size_t i = 0; i < (size_t)length - text->characters; i++) put_char(&out, fill->text[i % fill->size]);
  if (call->variant == LEADING) put(&out, text->text, text->size);
  return give_output(call, &out);
}

/* CONCAT, or with the variant CONCAT_WS, whose first argument is the separator. */
static int concat(const Call *call) {
  OUTPUT(out, GROWN_BYTES_MAX);
  for (int i = call->variant, written = 0; i < call->count; i++) {
    const Value *part = &call->values[i];
    if (part->type == SQLITE_NULL) continue;
    if (part->type != SQLITE_TEXT) return 0;
    if (call->variant && written++) put(&out, call->values->text, call->values->size);
    put(&out, part->text, part->size);
  }
  return give_output(call, &out);
}

/* --- searching under a collation ----------------------------------------------------------------------------------- */

typedef enum { UNKNOWN, EXACT, IGNORES_CASE } Equality;

/* Return how the call's collation compares printable ASCII. A language's collation may have contractions or other case pairs. */
static Equality equality_of(const Value *collation) {
  static const char *const simple[] = {"general_ci", "unicode_ci", "unicode_520_ci", "0900_ai_ci", "uca1400_ai_ci"};
  if (strncmp(collation->text, "utf8mb4_", 8) != 0 && strncmp(collation->text, "utf8mb3_", 8) != 0) return UNKNOWN;
  for (size_t i = 0; i < sizeof simple / sizeof *simple; i++)
    if (strcmp(collation->text + 8, simple[i]) == 0) return IGNORES_CASE;
  return strcmp(collation->text + 8, "bin") == 0 ? EXACT : UNKNOWN;
}

static int begins_with(const char *text, const Value *wanted, Equality equality) {
  for (size_t i = 0; i < wanted->size; i++)
    if (equality == EXACT ? text[i] != wanted->text[i] : upper(text[i]) != upper(wanted->text[i])) return 0;
  return 1;
}

/* The variant is the position of the text among the first two arguments. */
static int locate(const Call *call) {
  const Value *text = &call->values[call->variant], *wanted = &call->values[!call->variant];
  Equality equality = equality_of(&call->values[call->count - 1]);
  int64_t start = call->count == 4 ? call->values[2].integer : 1;
  if (equality == UNKNOWN || !is_needle(wanted) || !is_ascii(text) || !is_ascii(wanted) || start < 1) return 0;
  for (size_t at = clamped(start - 1, text->size); at + wanted->size <= text->size; at++)
    if (begins_with(text->text + at, wanted, equality)) return give_integer(call, (int64_t)at + 1);
  return give_integer(call, 0);
}

static int find_in_set(const Call *call) {
  const Value *wanted = call->values, *list = wanted + 1;
  Equality equality = equality_of(&call->values[2]);
  if (equality == UNKNOWN || !is_printable(wanted) || !is_printable(list)) return 0;
  for (size_t at = 0, number = 1, size; list->size && at <= list->size; at += size + 1, number++) {
    size = strcspn(list->text + at, ",");
    if (size == wanted->size && begins_with(list->text + at, wanted, equality)) return give_integer(call, (int64_t)number);
  }
  return give_integer(call, 0);
}

/* (wanted, value…, collation, letters), where all are integers, or all are texts without trailing spaces. */
static int field(const Call *call) {
  const Value *v = call->values;
  int count = call->count - 2, is_text = v->type == SQLITE_TEXT, found = 0;
  if (v[count].type != SQLITE_TEXT || v[count + 1].type != SQLITE_TEXT || v[count + 1].size != (size_t)count) return 0;
  Equality equality = is_text ? equality_of(&v[count]) : EXACT;
  for (int i = 0; i < count; i++) {
    if (equality == UNKNOWN || v[i].type != v->type || v[count + 1].text[i] != (is_text ? 's' : 'i')) return 0;
    if (!is_printable(&v[i]) || (v[i].size && v[i].text[v[i].size - 1] == ' ')) return 0;
    if (!found && v[i].integer == v->integer && v[i].size == v->size && begins_with(v[i].text, v, equality)) found = i;
  }
  return give_integer(call, found);
}

/* (value, list, position): a value that is short enough for C needs no accounting. */
static int count_item(const Call *call) {
  const Value *value = call->values;
  if (value->type == SQLITE_TEXT) return give_text(call, value->text, value->size);
  return sqlite3_result_blob64(call->context, value->text, value->size, SQLITE_TRANSIENT), 1;
}

const Scalar string_scalars[] = {
    {"count_item_", "tII|bII", count_item, 0},
    {"f_char_length", "t", char_length, 0},
    {"f_ascii", "t|b", first_byte, 0},
    {"f_left", "ti", left, 0},
    {"f_right", "ti", right, 0},
    {"f_substring", "tii|ti", substring, 0},
    {"f_substring_index", "tti", substring_index, 0},
    {"f_trim", "t|tt", trim, LEADING | TRAILING},
    {"f_ltrim", "t|tt", trim, LEADING},
    {"f_rtrim", "t|tt", trim, TRAILING},
    {"f_trim_leading", "t|tt", trim, LEADING},
    {"f_trim_trailing", "t|tt", trim, TRAILING},
    {"f_lower", "tT|t", change_case, 0},
    {"f_upper", "tT|t", change_case, 1},
    {"f_reverse", "t", reverse, 0},
    {"f_replace", "ttt", replace, 0},
    {"f_repeat", "ti", repeat, 0},
    {"f_lpad", "tit", pad, LEADING},
    {"f_rpad", "tit", pad, TRAILING},
    {"f_concat", "t+", concat, 0},
    {"f_concat_ws", "t?+", concat, 1},
    {"f_instr", "ttt", locate, 0},
    {"f_locate", "ttt|ttit", locate, 1},
    {"f_find_in_set", "ttt", find_in_set, 0},
    {"f_field", "TVVV+|IVVV+", field, 0},
    {0},
};
