/** Replaces the native addon of better-sqlite3. The package's JavaScript runs unchanged. */
import { Database, setErrorClass } from "../databases/sqlite/better/database.ts";

/** Version 13 calls `getBinding` and `initialize`, and earlier ones call `setErrorConstructor`. */
const addon: object = {
  Database,
  getBinding: () => addon,
  initialize: setErrorClass,
  setErrorConstructor: setErrorClass,
};

export { addon as "module.exports" };
