'use strict';

const ROWS_MAX = 500; // in one statement
const VALUES_MAX = 10_000; // in one statement; the protocol's own limit is 65,535
const BYTES_MAX = 1 << 20; // size of strings and buffers at which a statement is sent; far below max_allowed_packet

const size = (value) => (typeof value === 'string' || ArrayBuffer.isView(value) ? value.length : 0);

/** Splits `rows`, arrays of `width` values, into batches that fit in one statement. */
function* batches(rows, width) {
  const most = Math.max(1, Math.min(ROWS_MAX, Math.floor(VALUES_MAX / Math.max(1, width))));
  let batch = [];
  let bytes = 0;
  for (const row of rows) {
    batch.push(row);
    for (const value of row) bytes += size(value);
    if (batch.length === most || bytes > BYTES_MAX) {
      yield batch;
      batch = [];
      bytes = 0;
    }
  }
  if (batch.length) yield batch;
}

module.exports = { batches };
