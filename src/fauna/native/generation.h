/* A change counter by which a thread without the GIL detects invalidation. */
#ifndef FAUNA_GENERATION_H
#define FAUNA_GENERATION_H

#include "module.h"

#include <stdatomic.h>

/* The number is odd while a change is in progress. */
typedef struct {
  PyObject_HEAD
  _Atomic unsigned long long number;
} Generation;

extern PyTypeObject *GenerationType;

#endif
