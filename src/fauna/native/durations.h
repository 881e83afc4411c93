/* The durations of the statements that a worker thread has served, which the event loop collects about once a second.

   Similar durations share a slot. A slot packs their count and their sum into one word, so the loop takes both at once. */
#ifndef FAUNA_DURATIONS_H
#define FAUNA_DURATIONS_H

#include "module.h"

#include <stdatomic.h>
#include <stdint.h>
#include <time.h>

enum { DURATION_SLOTS = 140, DURATION_BITS = 36, DURATION_SUM_BITS = 38 };

typedef struct {
  _Atomic uint64_t slots[DURATION_SLOTS];
} Durations;

static inline uint64_t monotonic_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* Each power of two has four slots. */
static inline int slot_of(uint64_t us) {
  int shift = us < 8 ? 0 : 61 - __builtin_clzll(us);
  return us >> DURATION_BITS ? DURATION_SLOTS - 1 : 4 * shift + (int)(us >> shift);
}

/* Add a statement that began at `began_us` and ends now. */
static inline void add_duration(Durations *self, uint64_t began_us) {
  uint64_t us = monotonic_us() - began_us;
  if (us == 0) us = 1; /* a read by key can take less than the clock's unit */
  if (us >> DURATION_BITS) us = (UINT64_C(1) << DURATION_BITS) - 1;
  atomic_fetch_add_explicit(&self->slots[slot_of(us)], UINT64_C(1) << DURATION_SUM_BITS | us, memory_order_relaxed);
}

/* Empty the slots. Return a list of (mean microseconds, count), or NULL with an exception set. */
static inline PyObject *take_durations(Durations *self) {
  PyObject *all = PyList_New(0);
  for (int i = 0; all != NULL && i < DURATION_SLOTS; i++) {
    uint64_t slot = self->slots[i] ? atomic_exchange(&self->slots[i], 0) : 0;
    unsigned long long count = slot >> DURATION_SUM_BITS, sum = slot & ((UINT64_C(1) << DURATION_SUM_BITS) - 1);
    if (!count) continue;
    PyObject *one = Py_BuildValue("KK", (sum + count / 2) / count, count);
    if (one == NULL || PyList_Append(all, one) < 0) Py_CLEAR(all);
    Py_XDECREF(one);
  }
  return all;
}

#endif
