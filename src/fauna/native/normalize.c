/* Normalization of a statement whose literals are all short numbers or strings without escapes; see fauna.parser.normalize.

   Such a text means the same in every sql_mode. Any other is left to Python. */
#include "module.h"

enum { INT32 = 1, DECIMAL = 5, STRING = 7, DIGITS_MAX = 9, CHARACTERS_MAX = 16384 };

typedef const unsigned char *Position;

static int is_digit(unsigned char byte) { return byte >= '0' && byte <= '9'; }
static int is_name(unsigned char byte) { return is_digit(byte) || ((byte | 32) >= 'a' && (byte | 32) <= 'z') || byte == '_' || byte == '$'; }

/* Return the position after the closing quote, or NULL if there is none or the text has an escape. */
static Position past_quoted(Position at, Position end) {
  Position close = memchr(at + 1, *at, (size_t)(end - at - 1));
  return close == NULL || close[1] == *at || memchr(at, '\\', (size_t)(close - at)) != NULL ? NULL : close + 1;
}

static int is_operator_or_space(Position at) {
  if ((at[0] == '-' && at[1] == '-') || (at[0] == '/' && at[1] == '*') || (at[0] == '.' && is_digit(at[1]))) return 0;
  return *at && strchr(" ,.()=<>\n*+-/\t\r!%&|^~?", *at) != NULL;
}

static int add_literal(Buffer *digest, char placeholder, PyObject *literals, PyObject *value) {
  int added = value != NULL && PyList_Append(literals, value) == 0;
  Py_XDECREF(value);
  buffer_put(digest, &placeholder, 1);
  return added;
}

/* Read a number such as 12.50. Its placeholder is followed by the two counts of digits, as characters from U+0100 on. */
static Position read_decimal(Position at, Position point, Buffer *digest, PyObject *literals) {
  Position next = point + 1;
  while (is_digit(*next) && next - point <= DIGITS_MAX) next++;
  if (is_name(*next) || *next == '.') return NULL;
  if (!add_literal(digest, DECIMAL, literals, PyUnicode_FromStringAndSize((const char *)at, next - at))) return NULL;
  unsigned char counts[] = {0xC4, (unsigned char)(0x80 + (point - at)), 0xC4, (unsigned char)(0x80 + (next - point - 1))};
  buffer_put(digest, counts, sizeof counts);
  return next;
}

/* Read one token of a text that ends with a zero byte. Return its end, or NULL if Python must read the text. */
static Position read_token(Position at, Position end, Buffer *digest, PyObject *literals) {
  Position next = at;
  if (*at == '\'') {
    if ((next = past_quoted(at, end)) == NULL) return NULL;
    return add_literal(digest, STRING, literals, PyUnicode_DecodeUTF8((const char *)at + 1, next - at - 2, NULL)) ? next : NULL;
  }
  if (is_digit(*at)) {
    long number = 0;
    for (; is_digit(*next) && next - at < DIGITS_MAX; next++) number = number * 10 + (*next - '0');
    if (*next == '.' && is_digit(next[1])) return read_decimal(at, next, digest, literals);
    return !is_name(*next) && *next != '.' && add_literal(digest, INT32, literals, PyLong_FromLong(number)) ? next : NULL;
  }
  if (is_name(*at)) {
    while (is_name(*next)) next++;
    if (*next == '\'') return NULL; /* x'41' and the like */
  } else {
    next = *at == '`' ? past_quoted(at, end) : is_operator_or_space(at) ? at + 1 : NULL;
  }
  if (next != NULL) buffer_put(digest, at, (size_t)(next - at));
  return next;
}

/* split_literals(text): return (digest, literals), or None. */
static PyObject *split_literals(PyObject *module, PyObject *text) {
  (void)module;
  Py_ssize_t size = 0;
  Position at = PyUnicode_GetLength(text) > CHARACTERS_MAX ? NULL : (Position)PyUnicode_AsUTF8AndSize(text, &size);
  if (at == NULL) {
    PyErr_Clear(); /* the text has invalid bytes */
    Py_RETURN_NONE;
  }
  PyObject *literals = PyList_New(0), *found = NULL;
  if (literals == NULL) return NULL;
  Buffer digest = {0};
  for (Position end = at + size; at != NULL && at < end;) at = read_token(at, end, &digest, literals);
  if (at != NULL && size && !digest.failed) found = Py_BuildValue("s#N", digest.data, (Py_ssize_t)digest.size, PyList_AsTuple(literals));
  buffer_free(&digest);
  Py_DECREF(literals);
  return found != NULL || PyErr_Occurred() ? found : Py_NewRef(Py_None);
}

static PyMethodDef functions[] = {
    {"split_literals", split_literals, METH_O, "Return the digest and the literals of a plain statement, or None."},
    {NULL, NULL, 0, NULL},
};

int add_normalize(PyObject *module) { return PyModule_AddFunctions(module, functions); }
