/** The part of SQLite's C interface that is used. Source: https://sqlite.org/c3ref/intro.html */

export type Pointer = number;
export type SqlValue = null | bigint | number | string | Uint8Array;

type Storage = "blob" | "double" | "int64" | "null" | "text";
type Int64Function = "changes64" | "last_insert_rowid" | "value_int64";
type OtherFunction =
  | ("initialize" | "malloc" | "free" | "vfs_register" | "_wasm_enum_json" | "_wasm_db_config_ip")
  | ("open_v2" | "close_v2" | "exec" | "busy_timeout" | "limit" | "get_autocommit" | "db_filename")
  | ("errmsg" | "errstr" | "extended_errcode" | "total_changes")
  | ("prepare_v2" | "step" | "reset" | "finalize" | "sql" | "expanded_sql")
  | ("stmt_readonly" | "stmt_status" | "serialize" | "deserialize" | "set_authorizer" | "update_hook")
  | ("create_function" | "create_window_function" | "aggregate_context")
  | `bind_${Storage | "zeroblob" | "parameter_count" | "parameter_name"}`
  | `result_${Storage | "error"}`
  | `value_${"type" | "double" | "text" | "blob" | "bytes"}`
  | `column_${"count" | "value" | "name" | "decltype" | `${"database" | "table" | "origin"}_name`}`
  | `backup_${"init" | "step" | "finish" | "remaining" | "pagecount"}`
  | `session_${"create" | "attach" | "changeset" | "patchset" | "delete"}`
  | "changeset_apply";

/** By name, without the prefix `sqlite3_`. */
export type CApi = Record<OtherFunction, (...args: (number | bigint)[]) => number> &
  Record<Int64Function, (subject: Pointer) => bigint>;

export const codes = {
  ok: 0,
  error: 1,
  abort: 4,
  busy: 5,
  locked: 6,
  notFound: 12,
  full: 13,
  cannotOpen: 14,
  row: 100,
  done: 101,
  shortRead: 522,
  writeFailed: 778,
  syncFailed: 1_034,
  directorySyncFailed: 1_290,
  truncateFailed: 1_546,
  statFailed: 1_802,
  deleteFailed: 2_570,
  lockFailed: 3_850,
  closeFailed: 4_106,
  sharedMemoryFailed: 4_618,
  nothingToDelete: 5_898,
  corruptFileSystem: 8_458,
} as const;

export const openFlags = {
  readOnly: 0x1,
  readWrite: 0x2,
  create: 0x4,
  deleteOnClose: 0x8,
  exclusive: 0x10,
  database: 0x100,
  journal: 0x800,
  superJournal: 0x4000,
  wal: 0x8_0000,
} as const;

export const switches = {
  foreignKeys: 1_002,
  triggers: 1_003,
  defensive: 1_010,
  doubleQuotesInDml: 1_013,
  doubleQuotesInDdl: 1_014,
} as const;

export function fitsInt64(value: bigint): boolean {
  return BigInt.asIntN(64, value) === value;
}

export function viewBytes({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
