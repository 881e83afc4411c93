#include "decimals.h"

Exact power_of_ten(int64_t digits) {
  static const int powers[] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};
  Exact power = powers[digits % 9];
  for (; digits >= 9; digits -= 9) power *= 1000000000;
  return power;
}

int has_digits(Exact number, int64_t digits) {
  Exact limit = power_of_ten(digits < EXACT_DIGITS ? digits : EXACT_DIGITS);
  return number < limit && number > -limit;
}

int shift_digits(Exact *number, int64_t digits, int cut) {
  if (digits == 0) return 1;
  if (!within(digits, -EXACT_DIGITS, EXACT_DIGITS)) return 0;
  if (digits > 0) return !__builtin_mul_overflow(*number, power_of_ten(digits), number);
  Exact unit = power_of_ten(-digits), whole = *number / unit, rest = *number - whole * unit;
  *number = cut ? whole : whole + (rest >= unit / 2) - (rest <= -unit / 2);
  return 1;
}

int parse_exact(const char *text, size_t size, Exact *number, int *scale) {
  const char *end = text + size;
  int negative = text < end && *text == '-', digits = 0, point = -1;
  int64_t first = 0; /* the leading digits, which need no wide arithmetic */
  for (text += negative; text < end && digits < 18 && is_digit(*text); text++, digits++) first = first * 10 + (*text - '0');
  Exact found = first;
  for (; text < end; text++) {
    if (*text == '.') {
      if (point >= 0 || !digits) return 0;
      point = digits;
      continue;
    }
    if (!is_digit(*text) || ++digits > EXACT_DIGITS) return 0;
    found = found * 10 + (*text - '0');
  }
  if (!digits || point == digits) return 0;
  *number = negative ? -found : found;
  *scale = point < 0 ? 0 : digits - point;
  return 1;
}

void put_exact(Output *out, Exact number, int scale) {
  char text[SCALE_MAX + 4], *end = text + sizeof text, *at = end;
  if (number < 0) put_char(out, '-');
  for (int place = 0; number != 0 || place <= scale; place++, number /= 10) {
    if (scale && place == scale) *--at = '.';
    *--at = (char)('0' + abs((int)(number % 10)));
  }
  put(out, at, (size_t)(end - at));
}

/* A wide DECIMAL is in big-endian two's complement, with the sign bit inverted. */
int read_exact(const Value *value, Exact *number) {
  if (value->type == SQLITE_INTEGER) {
    *number = value->integer;
    return sizeof(Exact) > sizeof(int64_t) || has_digits(*number, EXACT_DIGITS);
  }
  if (value->type != SQLITE_BLOB || value->size != WIDE_BYTES) return 0;
  const unsigned char *bytes = (const unsigned char *)value->text;
  size_t first = WIDE_BYTES - sizeof(Exact);
  int fill = bytes[first] & 0x80 ? 0xff : 0;
  for (size_t i = 0; i < first; i++)
    if (bytes[i] != (i ? fill : fill ^ 0x80)) return 0;
  Exact found = fill ? -1 : 0;
  for (size_t i = first; i < WIDE_BYTES; i++) found = found * 256 + bytes[i];
  *number = found;
  return has_digits(found, EXACT_DIGITS);
}

int narrow_wide_decimal(sqlite3_value *blob, int64_t *scaled) {
  Value value = {.type = SQLITE_BLOB, .text = sqlite3_value_blob(blob)};
  Exact number;
  value.size = (size_t)sqlite3_value_bytes(blob);
  return read_exact(&value, &number) && (*scaled = (int64_t)number) == number;
}

void write_wide(Exact number, unsigned char *bytes) {
  memset(bytes, number < 0 ? 0xff : 0, WIDE_BYTES);
  for (int i = WIDE_BYTES - 1; number != 0 && number != -1; i--, number >>= 8) bytes[i] = (unsigned char)number;
  bytes[0] ^= 0x80;
}

int give_exact(const Call *call, Exact number, int wide) {
  unsigned char bytes[WIDE_BYTES];
  if (!wide) return number == (int64_t)number && give_integer(call, (int64_t)number);
  write_wide(number, bytes);
  sqlite3_result_blob64(call->context, bytes, WIDE_BYTES, SQLITE_TRANSIENT);
  return 1;
}
