/* REGEXP for simple patterns: runs the automaton that fauna.sql.functions.regex_automaton builds. */
#include "scalars.h"

enum { TEXT_START = 0, TEXT_END = 1, STATES = 64 };
enum { CALLS_MIN = 64 }; /* building an automaton pays only for a pattern that many rows share */

/* A set of states has a bit for each. */
typedef struct {
  uint64_t subject_bytes_max, first, last, accepting[128], following[STATES];
} Automaton;

typedef struct {
  int calls, is_built;
  Automaton automaton;
} Site;

static int build(const Call *call, Automaton *automaton) {
  const Value *pattern = &call->values[1];
  PyGILState_STATE state = PyGILState_Ensure();
  int is_built = 0;
  if (!PyErr_Occurred()) {
    PyObject *found = PyObject_CallFunction(call->lookup, "s#s", pattern->text, (Py_ssize_t)pattern->size, call->values[2].text);
    is_built = found != NULL && PyBytes_Check(found) && PyBytes_Size(found) == sizeof *automaton;
    if (is_built) memcpy(automaton, PyBytes_AsString(found), sizeof *automaton);
    Py_XDECREF(found);
    PyErr_Clear(); /* the Python fallback reports the error */
  }
  PyGILState_Release(state);
  return is_built;
}

static int matches(const Automaton *automaton, const Value *subject) {
  uint64_t active = automaton->first & automaton->accepting[TEXT_START];
  for (size_t i = 0; i <= subject->size && !(active & automaton->last); i++) {
    uint64_t next = automaton->first;
    for (; active; active &= active - 1) next |= automaton->following[__builtin_ctzll(active)];
    active = next & automaton->accepting[i < subject->size ? subject->text[i] : TEXT_END];
  }
  return (active & automaton->last) != 0;
}

/* (subject, pattern, collation). SQLite keeps the site while the pattern is constant; the collation always is. */
static int regexp_like(const Call *call) {
  const Value *subject = call->values;
  Site *site = sqlite3_get_auxdata(call->context, 1);
  if (site == NULL) {
    sqlite3_set_auxdata(call->context, 1, calloc(1, sizeof *site), free);
    return 0;
  }
  if (site->calls < CALLS_MIN && ++site->calls == CALLS_MIN) site->is_built = build(call, &site->automaton);
  if (!site->is_built || subject->size > site->automaton.subject_bytes_max || !is_printable(subject)) return 0;
  return give_integer(call, matches(&site->automaton, subject));
}

const Scalar regex_scalars[] = {{"f_regexp_like", "ttt", regexp_like, 0}, {0}};
