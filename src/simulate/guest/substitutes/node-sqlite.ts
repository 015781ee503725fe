/** Replaces `node:sqlite`. */
import { backup, Database } from "../databases/sqlite/node/database.ts";
import { Session } from "../databases/sqlite/node/session.ts";
import { Statement } from "../databases/sqlite/node/statement.ts";

function numbered(prefix: string, first: number, names: string): object {
  return Object.fromEntries(names.split(/\s+/).map((name, index) => [prefix + name, first + index]));
}

const actions = `COPY CREATE_INDEX CREATE_TABLE CREATE_TEMP_INDEX CREATE_TEMP_TABLE CREATE_TEMP_TRIGGER
  CREATE_TEMP_VIEW CREATE_TRIGGER CREATE_VIEW DELETE DROP_INDEX DROP_TABLE DROP_TEMP_INDEX DROP_TEMP_TABLE
  DROP_TEMP_TRIGGER DROP_TEMP_VIEW DROP_TRIGGER DROP_VIEW INSERT PRAGMA READ SELECT TRANSACTION UPDATE ATTACH
  DETACH ALTER_TABLE REINDEX ANALYZE CREATE_VTABLE DROP_VTABLE FUNCTION SAVEPOINT RECURSIVE`;

const constants: object = {
  ...numbered("SQLITE_CHANGESET_", 0, "OMIT REPLACE ABORT"),
  ...numbered("SQLITE_CHANGESET_", 1, "DATA NOTFOUND CONFLICT CONSTRAINT FOREIGN_KEY"),
  ...numbered("SQLITE_", 0, "OK DENY IGNORE"),
  ...numbered("SQLITE_", 0, actions),
};
const sqlite: object = {
  Database,
  DatabaseSync: Database,
  Statement,
  StatementSync: Statement,
  Session,
  constants,
  backup,
};

// biome-ignore lint/style/noDefaultExport: every built-in module has one.
export default sqlite;
export {
  backup,
  constants,
  Database,
  Database as DatabaseSync,
  Session,
  Statement,
  Statement as StatementSync,
  sqlite as "module.exports",
};
