import { SortedList } from "../base/sorted-list.ts";

export interface Caller {
  readonly path: string;
  /** Rises with each call of the client. */
  readonly number: number;
  /** @param previous the znode that the caller before it has just created. */
  turnCame(previous: string | undefined): void;
}

/**
 * The contenders of a client that need a znode. For each lock, only the earliest may create one. Any creation can fail
 * and be repeated, so one that was sent behind it could overtake it.
 */
export class CallOrder {
  /** No list is empty. */
  private readonly callers = new Map<string, SortedList<Caller>>();
  private readonly members = new Set<Caller>();

  join(caller: Caller): void {
    if (this.members.has(caller)) return;
    this.members.add(caller);
    this.callers
      .getOrInsertComputed(caller.path, () => new SortedList((a, b) => a.number - b.number))
      .add(caller);
  }

  isNext(caller: Caller): boolean {
    return this.next(caller.path) === caller;
  }

  leave(caller: Caller, znode?: string): void {
    if (!this.members.delete(caller)) return;
    this.callers.get(caller.path)?.delete(caller);
    const next = this.next(caller.path);
    if (next === undefined) this.callers.delete(caller.path);
    else next.turnCame(znode);
  }

  private next(path: string): Caller | undefined {
    return this.callers.get(path)?.first(() => false);
  }
}
