/* A number that rises when something changes: how a thread without Python's lock learns of that. */
#ifndef FAUNA_GENERATION_H
#define FAUNA_GENERATION_H

#include "module.h"

#include <stdatomic.h>

/* Odd while the change is under way. */
typedef struct {
  PyObject_HEAD
  _Atomic unsigned long long number;
} Generation;

extern PyTypeObject *GenerationType;

#endif
