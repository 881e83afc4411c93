/* cv(conversion, value): conversions between numbers, texts and dates that give no warning. The conversion is a text; see
   fauna.sql.convert.specs. */
#include "dates.h"
#include "decimals.h"

/* The numbers of fauna.sqltypes.Kind, which are part of the file format. */
enum { TINYINT = 1, BIGINT = 5, DECIMAL = 6, DOUBLE = 8, DATE = 11, DATETIME = 13, TIMESTAMP = 14, CHAR = 15, VARCHAR = 16, LONGTEXT = 20 };
enum { IMPLICIT = 'i', COMPARED = 'm', CAST = 'c', STORE = 's' };
enum { SCALE_NOT_FIXED = 31, DOUBLE_DIGITS = 15 };

typedef struct {
  int64_t kind, length, scale;
  int is_unsigned, is_wide, is_zerofill, is_utf8;
} Type;

typedef struct {
  char mode;
  Type source, target;
} Conversion;

static int parse_number(const char **at, int64_t *number) {
  for (*number = 0; is_digit(**at) && *number <= UINT32_MAX; ++*at) *number = *number * 10 + (**at - '0');
  return *(*at)++ == ',';
}

/* Parse `;kind,length,scale,flags,collation,members`. */
static int parse_type(const char **at, Type *type) {
  *type = (Type){0};
  if (*(*at)++ != ';' || !parse_number(at, &type->kind) || !parse_number(at, &type->length) || !parse_number(at, &type->scale)) return 0;
  for (; **at != ','; ++*at) {
    if (**at == 'u') type->is_unsigned = 1;
    else if (**at == 'w') type->is_wide = 1;
    else if (**at == 'z') type->is_zerofill = 1;
    else return 0;
  }
  type->is_utf8 = strncmp(*at, ",utf8", 5) == 0;
  while (**at && **at != ';') ++*at;
  return type->scale <= SCALE_MAX;
}

static int parse_conversion(const char *at, Conversion *conversion) {
  char mode = conversion->mode = *at++;
  if (mode != IMPLICIT && mode != COMPARED && mode != CAST && mode != STORE) return 0;
  return parse_type(&at, &conversion->source) && parse_type(&at, &conversion->target);
}

static int is_integer(const Type *type) { return within(type->kind, TINYINT, BIGINT); }
static int is_text(const Type *type) { return within(type->kind, CHAR, LONGTEXT); }

static int read_number(const Type *source, const Value *value, Exact *number, int *scale) {
  if (is_text(source))
    return value->type == SQLITE_TEXT && parse_exact(value->text, value->size, number, scale) && (*number != 0 || value->text[0] != '-');
  if (!is_integer(source) && source->kind != DECIMAL) return 0;
  *scale = source->kind == DECIMAL ? (int)source->scale : 0;
  return value->type == (source->is_wide ? SQLITE_BLOB : SQLITE_INTEGER) && read_exact(value, number) && !(source->is_unsigned && *number < 0);
}

static int fits_integer(const Type *type, Exact number) {
  if (type->kind == BIGINT) return 1; /* `give_exact` checks 64 bits */
  int64_t limit = INT64_C(1) << (8 * type->kind - !type->is_unsigned); /* the number of a smaller kind is its size in bytes */
  return number < limit && number >= -limit;
}

static int to_number(const Call *call, const Conversion *conversion, const Value *value) {
  const Type *target = &conversion->target;
  Exact number;
  int scale;
  if (!read_number(&conversion->source, value, &number, &scale) || (target->is_unsigned && number < 0)) return 0;
  if (is_integer(target)) return scale == 0 && fits_integer(target, number) && give_exact(call, number, 0);
  if (target->kind == DOUBLE) /* the quotient of two exact doubles is correctly rounded */
    return target->scale >= SCALE_NOT_FIXED && scale <= DOUBLE_DIGITS && has_digits(number, DOUBLE_DIGITS) &&
           give_real(call, (double)(int64_t)number / (double)(int64_t)power_of_ten(scale));
  if (conversion->mode == STORE && scale > target->scale) return 0;
  return shift_digits(&number, target->scale - scale, 0) && has_digits(number, target->length) && give_exact(call, number, target->is_wide);
}

static int to_varchar(const Call *call, const Conversion *conversion, const Value *value) {
  const Type *source = &conversion->source, *target = &conversion->target;
  int is_unlimited = conversion->mode == IMPLICIT || (conversion->mode != STORE && target->length == 0), scale;
  int64_t limit = is_unlimited ? INT64_MAX : target->length;
  Exact number;
  OUTPUT(out, 2 * SCALE_MAX);
  if (!target->is_utf8) return 0;
  if (is_text(source)) return value->type == SQLITE_TEXT && is_ascii(value) && (int64_t)value->size <= limit && give_text(call, value->text, value->size);
  if (source->is_zerofill || !read_number(source, value, &number, &scale)) return 0;
  put_exact(&out, number, scale);
  return (int64_t)out.size <= limit && give_output(call, &out);
}

static int to_date(const Call *call, const Conversion *conversion, const Value *value) {
  const Type *source = &conversion->source, *target = &conversion->target;
  Moment moment;
  if (!read_moment(value, &moment) || target->scale > FRACTION_MAX) return 0;
  int given = value->size == DATE_BYTES ? DATE_ONLY : value->size == DATETIME_BYTES ? 0 : (int)value->size - DATETIME_BYTES - 1;
  int wanted = target->kind == DATE ? DATE_ONLY : (int)target->scale;
  int is_as_declared = source->kind == DATE ? given == DATE_ONLY : within(source->kind, DATETIME, TIMESTAMP) && given == source->scale;
  return (is_as_declared || is_text(source)) && (conversion->mode != STORE || given <= wanted) && give_moment(call, &moment, wanted);
}

static int convert(const Call *call) {
  const Value *value = &call->values[1];
  Conversion conversion;
  if (!parse_conversion(call->values->text, &conversion)) return 0;
  int64_t kind = conversion.target.kind;
  if (within(kind, TINYINT, DECIMAL) || kind == DOUBLE) return to_number(call, &conversion, value);
  if (kind == VARCHAR) return to_varchar(call, &conversion, value);
  return (kind == DATE || kind == DATETIME) && to_date(call, &conversion, value);
}

const Scalar conversion_scalars[] = {{"cv", "Tv", convert, 0}, {0}};
