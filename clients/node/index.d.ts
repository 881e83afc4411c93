import type { PoolOptions } from 'mysql2';

/** The options of mysql2's pool, and two more. */
export interface ConnectOptions extends PoolOptions {
  /** The SQL dialect; both values mean MySQL's. */
  dialect?: 'mysql' | 'mariadb';
  /** How long a call waits for a free connection, in ms [30000]. */
  acquireTimeout?: number;
}

/** An object of Temporal or a polyfill.  It is named by its tag, so that these types need no particular `lib`. */
type Temporal<Kind extends string> = { readonly [Symbol.toStringTag]: `Temporal.${Kind}` };

/** An object that stands for what its `toJSON` returns, such as a library's decimal or date. */
type ValueObject = { toJSON(): unknown; readonly [Symbol.toStringTag]?: never } | { toJSON(): unknown; toFixed(): string };

/** A point in time.  One without a zone is in the session's time zone. */
export type Moment = string | Date | Temporal<'Instant' | 'ZonedDateTime' | 'PlainDateTime' | 'PlainDate'> | ValueObject;

/** A plain object, which is sent as JSON text.  Arrays, maps, sets and promises are not. */
type Document = Row & { readonly [Symbol.toStringTag]?: never; readonly flatMap?: never };

/** A value that a statement or a row may be given.  An array in `query` and `execute` is a list, for `IN ?`. */
export type Value =
  | number | bigint | boolean | null | ArrayBufferView | ArrayBufferLike | Moment | Temporal<'PlainTime' | 'Duration'> | Document;
export type Params = Value | readonly (Value | readonly unknown[])[];
export type Row = Record<string, any>;

/** The rows of a result, with non-enumerable properties that describe the statement's effect. */
export type Rows<R extends object = Row> = R[] & {
  readonly columns: string[];
  readonly affectedRows: number;
  readonly insertId: number | string;
};

/** A primary key: a value, an array in the key's column order, or an object with the key's columns, such as the row. */
export type Key = Value | readonly Value[];

export interface Queries {
  /** Runs one statement and returns its rows; for CALL, those of its first SELECT. */
  query<R extends object = Row>(sql: string, params?: Params): Promise<Rows<R>>;
  /** Runs one statement and returns the number of affected rows. */
  execute(sql: string, params?: Params): Promise<number>;
  readonly write: {
    /** Atomically inserts these rows, replacing rows with the same primary key, and returns their number. */
    table(name: string, rows: readonly object[]): Promise<number>;
  };
  readonly read: {
    /** Returns the rows with these primary keys, in the order of the keys.  Keys without a row are skipped. */
    table<R extends object = Row>(name: string, keys: readonly Key[]): Promise<R[]>;
    /** Streams all rows. */
    table<R extends object = Row>(name: string, keys?: null): AsyncGenerator<R, void, void>;
  };
}

export interface Transaction extends Queries {
  /** Runs `work` in a savepoint: if it fails, only its changes are rolled back. */
  savepoint<T>(work: (tx: Transaction) => Promise<T>): Promise<T>;
}

export interface TransactionOptions {
  isolation?: 'READ COMMITTED' | 'REPEATABLE READ' | 'SERIALIZABLE';
  readOnly?: boolean;
  /** The maximum number of runs if the work fails with a `retryable` error [1]. */
  attempts?: number;
}

/** A row of the table `fauna.shards`. */
export interface Shard {
  shard: number;
  engine: string;
  slots: number;
  slot_ranges: string;
  rows: number;
  bytes: number;
  commits: number;
  commits_per_s: number;
}

/** The part of a table that is on one shard. */
export interface TableShard {
  shard: number;
  /** KEY: spread by the hash of the columns `key`; BROADCAST: whole on every shard; SINGLE: whole on the first. */
  placement: 'KEY' | 'BROADCAST' | 'SINGLE';
  key: string[];
  slots: number;
  slot_ranges: string;
}

export interface ShardConfig {
  config(table?: null, shard?: null): Promise<Shard[]>;
  /** Returns null if the shard does not exist or holds no part of the table. */
  config(table: null | undefined, shard: number): Promise<Shard | null>;
  config(table: string, shard?: null): Promise<TableShard[]>;
  config(table: string, shard: number): Promise<TableShard | null>;
}

/** A version of a row: these properties and the table's columns. */
export type Version<R extends object = Row> = R & {
  op: string;
  row_start: string;
  /** null if the version is current. */
  row_end: string | null;
  transaction: string;
  user: string | null;
};

export interface Database extends Queries {
  readonly shard: ShardConfig;
  /** Runs `work(tx)` in a transaction: commits if its promise resolves, and rolls back if it rejects. */
  transaction<T>(work: (tx: Transaction) => Promise<T>, options?: TransactionOptions): Promise<T>;
  /** Returns the versions of the row with that primary key, newest first. */
  history<R extends object = Row>(table: string, ...key: Key[]): Promise<Rows<Version<R>>>;
  /** Returns the database as it was at a time. */
  asOf(moment: Moment): { query<R extends object = Row>(sql: string, params?: Params): Promise<Rows<R>> };
  /** Closes all connections after their statements finish. */
  close(): Promise<void>;
}

/** An error from the server or mysql2.  If `retryable`, the transaction may succeed when run again from the start. */
export interface DatabaseError extends Error {
  errno?: number;
  code?: string;
  sqlState?: string;
  retryable: boolean;
}

/** Connects to a server, and fails if it does not answer. */
export function connect(options: ConnectOptions | string): Promise<Database>;

/** Like `db.shard`, for the most recently opened connection. */
export const shard: ShardConfig;
