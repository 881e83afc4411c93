#include "dates.h"

#include "decimals.h"

static int number_at(const char *text, size_t count) {
  int number = 0;
  for (; count; count--, text++) {
    if (!is_digit(*text)) return -1;
    number = number * 10 + (*text - '0');
  }
  return number;
}

static int is_leap(int year) { return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0); }

int month_days(int year, int month) {
  static const unsigned char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  return days[month - 1] + (month == 2 && is_leap(year));
}

int parse_time_of_day(const char *text, size_t size, Moment *moment) {
  if (size < 8 || size == 9 || size > 9 + FRACTION_MAX || text[2] != ':' || text[5] != ':' || (size > 8 && text[8] != '.')) return 0;
  moment->hour = number_at(text, 2);
  moment->minute = number_at(text + 3, 2);
  moment->second = number_at(text + 6, 2);
  moment->microsecond = size == 8 ? 0 : number_at(text + 9, size - 9) * (int)power_of_ten(9 + FRACTION_MAX - (int)size);
  return within(moment->hour, 0, 23) && within(moment->minute, 0, 59) && within(moment->second, 0, 59) && moment->microsecond >= 0;
}

int parse_moment(const char *text, size_t size, Moment *moment) {
  if (size < DATE_BYTES || text[4] != '-' || text[7] != '-') return 0;
  *moment = (Moment){.year = number_at(text, 4), .month = number_at(text + 5, 2), .day = number_at(text + 8, 2)};
  if (moment->year < 1 || !within(moment->month, 1, 12) || !within(moment->day, 1, month_days(moment->year, moment->month))) return 0;
  return size == DATE_BYTES || (text[DATE_BYTES] == ' ' && parse_time_of_day(text + DATE_BYTES + 1, size - DATE_BYTES - 1, moment));
}

int read_moment(const Value *value, Moment *moment) {
  return value->type == SQLITE_TEXT && parse_moment(value->text, value->size, moment) && moment->year >= 1000;
}

void put_padded(Output *out, int number, int width) {
  char digits[12];
  int count = 0;
  for (; number || count < width; number /= 10) digits[count++] = (char)('0' + number % 10);
  while (count) put_char(out, digits[--count]);
}

void put_moment(Output *out, const Moment *moment, int scale) {
  const int parts[] = {moment->month, moment->day, moment->hour, moment->minute, moment->second};
  put_padded(out, moment->year, 4);
  for (int i = 0; i < (scale == DATE_ONLY ? 2 : 5); i++)
    put(out, (char[]){"-- ::"[i], (char)('0' + parts[i] / 10), (char)('0' + parts[i] % 10)}, 3);
  if (scale <= 0) return;
  put_char(out, '.');
  put_padded(out, moment->microsecond / (int)power_of_ten(FRACTION_MAX - scale), scale);
}

int give_moment(const Call *call, const Moment *moment, int scale) {
  OUTPUT(out, 32);
  put_moment(&out, moment, scale);
  return give_output(call, &out);
}

int day_number(int year, int month, int day) {
  static const short before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
  int last = month > 2 ? year : year - 1; /* the last year whose February has passed */
  return 365 * year + last / 4 - last / 100 + last / 400 + before[month - 1] + day;
}

int64_t time_us(const Moment *moment) { return ((moment->hour * 60 + moment->minute) * 60 + moment->second) * SECOND_US + moment->microsecond; }
int64_t moment_us(const Moment *moment) { return day_number(moment->year, moment->month, moment->day) * DAY_US + time_us(moment); }

int moment_at(int64_t total_us, Moment *moment) {
  if (!within(total_us / DAY_US, day_number(1, 1, 1), day_number(9999, 12, 31))) return 0;
  int number = (int)(total_us / DAY_US), seconds = (int)(total_us % DAY_US / SECOND_US);
  int year = number * 400 / 146097 + 1; /* 400 years have 146,097 days */
  while (day_number(year, 1, 1) > number) year--;
  int month = (number - day_number(year, 1, 1)) / 31 + 1;
  if (month < 12 && day_number(year, month + 1, 1) <= number) month++;
  *moment = (Moment){year, month, number - day_number(year, month, 0), seconds / 3600, seconds / 60 % 60, seconds % 60, (int)(total_us % SECOND_US)};
  return 1;
}
