/* Valid dates of the Gregorian calendar, and their stored text. */
#ifndef FAUNA_DATES_H
#define FAUNA_DATES_H

#include "scalars.h"

enum { DATE_BYTES = 10, DATETIME_BYTES = 19, FRACTION_MAX = 6, DATE_ONLY = -1 };
#define SECOND_US INT64_C(1000000)
#define DAY_US (86400 * SECOND_US)

typedef struct {
  int year, month, day, hour, minute, second, microsecond;
} Moment;

/* Parse 'YYYY-MM-DD[ HH:MM:SS[.ffffff]]' or 'HH:MM:SS[.ffffff]'. Return 0 for another format, a zero part or an invalid value. */
int parse_moment(const char *text, size_t size, Moment *moment);
int parse_time_of_day(const char *text, size_t size, Moment *moment);

/* Parse a function's argument. Years before 1000 are declined, which keeps calculations away from MySQL's irregular year 0. */
int read_moment(const Value *value, Moment *moment);

/* Write a number that is not negative with at least `width` digits. */
void put_padded(Output *out, int number, int width);
/* Write a moment with `scale` digits of a second, or DATE_ONLY. */
void put_moment(Output *out, const Moment *moment, int scale);
int give_moment(const Call *call, const Moment *moment, int scale);

int month_days(int year, int month);
/* Return TO_DAYS. */
int day_number(int year, int month, int day);
int64_t time_us(const Moment *moment);
/* Convert to and from microseconds since day 0. `moment_at` returns 0 outside the years 1 to 9999. */
int64_t moment_us(const Moment *moment);
int moment_at(int64_t total_us, Moment *moment);

#endif
