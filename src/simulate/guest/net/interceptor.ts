/** Lets the search for races see the traffic of a run, and delay it. */

/** One end of a TCP connection. The same object stands for it in every call. */
export interface StreamEnd {
  readonly host: string;
  readonly localPort: number;
  readonly peer: string;
  /** Undefined at the end that has accepted the connection. */
  readonly dialledPort: number | undefined;
}

/** A statement or a Redis command that a server has received. */
export interface ReceivedStatement {
  readonly host: string;
  readonly to: string;
  /** Its name in the statement log. */
  readonly connection: string;
  readonly text: string;
  readonly values: readonly unknown[];
}

/** A timer of `setTimeout` or `setInterval`. */
export interface StartedTimer {
  readonly host: string;
  readonly delayMs: number;
  /** False once it has fired for the last time or was cleared, or its process has ended. */
  isPending(): boolean;
}

/** `find` asks whether a file exists, or for its attributes. `read` includes listing a directory. */
export type FileUse = "find" | "read" | "create" | "append" | "write" | "delete";

/** A method that returns true must call `release` later, between two turns. It is not called again until then. */
export interface Interceptor {
  /**
   * These bytes are about to leave, and may be changed in place. Releasing them offers them again, with whatever was
   * written meanwhile.
   */
  holdsWrite(end: StreamEnd, bytes: Uint8Array, release: () => void): boolean;
  /** These bytes have arrived, and the process is about to see them. */
  holdsRead(end: StreamEnd, bytes: Uint8Array, release: () => void): boolean;
  /**
   * A server is about to execute it, or to serve it after it has blocked. Later statements of its connection wait too.
   * If the connection ends first, it is never executed.
   */
  holdsStatement(statement: ReceivedStatement, release: () => void): boolean;
  /** A Redis command has arrived on a connection whose first command is held. */
  waitsBehindHeld(statement: ReceivedStatement): void;
  /** PostgreSQL is about to commit for this connection of the statement log. */
  holdsCommit(connection: string, release: () => void): boolean;
  /** Called by the code that starts the timer. */
  timerStarted(timer: StartedTimer): void;
  /** @param path is absolute. */
  fileUsed(host: string, path: string, use: FileUse): void;
}
