import type { Connection } from "../connection.ts";
import type { Statement } from "../statement.ts";

const busy = "This database connection is busy executing a query";

/** What a better-sqlite3 connection is doing, which decides the calls that it accepts. */
export class Usage {
  iterators = 0;
  isUnsafe = false;
  usesBigInts = false;
  readonly #connection: Connection;
  readonly #verbose: ((sql: string) => void) | null;
  #isLogging = false;

  constructor(connection: Connection, verbose: ((sql: string) => void) | null) {
    this.#connection = connection;
    this.#verbose = verbose;
  }

  requireOpen(): void {
    if (!this.#connection.isOpen) throw new TypeError("The database connection is not open");
  }

  requireNoCallback(): void {
    if (this.#isLogging || this.#connection.callbackDepth > 0) throw new TypeError(busy);
  }

  /** An open iterator allows reads, and in unsafe mode writes too. */
  require(access: "read" | "write" | "exclusive"): void {
    this.requireOpen();
    this.requireNoCallback();
    if (access === "read" || (access === "write" && this.isUnsafe)) return;
    if (this.iterators > 0) throw new TypeError(busy);
  }

  log(statement: Statement, skipped: RegExp | "" = ""): void {
    this.#isLogging = true;
    try {
      this.#verbose?.call(undefined, statement.expandedSql().replace(skipped, ""));
    } finally {
      this.#isLogging = false;
    }
  }
}
