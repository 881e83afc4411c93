/* Date and time functions; see fauna.sql.functions.temporal. */
#include "dates.h"
#include "decimals.h"

enum { EPOCH_DAY = 719528, UNIX_DAYS = 24855, QUANTITY_MAX = 10000000 };
#define EPOCH_US (EPOCH_DAY * DAY_US)

static const char *const month_names[] = {"January", "February", "March",     "April",   "May",      "June",
                                          "July",    "August",   "September", "October", "November", "December"};
static const char *const day_names[] = {"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"};

static int is_scale(const Value *value) { return within(value->integer, 0, FRACTION_MAX); }

/* Read an argument whose type letter says that it is a DATE or a DATETIME. */
static int read_typed(const Value *value, char letter, Moment *moment) {
  return letter == (value->size == DATE_BYTES ? 'D' : 'T') && read_moment(value, moment);
}

/* --- parts of a date ----------------------------------------------------------------------------------------------- */

static int day_of(const Moment *moment) { return day_number(moment->year, moment->month, moment->day); }
static int day_of_year(const Moment *moment) { return day_of(moment) - day_number(moment->year, 1, 0); }
static int weekday(int number, int sunday_first) { return (number + 5 + sunday_first) % 7; }

/* Return the first day of week 1, which is either the first whole week or the first with four days in the year. */
static int first_week(int year, int mode) {
  int monday_first = mode & 1, must_be_whole = (mode >> 2 & 1) == monday_first;
  int first = day_number(year, 1, 1), missing = weekday(first, !monday_first);
  return first - missing + (missing > (must_be_whole ? 0 : 3) ? 7 : 0);
}

/* Return the week's year times 100, plus the week. Without bit 2 of the mode, every day counts in its own year. */
static int year_week(const Moment *moment, int mode) {
  int today = day_of(moment), year = moment->year;
  if (mode & 2) year += (today >= first_week(year + 1, mode)) - (today < first_week(year, mode));
  return year * 100 + (today - first_week(year, mode) + 7) / 7;
}

enum { TO_DAYS, TO_SECONDS, WEEKDAY, DAY_OF_WEEK, DAY_OF_YEAR, WEEK, YEAR_WEEK, ISO_WEEK, DAY_NAME, MONTH_NAME, LAST_DAY };

static int date_part(const Call *call) {
  Moment moment;
  if (!read_moment(call->values, &moment)) return 0;
  int mode = call->count > 1 ? (int)(call->values[1].integer & 7) : 0;
  switch (call->variant) {
    case TO_DAYS: return give_integer(call, day_of(&moment));
    case TO_SECONDS: return give_integer(call, moment_us(&moment) / SECOND_US);
    case WEEKDAY: return give_integer(call, weekday(day_of(&moment), 0));
    case DAY_OF_WEEK: return give_integer(call, weekday(day_of(&moment), 1) + 1);
    case DAY_OF_YEAR: return give_integer(call, day_of_year(&moment));
    case WEEK: return give_integer(call, year_week(&moment, mode) % 100);
    case YEAR_WEEK: return give_integer(call, year_week(&moment, mode | 2));
    case ISO_WEEK: return give_integer(call, year_week(&moment, 3) % 100);
    case DAY_NAME: return give_word(call, day_names[weekday(day_of(&moment), 0)]);
    case MONTH_NAME: return give_word(call, month_names[moment.month - 1]);
  }
  moment.day = month_days(moment.year, moment.month);
  return give_moment(call, &moment, DATE_ONLY);
}

/* (unit, value, now, letters) */
static int extract(const Call *call) {
  static const char *const names[] = {"YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND", "MICROSECOND", "QUARTER", "YEAR_MONTH"};
  const Value *v = call->values;
  Moment m;
  if (v[3].size != 2 || !read_typed(&v[1], v[3].text[1], &m)) return 0;
  const int parts[] = {m.year, m.month, m.day, m.hour, m.minute, m.second, m.microsecond, (m.month + 2) / 3, m.year * 100 + m.month};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (equals(v, names[i])) return give_integer(call, parts[i]);
  return 0;
}

/* TIME, or with the variant TIME_TO_SEC: (value, scale, letters) */
static int time_part(const Call *call) {
  const Value *v = call->values;
  Moment moment;
  int is_time = v[0].type == SQLITE_INTEGER && v[2].text[0] == 't';
  if (!is_scale(&v[1]) || !(is_time || read_typed(v, v[2].text[0], &moment))) return 0;
  int64_t unit = (int64_t)power_of_ten(FRACTION_MAX - v[1].integer), units = (is_time ? v[0].integer : time_us(&moment)) / unit;
  return give_integer(call, call->variant ? units : units * unit);
}

/* ([digits,] the statement's time, scale) */
static int now(const Call *call) {
  const Value *time = &call->values[call->count - 2], *scale = time + 1;
  if (!is_scale(scale) || !is_ascii(time) || time->size != DATETIME_BYTES + 1 + FRACTION_MAX) return 0;
  return give_text(call, time->text, DATETIME_BYTES + (size_t)(scale->integer ? scale->integer + 1 : 0));
}

/* --- intervals ----------------------------------------------------------------------------------------------------- */

typedef struct {
  const char *name;
  int64_t us;
  int months;
} Unit;

static const Unit *unit_named(const Value *name) {
  static const Unit units[] = {{"DAY", DAY_US, 0}, {"HOUR", 3600 * SECOND_US, 0}, {"MINUTE", 60 * SECOND_US, 0},
                               {"MONTH", 0, 1},    {"SECOND", SECOND_US, 0},      {"MICROSECOND", 1, 0},
                               {"YEAR", 0, 12},    {"WEEK", 7 * DAY_US, 0},       {"QUARTER", 0, 3}};
  for (size_t i = 0; i < sizeof units / sizeof *units; i++)
    if (equals(name, units[i].name)) return &units[i];
  return NULL;
}

static int add_units(Moment *moment, int64_t quantity, const Unit *unit) {
  if (unit->us) return moment_at(moment_us(moment) + quantity * unit->us, moment);
  int64_t months = moment->year * 12 + moment->month - 1 + quantity * unit->months;
  if (!within(months / 12, 1, 9999)) return 0;
  moment->year = (int)(months / 12);
  moment->month = (int)(months % 12) + 1;
  if (moment->day > month_days(moment->year, moment->month)) moment->day = month_days(moment->year, moment->month);
  return 1;
}

/* (value, quantity, unit, scale, letters) with the sign as variant; variant 0 is TIMESTAMPADD, which has the unit first. */
static int date_add(const Call *call) {
  const Value *v = call->values;
  int base = call->variant ? 0 : 2, scale = 0;
  const Unit *unit = unit_named(&v[2 - base]);
  Moment moment;
  Exact quantity = v[1].integer;
  if (unit == NULL || !is_scale(&v[3]) || v[4].size != 3 || !read_typed(&v[base], v[4].text[base], &moment)) return 0;
  if (v[1].type == SQLITE_TEXT && (v[1].size > 18 || !parse_exact(v[1].text, v[1].size, &quantity, &scale) || scale)) return 0;
  int64_t limit = unit->us ? QUANTITY_MAX * DAY_US / unit->us : QUANTITY_MAX;
  if (quantity > limit || quantity < -limit || !add_units(&moment, (int64_t)(call->variant < 0 ? -quantity : quantity), unit)) return 0;
  return give_moment(call, &moment, v[base].size == DATE_BYTES && unit->us % DAY_US == 0 ? DATE_ONLY : (int)v[3].integer);
}

static int date_difference(const Call *call) {
  Moment left, right;
  return read_moment(&call->values[0], &left) && read_moment(&call->values[1], &right) && give_integer(call, day_of(&left) - day_of(&right));
}

static int timestamp_difference(const Call *call) {
  const Unit *unit = unit_named(call->values);
  Moment start, end;
  if (unit == NULL || !read_moment(&call->values[1], &start) || !read_moment(&call->values[2], &end)) return 0;
  if (unit->us) return give_integer(call, (moment_us(&end) - moment_us(&start)) / unit->us);
  int months = (end.year - start.year) * 12 + end.month - start.month;
  int64_t rest = (end.day - start.day) * DAY_US + time_us(&end) - time_us(&start);
  return give_integer(call, (months - (months > 0 && rest < 0) + (months < 0 && rest > 0)) / unit->months);
}

/* --- formats ------------------------------------------------------------------------------------------------------- */

static void put_formatted(Output *out, const Moment *moment, const char *pattern, size_t size);

static void put_specifier(Output *out, const Moment *m, char specifier) {
  switch (specifier) {
    case 'Y': put_padded(out, m->year, 4); break;
    case 'y': put_padded(out, m->year % 100, 2); break;
    case 'm': case 'c': put_padded(out, m->month, specifier == 'c' ? 1 : 2); break;
    case 'd': case 'e': put_padded(out, m->day, specifier == 'e' ? 1 : 2); break;
    case 'H': case 'k': put_padded(out, m->hour, specifier == 'k' ? 1 : 2); break;
    case 'h': case 'I': case 'l': put_padded(out, (m->hour + 11) % 12 + 1, specifier == 'l' ? 1 : 2); break;
    case 'i': put_padded(out, m->minute, 2); break;
    case 'S': case 's': put_padded(out, m->second, 2); break;
    case 'f': put_padded(out, m->microsecond, 6); break;
    case 'j': put_padded(out, day_of_year(m), 3); break;
    case 'p': put_word(out, m->hour < 12 ? "AM" : "PM"); break;
    case 'T': put_formatted(out, m, "%H:%i:%s", 8); break;
    case 'r': put_formatted(out, m, "%h:%i:%s %p", 11); break;
    case 'M': put_word(out, month_names[m->month - 1]); break;
    case 'b': put(out, month_names[m->month - 1], 3); break;
    case 'W': put_word(out, day_names[weekday(day_of(m), 0)]); break;
    case 'a': put(out, day_names[weekday(day_of(m), 0)], 3); break;
    case 'w': put_padded(out, weekday(day_of(m), 1), 1); break;
    case 'U': case 'u': put_padded(out, year_week(m, specifier == 'u') % 100, 2); break;
    case 'V': case 'v': put_padded(out, year_week(m, 2 + (specifier == 'v')) % 100, 2); break;
    case 'X': case 'x': put_padded(out, year_week(m, 2 + (specifier == 'x')) / 100, 4); break;
    case 'D':
      put_padded(out, m->day, 1);
      put(out, &"thstndrd"[m->day / 10 == 1 || m->day % 10 > 3 ? 0 : m->day % 10 * 2], 2);
      break;
    default: put_char(out, specifier);
  }
}

static void put_formatted(Output *out, const Moment *moment, const char *pattern, size_t size) {
  for (size_t i = 0; i < size; i++) {
    if (pattern[i] == '%' && i + 1 < size) put_specifier(out, moment, pattern[++i]);
    else put_char(out, pattern[i]);
  }
}

static int give_formatted(const Call *call, const Moment *moment, const Value *pattern) {
  OUTPUT(out, GROWN_BYTES_MAX);
  put_formatted(&out, moment, pattern->text, pattern->size);
  return pattern->size && give_output(call, &out);
}

static int date_format(const Call *call) {
  Moment moment;
  return read_typed(call->values, call->values[2].text[0], &moment) && give_formatted(call, &moment, &call->values[1]);
}

/* --- time zones ---------------------------------------------------------------------------------------------------- */

/* An offset is stored as UTC_OFFSET plus its quarters of an hour. */
enum { NOT_ASKED = 0, IRREGULAR = 1, UTC_OFFSET = 128, QUARTER_S = 900, ALL_DAYS = -1 };

/* Ask Python for the offset around a day since 1970; see `steady_offset_s` in fauna.sql.functions.time_zone. */
static int ask_offset(const Call *call, const char *name, int day) {
  PyGILState_STATE state = PyGILState_Ensure();
  int offset = IRREGULAR;
  if (!PyErr_Occurred()) {
    PyObject *found = PyObject_CallFunction(call->lookup, "si", name, day);
    long seconds = found == NULL || found == Py_None ? -1 : PyLong_AsLong(found);
    if (seconds % QUARTER_S == 0 && within(seconds, -86400, 86400)) offset = UTC_OFFSET + (int)(seconds / QUARTER_S);
    Py_XDECREF(found);
    PyErr_Clear(); /* the Python fallback reports the error */
  }
  PyGILState_Release(state);
  return offset;
}

static Zone *zone_named(const Call *call, const Value *name) {
  int slot = 0;
  for (; slot < ZONES_MAX && call->zones[slot] != NULL; slot++)
    if (equals(name, call->zones[slot]->name)) return call->zones[slot];
  Zone *zone = slot < ZONES_MAX && name->size < sizeof zone->name && is_printable(name) ? calloc(1, sizeof *zone) : NULL;
  if (zone == NULL) return NULL;
  memcpy(zone->name, name->text, name->size);
  zone->offset = ask_offset(call, zone->name, ALL_DAYS);
  if (zone->offset == IRREGULAR) zone->days = calloc(UNIX_DAYS, 1);
  return call->zones[slot] = zone;
}

/* Convert from UTC to local time (sign 1) or back (-1). Decline near a change of clocks and near the ends of TIMESTAMP's range. */
static int shift_zone(const Call *call, const Value *name, int sign, int64_t *total_us) {
  int day = (int)(*total_us / DAY_US) - EPOCH_DAY;
  Zone *zone = within(day, 2, UNIX_DAYS - 3) ? zone_named(call, name) : NULL;
  if (zone == NULL) return 0;
  if (zone->days != NULL && zone->days[day] == NOT_ASKED) zone->days[day] = (unsigned char)ask_offset(call, zone->name, day);
  int offset = zone->days != NULL ? zone->days[day] : zone->offset;
  *total_us += sign * (offset - UTC_OFFSET) * QUARTER_S * SECOND_US;
  return offset != IRREGULAR;
}

/* (value, source, target, scale), or (a value in UTC, target, scale) */
static int convert_zone(const Call *call) {
  const Value *v = call->values, *scale = &v[call->count - 1];
  Moment moment;
  if (!is_scale(scale) || v->size == DATE_BYTES || !read_moment(v, &moment)) return 0;
  int64_t total_us = moment_us(&moment);
  if (call->count == 4 && !shift_zone(call, &v[1], -1, &total_us)) return 0;
  return shift_zone(call, scale - 1, 1, &total_us) && moment_at(total_us, &moment) && give_moment(call, &moment, (int)scale->integer);
}

/* (value, now, zone, timestamp, scale, letters) */
static int unix_timestamp(const Call *call) {
  const Value *v = call->values;
  Moment moment;
  if (!is_scale(&v[4]) || !read_typed(v, v[5].text[0], &moment)) return 0;
  int64_t total_us = moment_us(&moment);
  return shift_zone(call, &v[2], -1, &total_us) && give_integer(call, (total_us - EPOCH_US) / (int64_t)power_of_ten(FRACTION_MAX - v[4].integer));
}

/* (seconds, [pattern,] zone, scale) */
static int from_unixtime(const Call *call) {
  const Value *v = call->values, *scale = &v[call->count - 1];
  Moment moment;
  if (!within(v->integer, 0, INT32_MAX)) return 0;
  int64_t total_us = EPOCH_US + v->integer * SECOND_US;
  if (!shift_zone(call, scale - 1, 1, &total_us) || !moment_at(total_us, &moment)) return 0;
  return call->count == 4 ? give_formatted(call, &moment, &v[1]) : is_scale(scale) && give_moment(call, &moment, (int)scale->integer);
}

const Scalar date_scalars[] = {
    {"f_to_days", "t", date_part, TO_DAYS},
    {"f_to_seconds", "t", date_part, TO_SECONDS},
    {"f_weekday", "t", date_part, WEEKDAY},
    {"f_dayofweek", "t", date_part, DAY_OF_WEEK},
    {"f_dayofyear", "t", date_part, DAY_OF_YEAR},
    {"f_week", "tI|tII", date_part, WEEK},
    {"f_yearweek", "t|tI", date_part, YEAR_WEEK},
    {"f_weekofyear", "t", date_part, ISO_WEEK},
    {"f_dayname", "t", date_part, DAY_NAME},
    {"f_monthname", "t", date_part, MONTH_NAME},
    {"f_last_day", "t", date_part, LAST_DAY},
    {"f_extract", "tttt", extract, 0},
    {"f_time", "vit", time_part, 0},
    {"f_time_to_sec", "vit", time_part, 1},
    {"f_now", "ti|iti", now, 0},
    {"f_utc_timestamp", "ti|iti", now, 0},
    {"f_date_add", "titit|tttit", date_add, 1},
    {"f_adddate", "titit|tttit", date_add, 1},
    {"f_date_sub", "titit|tttit", date_add, -1},
    {"f_subdate", "titit|tttit", date_add, -1},
    {"f_timestampadd", "titit|tttit", date_add, 0},
    {"f_datediff", "tt", date_difference, 0},
    {"f_timestampdiff", "ttt", timestamp_difference, 0},
    {"f_date_format", "ttT", date_format, 0},
    {"f_convert_tz", "ttti", convert_zone, 0},
    {"tsl", "tTI", convert_zone, 0},
    {"f_unix_timestamp", "tttvit", unix_timestamp, 0},
    {"f_from_unixtime", "iti|itti", from_unixtime, 0},
    {0},
};
