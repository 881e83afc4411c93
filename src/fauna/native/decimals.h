/* Scaled integers in the machine's widest integer type. A function returns 0 for a number that does not fit. */
#ifndef FAUNA_DECIMALS_H
#define FAUNA_DECIMALS_H

#include "scalars.h"

#ifdef __SIZEOF_INT128__
typedef __int128 Exact;
enum { EXACT_DIGITS = 38 };
#else
typedef int64_t Exact;
enum { EXACT_DIGITS = 18 };
#endif

enum { WIDE_BYTES = 28, SCALE_MAX = 100 };

/* Return ten to a power from 0 to EXACT_DIGITS. */
Exact power_of_ten(int64_t digits);
/* Return whether the number has at most so many digits. */
int has_digits(Exact number, int64_t digits);

/* Multiply by ten to `digits`. A negative count drops digits: towards zero with `cut`, otherwise half away from zero. */
int shift_digits(Exact *number, int64_t digits, int cut);

/* Parse `[-]digits[.digits]`. */
int parse_exact(const char *text, size_t size, Exact *number, int *scale);
void put_exact(Output *out, Exact number, int scale);

/* Read an integer or a wide DECIMAL of at most EXACT_DIGITS digits. */
int read_exact(const Value *value, Exact *number);
void write_wide(Exact number, unsigned char *bytes);
int give_exact(const Call *call, Exact number, int wide);

#endif
