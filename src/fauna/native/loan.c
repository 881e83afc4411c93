#include "loan.h"

#include "text_arguments.h"

enum { COM_QUERY = 3, COM_STMT_EXECUTE = 0x17, SEQUENCE_AT = 3 };

static int is_wrong(const char *what) {
  PyErr_SetString(PyExc_ValueError, what);
  return 0;
}

static int read_lent_read(LentRead *self, PyObject *given, long long rows_max, Py_ssize_t bytes_max) {
  PyObject *format, *sort;
  Py_ssize_t types_size;
  unsigned sequence;
  if (!PyTuple_Check(given)) return is_wrong("a read is a tuple");
  if (!PyArg_ParseTuple(given, "Iy#s#y#y#O!IOy#y#", &self->id, &self->template, &self->template_size, &self->sql, &self->sql_size,
                        &self->codes, &self->parameters, &self->types, &types_size, FormatType, &format, &sequence, &sort, &self->head,
                        &self->head_size, &self->end, &self->end_size))
    return 0;
  if ((!self->template_size && types_size != 2 * self->parameters) || self->end_size <= SEQUENCE_AT || self->sql_size > INT32_MAX)
    return is_wrong("two bytes of type for each code, and a packet for the end");
  if (sort != Py_None && !PyObject_TypeCheck(sort, SortType)) return is_wrong("a Sort is wanted, or None");
  self->format = *(Format *)format;
  self->format.encoders = NULL;
  self->wanted = (Wanted){&self->format, sequence, rows_max, (size_t)bytes_max, sort == Py_None ? NULL : (const Sort *)sort};
  return 1;
}

static int read_ground(Ground *self, PyObject *given) {
  if (!PyTuple_Check(given)) return is_wrong("a ground is a tuple");
  return PyArg_ParseTuple(given, "O!K", GenerationType, &self->generation, &self->number);
}

int read_terms(Loan *self, PyObject *terms) {
  PyObject *bell, *reads, *grounds;
  Py_ssize_t payload_bytes_max, bytes_max;
  long long rows_max;
  self->terms = Py_NewRef(terms);
  if (!PyArg_ParseTuple(terms, "iOnO!O!Ln", &self->descriptor, &bell, &payload_bytes_max, &PyTuple_Type, &reads, &PyTuple_Type,
                        &grounds, &rows_max, &bytes_max))
    return 0;
  if ((self->bell = PyObject_AsFileDescriptor(bell)) < 0) return 0; /* it is open as long as `terms` has the bell */
  if (PyTuple_Size(grounds) > GROUNDS_MAX) return is_wrong("too many grounds");
  self->payload_bytes_max = (size_t)payload_bytes_max;
  self->reads = calloc((size_t)PyTuple_Size(reads) + 1, sizeof *self->reads);
  if (self->reads == NULL) return PyErr_NoMemory() != NULL;
  for (; self->read_count < PyTuple_Size(reads); self->read_count++)
    if (!read_lent_read(&self->reads[self->read_count], PyTuple_GetItem(reads, self->read_count), rows_max, bytes_max)) return 0;
  for (; self->ground_count < PyTuple_Size(grounds); self->ground_count++)
    if (!read_ground(&self->grounds[self->ground_count], PyTuple_GetItem(grounds, self->ground_count))) return 0;
  return 1;
}

static uint32_t four_bytes(const unsigned char *at) {
  return at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24;
}

/* Whether the text in a COM_QUERY fits the template.  Its literals are bound to the statement, if there is one. */
static int fits(const LentRead *read, const char *payload, size_t size, sqlite3_stmt *statement) {
  TextArguments arguments = {read->template, read->template + read->template_size, payload + 1, payload + size};
  Argument argument;
  for (int i = 0; i < read->parameters; i++) {
    if (next_text_argument(&arguments, &argument) != HAS_ARGUMENT) return 0;
    if (statement != NULL && !bind_argument(statement, i + 1, read->codes[i], &argument)) return 0;
  }
  return next_text_argument(&arguments, &argument) == ENDS;
}

static int is_asked_for(const LentRead *read, const unsigned char *payload, size_t size) {
  if (read->template_size) return payload[0] == COM_QUERY && fits(read, (const char *)payload, size, NULL);
  /* Its flags ask for no cursor. */
  return payload[0] == COM_STMT_EXECUTE && size >= EXECUTE_HEAD_BYTES && payload[5] == 0 && four_bytes(payload + 1) == read->id;
}

LentRead *read_asked_for(Loan *self, const unsigned char *bytes, size_t size) {
  if (size <= HEADER_BYTES || size - HEADER_BYTES > self->payload_bytes_max) return NULL;
  if (four_bytes(bytes) != size - HEADER_BYTES) return NULL; /* with the length goes the packet's id, which is 0 */
  for (Py_ssize_t i = 0; i < self->ground_count; i++)
    if (self->grounds[i].generation->number != self->grounds[i].number) return NULL;
  for (Py_ssize_t i = 0; i < self->read_count; i++)
    if (is_asked_for(&self->reads[i], bytes + HEADER_BYTES, size - HEADER_BYTES)) return &self->reads[i];
  return NULL;
}

static int is_bound(LentRead *read, const char *payload, size_t size) {
  if (read->template_size) return fits(read, payload, size, read->statement);
  return bind_packet(read->statement, payload, size, read->codes, read->types, (size_t)read->parameters);
}

/* One that calls a function of Python's cannot be: this connection has none. */
static int is_prepared(LentRead *read, sqlite3 *database) {
  if (read->statement == NULL) sqlite3_prepare_v3(database, read->sql, (int)read->sql_size, 0, &read->statement, NULL);
  if (read->statement == NULL) return 0;
  return sqlite3_bind_parameter_count(read->statement) == read->parameters && has_columns(read->statement, &read->wanted);
}

int write_reply(LentRead *read, sqlite3 *database, const unsigned char *bytes, size_t size, ShortResult *result, Buffer *reply) {
  if (!is_prepared(read, database)) return 0;
  int done = is_bound(read, (const char *)bytes + HEADER_BYTES, size - HEADER_BYTES) &&
             read_result(result, read->statement, &read->wanted);
  sqlite3_reset(read->statement);
  reply->size = 0;
  reply->failed = 0;
  if (done) {
    buffer_put(reply, read->head, (size_t)read->head_size);
    buffer_put(reply, result->out.data, result->out.size);
    buffer_put(reply, read->end, (size_t)read->end_size);
  }
  short_result_done(result);
  if (!done || reply->failed) return 0;
  reply->data[reply->size - (size_t)read->end_size + SEQUENCE_AT] = (unsigned char)(read->wanted.sequence + result->count);
  return 1;
}

void finalize_reads(Loan *self) {
  for (Py_ssize_t i = 0; i < self->read_count; i++) {
    if (self->reads[i].statement != NULL) sqlite3_finalize(self->reads[i].statement);
    self->reads[i].statement = NULL;
  }
}
