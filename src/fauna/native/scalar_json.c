/* JSON functions; see fauna.sql.functions.json. */
#include "decimals.h"
#include "json.h"

enum { CANDIDATE_BYTES_MAX = 64 }; /* JSON_CONTAINS reads the document once for each item of the candidate */
enum { UNDECIDED = -1 };

static int is_container(const char *value) { return *value == '{' || *value == '['; }
static int is_number(const char *value) { return *value == '-' || is_digit(*value); }
static size_t size_of(const char *value) { return (size_t)(json_end(value) - value); }

/* Find the value of the first argument at the path in argument number `path`, or its root if the call has no such argument. */
static int locate(const Call *call, int path, const char **value) {
  *value = json_root(call->values);
  return *value != NULL && (path >= call->count || json_follow(value, &call->values[path]));
}

static int give_unquoted(const Call *call, const char *string) {
  OUTPUT(out, ARGUMENT_BYTES_MAX);
  return put_unquoted(&out, string) && give_output(call, &out);
}

static int valid(const Call *call) { return json_root(call->values) != NULL && give_integer(call, 1); }

static int extract(const Call *call) {
  const char *value;
  OUTPUT(out, ARGUMENT_BYTES_MAX);
  if (!locate(call, 1, &value)) return 0;
  if (value == NULL) return give_null(call);
  put_loose(&out, value, json_end(value));
  return give_output(call, &out);
}

static int scalar_value(const Call *call) {
  const char *value;
  if (!locate(call, 1, &value)) return 0;
  if (value == NULL || *value == 'n' || is_container(value)) return give_null(call);
  if (*value == '"') return give_unquoted(call, value);
  return is_number(value) ? give_text(call, value, size_of(value)) : give_word(call, *value == 't' ? "1" : "0");
}

static int query(const Call *call) {
  const char *value;
  return locate(call, 1, &value) && (value != NULL && is_container(value) ? give_text(call, value, size_of(value)) : give_null(call));
}

static int unquote(const Call *call) {
  const Value *text = call->values;
  if (text->text[0] == '"') return json_root(text) != NULL && give_unquoted(call, text->text);
  return within(text->text[0], '!', '~') && give_text(call, text->text, text->size);
}

static int number_text(const Call *call) { return (is_number(call->values->text) || call->values->text[0] == '"') && unquote(call); }

/* JSON_EXISTS, or JSON_CONTAINS_PATH with one path. */
static int exists(const Call *call) {
  const char *value;
  if (call->count == 3 && !equals(&call->values[1], "one") && !equals(&call->values[1], "all")) return 0;
  return locate(call, call->count - 1, &value) && give_integer(call, value != NULL);
}

static int length(const Call *call) {
  const char *value;
  if (!locate(call, 1, &value)) return 0;
  if (value == NULL) return give_null(call);
  if (!is_container(value)) return give_integer(call, 1);
  int children = 0;
  for (const char *child = json_first(value); child != NULL; child = json_next(child)) children++;
  return give_integer(call, *value == '{' ? children / 2 : children);
}

static int type(const Call *call) {
  const char *value = json_root(call->values);
  if (value == NULL) return 0;
  if (is_number(value)) return give_word(call, strchr(value, '.') != NULL ? "DOUBLE" : "INTEGER");
  return give_word(call, *value == '{' ? "OBJECT" : *value == '[' ? "ARRAY" : *value == '"' ? "STRING" : *value == 'n' ? "NULL" : "BOOLEAN");
}

/* Return whether a scalar is in a form in which equal values have equal texts. */
static int is_canonical(const char *value) {
  if (is_number(value)) return strspn(value, "-0123456789") == size_of(value) && strncmp(value, "-0", 2) != 0;
  return memchr(value, '\\', size_of(value)) == NULL;
}

/* Return whether `target` contains a candidate without objects, or UNDECIDED. */
static int holds(const char *target, const char *candidate) {
  if (*candidate == '{') return UNDECIDED;
  if (*target != '[') {
    if (*target == '{' || *candidate == '[') return 0;
    if (size_of(target) == size_of(candidate) && memcmp(target, candidate, size_of(target)) == 0) return 1;
    return is_canonical(target) && is_canonical(candidate) ? 0 : UNDECIDED;
  }
  int needs_all = *candidate == '[';
  for (const char *item = json_first(needs_all ? candidate : target); item != NULL; item = json_next(item)) {
    int found = *item == '[' ? UNDECIDED : needs_all ? holds(target, item) : holds(item, candidate);
    if (found != needs_all) return found;
  }
  return needs_all;
}

static int contains(const Call *call) {
  const char *target, *candidate = call->values[1].size <= CANDIDATE_BYTES_MAX ? json_root(&call->values[1]) : NULL;
  if (candidate == NULL || !locate(call, 2, &target)) return 0;
  int found = target == NULL ? 0 : holds(target, candidate);
  return found != UNDECIDED && give_integer(call, found);
}

/* --- constructors -------------------------------------------------------------------------------------------------- */

/* Write an SQL value that has this type letter as JSON. */
static int put_sql_value(Output *out, const Value *value, char letter) {
  int is_text = value->type == SQLITE_TEXT, is_integer = value->type == SQLITE_INTEGER;
  if (value->type == SQLITE_NULL) put_word(out, "null");
  else if (is_integer && letter == 'b') put_word(out, value->integer ? "true" : "false");
  else if (is_integer && letter == 'i') put_exact(out, value->integer, 0);
  else if (is_text && (letter == 'd' || letter == 'j')) put(out, value->text, value->size);
  else return is_text && (letter == 's' || letter == 'D' || letter == 'T') && put_quoted(out, value);
  return 1;
}

/* Return the type letters of a call whose arguments are within every max_allowed_packet, or NULL. */
static const char *letters_of(const Call *call) {
  const Value *letters = &call->values[call->count - 1];
  size_t size = 0;
  for (int i = 0; i < call->count; i++) size += call->values[i].size;
  return letters->type == SQLITE_TEXT && is_ascii(letters) && letters->size == (size_t)call->count - 1 && size <= GROWN_BYTES_MAX ? letters->text : NULL;
}

/* JSON_ARRAY, or with the variant JSON_OBJECT. */
static int construct(const Call *call) {
  const char *letters = letters_of(call);
  int is_object = call->variant, count = call->count - 1;
  OUTPUT(out, GROWN_BYTES_MAX);
  if (letters == NULL || (is_object && count % 2)) return 0;
  put_char(&out, is_object ? '{' : '[');
  for (int i = 0; i < count; i++) {
    const Value *value = &call->values[i];
    if (i) put_word(&out, is_object && i % 2 ? ": " : ", ");
    if (!(is_object && i % 2 == 0 ? value->type == SQLITE_TEXT && put_quoted(&out, value) : put_sql_value(&out, value, letters[i]))) return 0;
  }
  put_char(&out, is_object ? '}' : ']');
  return give_output(call, &out);
}

/* JSON_SET or JSON_REPLACE of one value that exists: (document, path, value, letters) */
static int replace(const Call *call) {
  const Value *v = call->values;
  const char *letters = letters_of(call), *old;
  OUTPUT(out, GROWN_BYTES_MAX);
  if (letters == NULL || letters[2] == 'j' || !locate(call, 1, &old) || old == NULL) return 0;
  put_loose(&out, v->text, old);
  if (!put_sql_value(&out, &v[2], letters[2])) return 0;
  put_loose(&out, json_end(old), v->text + v->size);
  return give_output(call, &out);
}

const Scalar json_scalars[] = {
    {"f_json_valid", "t", valid, 0},
    {"f_json_extract", "tt", extract, 0},
    {"f_json_value", "tt", scalar_value, 0},
    {"f_json_query", "tt", query, 0},
    {"f_json_unquote", "t", unquote, 0},
    {"json_number", "t", number_text, 0},
    {"f_json_exists", "tt", exists, 0},
    {"f_json_contains_path", "ttt", exists, 0},
    {"f_json_length", "t|tt", length, 0},
    {"f_json_type", "t", type, 0},
    {"f_json_contains", "tt|ttt", contains, 0},
    {"f_json_array", "?+", construct, 0},
    {"f_json_object", "?+", construct, 1},
    {"f_json_set", "TT?T", replace, 0},
    {"f_json_replace", "TT?T", replace, 0},
    {0},
};
