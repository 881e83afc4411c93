/* Arithmetic and rounding; see fauna.sql.runtime.arithmetic and operator_callbacks. */
#include "decimals.h"

#include <math.h>

/* A variant is an operator's character, with flags for the result's type. */
enum { OPERATOR = 0xff, WIDE = 0x100, UNSIGNED = 0x200 };
enum { EXACT_POWER_MAX = 18 }; /* of ten, both as an Exact and as a double */

static int is_scale(const Value *value) { return within(value->integer, 0, SCALE_MAX); }

static int checked_integer(const Call *call) { return give_integer(call, call->values[0].integer); }
static int give_finite(const Call *call, double number) { return isfinite(number) && give_real(call, number); }
static int checked_real(const Call *call) { return give_finite(call, call->values[0].real); }
static int real_quotient(const Call *call) { return call->values[1].real != 0 && give_finite(call, call->values[0].real / call->values[1].real); }
static int square_root(const Call *call) { return call->values[0].real >= 0 && give_finite(call, sqrt(call->values[0].real)); }

static int apply(int operator, Exact a, Exact b, Exact *result) {
  switch (operator) {
    case '+': return !__builtin_add_overflow(a, b, result);
    case '-': return !__builtin_sub_overflow(a, b, result);
    case '*': return !__builtin_mul_overflow(a, b, result);
    case '/': return b != 0 && (*result = a / b, 1);
    case '%': return b != 0 && (*result = a % b, 1);
    case '&': return *result = a & b, 1;
    case '|': return *result = a | b, 1;
    case '^': return *result = a ^ b, 1;
  }
  return 0;
}

/* (a, b), (a, b, the expression's text), or (a, b, scale, the result's scale) */
static int binary(const Call *call) {
  const Value *v = call->values;
  Exact a, b, result;
  if (!read_exact(&v[0], &a) || !read_exact(&v[1], &b) || !apply(call->variant & OPERATOR, a, b, &result)) return 0;
  if (call->count == 4 && !(is_scale(&v[2]) && is_scale(&v[3]) && shift_digits(&result, v[3].integer - v[2].integer, 0))) return 0;
  return !(call->variant & UNSIGNED && result < 0) && give_exact(call, result, call->variant & WIDE);
}

static int absolute(const Call *call) {
  Exact number;
  return read_exact(call->values, &number) && give_exact(call, number < 0 ? -number : number, call->variant);
}

static int give_quotient(const Call *call, const Value *divisor, int64_t digits) {
  Exact a, b;
  if (!read_exact(call->values, &a) || !read_exact(divisor, &b) || b == 0 || digits < 0) return 0;
  return shift_digits(&a, digits, 0) && give_exact(call, a / b, call->variant);
}

static int narrow_quotient(const Call *call) { return give_quotient(call, &call->values[1], call->values[2].integer); }

static int wide_quotient(const Call *call) {
  const Value *v = call->values;
  return is_scale(&v[1]) && is_scale(&v[3]) && is_scale(&v[4]) && give_quotient(call, &v[2], v[4].integer - v[1].integer + v[3].integer);
}

/* (a, scale, the result's scale), or (a, digits to drop) */
static int rescaled(const Call *call) {
  const Value *v = call->values;
  Exact number;
  if (!read_exact(v, &number) || !is_scale(&v[1]) || !is_scale(&v[call->count - 1])) return 0;
  return shift_digits(&number, (call->count == 3 ? v[2].integer : 0) - v[1].integer, 0) && give_exact(call, number, call->variant);
}

/* (a, scale, digits, the result's scale, cut) */
static int rounded(const Call *call) {
  const Value *v = call->values;
  Exact number;
  if (!read_exact(v, &number) || !is_scale(&v[1]) || !is_scale(&v[3]) || !within(v[2].integer, -EXACT_DIGITS, EXACT_DIGITS)) return 0;
  int64_t kept = v[2].integer < v[1].integer ? v[2].integer : v[1].integer;
  if (kept > v[3].integer) kept = v[3].integer;
  return shift_digits(&number, kept - v[1].integer, v[4].integer != 0) && shift_digits(&number, v[3].integer - kept, 0) &&
         give_exact(call, number, call->variant);
}

/* (a, scale, up) */
static int ceiling_or_floor(const Call *call) {
  const Value *v = call->values;
  Exact number;
  if (!read_exact(v, &number) || !within(v[1].integer, 0, EXACT_DIGITS)) return 0;
  Exact unit = power_of_ten(v[1].integer), rest = number % unit;
  return give_exact(call, number / unit + (v[2].integer ? rest > 0 : -(rest < 0)), call->variant);
}

static int rounded_real(const Call *call) {
  if (!within(call->values[1].integer, 0, EXACT_POWER_MAX)) return 0;
  double unit = (double)power_of_ten(call->values[1].integer), scaled = call->values[0].real * unit;
  if (!(fabs(scaled) < 0x1p53)) return 0;
  return give_real(call, (double)(int64_t)(call->variant ? scaled : rint(scaled)) / unit); /* an integer has no negative zero */
}

/* (a, scale). The quotient of two exact doubles is correctly rounded. */
static int nearest_real(const Call *call) {
  int64_t number = call->values[0].integer, scale = call->values[1].integer, exact_max = INT64_C(1) << 53;
  return within(number, -exact_max, exact_max) && within(scale, 0, EXACT_POWER_MAX) && give_real(call, (double)number / (double)power_of_ten(scale));
}

static int decimal_text(const Call *call) {
  Exact number;
  OUTPUT(out, 2 * SCALE_MAX);
  if (!read_exact(call->values, &number) || !is_scale(&call->values[1])) return 0;
  put_exact(&out, number, (int)call->values[1].integer);
  return give_output(call, &out);
}

const Scalar number_scalars[] = {
    {"ck", "iT|i", checked_integer, 0},
    {"ckd", "i", checked_integer, 0},
    {"ckr", "rT|r", checked_real, 0},
    {"rdiv", "rrT|rr", real_quotient, 0},
    {"f_sqrt", "r", square_root, 0},
    {"idiv", "iiT|ii", binary, '/'},
    {"imod", "ii", binary, '%'},
    {"u_add", "iiT|ii", binary, '+' | UNSIGNED},
    {"u_sub", "iiT|ii", binary, '-' | UNSIGNED},
    {"u_mul", "iiT|ii", binary, '*' | UNSIGNED},
    {"u_div", "iiT|ii", binary, '/' | UNSIGNED},
    {"u_mod", "ii", binary, '%' | UNSIGNED},
    {"u_and", "ii", binary, '&' | UNSIGNED},
    {"u_or", "ii", binary, '|' | UNSIGNED},
    {"u_xor", "ii", binary, '^' | UNSIGNED},
    {"dec_add", "vvT|vv", binary, '+' | WIDE},
    {"dec_sub", "vvT|vv", binary, '-' | WIDE},
    {"dec_mul", "vvT|vv|vvII", binary, '*' | WIDE},
    {"dec_mod", "vv", binary, '%' | WIDE},
    {"i_abs", "iT|i", absolute, 0},
    {"dec_abs", "v", absolute, WIDE},
    {"dn_div", "iiI", narrow_quotient, 0},
    {"dec_div", "vIvII", wide_quotient, WIDE},
    {"dn_real", "iI", nearest_real, 0},
    {"dn_round", "iI", rescaled, 0},
    {"dec_rescale", "vII", rescaled, WIDE},
    {"dn_rt", "iIiII", rounded, 0},
    {"dec_rt", "vIiII", rounded, WIDE},
    {"dn_cf", "vII", ceiling_or_floor, 0},
    {"dec_cf", "vII", ceiling_or_floor, WIDE},
    {"r_round", "ri", rounded_real, 0},
    {"r_truncate", "ri", rounded_real, 1},
    {"d_arg", "vI", decimal_text, 0},
    {0},
};
