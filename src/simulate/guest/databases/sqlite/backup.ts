import { codes, type Pointer } from "./c-api.ts";
import type { Connection } from "./connection.ts";

export interface BackupProgress {
  readonly totalPages: number;
  readonly remainingPages: number;
}

/** An online copy of a database. It closes the connection to the copy when it ends. */
export class Backup {
  isComplete = false;
  readonly #source: Connection;
  readonly #target: Connection;
  readonly #pointer: Pointer;

  constructor(source: Connection, sourceSchema: string, target: Connection, targetSchema: string) {
    const { engine } = source;
    this.#source = source;
    this.#target = target;
    this.#pointer = engine.withCopy(sourceSchema, (from) =>
      engine.withCopy(targetSchema, (to) => engine.api.backup_init(target.pointer, to, source.pointer, from)),
    );
    if (this.#pointer === 0) {
      const error = target.takeError();
      target.close();
      throw error;
    }
    source.dependents.add(this);
  }

  /** Copies nothing while either database is locked. */
  transfer(pages: number): BackupProgress {
    const { api } = this.#source.engine;
    const code = api.backup_step(this.#pointer, pages);
    this.isComplete = code === codes.done;
    if (!this.isComplete && code !== codes.ok && code !== codes.busy && code !== codes.locked)
      throw this.#source.takeError(code);
    return {
      totalPages: api.backup_pagecount(this.#pointer),
      remainingPages: api.backup_remaining(this.#pointer),
    };
  }

  close(): void {
    if (!this.#source.dependents.delete(this)) return;
    this.#source.engine.api.backup_finish(this.#pointer);
    this.#target.close();
  }
}
