import type { MessageNote } from "./entries.ts";
import type { StateTables, Table } from "./state-tables.ts";

/** What the entry of a half message says about its transaction. */
export interface Half {
  /** The producer group, which is asked for the decision. */
  readonly group: string;
  /** The message's unique key. */
  readonly id: string;
  /** When earlier versions check it next, in milliseconds since the Unix epoch. */
  readonly checkAt: number;
  /** The time until its first check. Earlier versions omit it. */
  readonly waitMs?: number;
}

export interface Pending extends Half {
  readonly topic: string;
  readonly checks: number;
  /** The entry to which the half message was carried forward. */
  readonly copy?: number;
}

/** `discarded`: no producer decided in time, or the topic was deleted. */
export type Decision = "committed" | "rolled back" | "discarded";

export interface Decided extends Pick<Pending, "group" | "id" | "topic"> {
  readonly offset: number;
  readonly decision: Decision;
}

/** A decision that stores no message. */
export interface Abort {
  readonly offsets: readonly number[];
  readonly decision: Exclude<Decision, "committed">;
}

/** Counts one more check of each transaction that has had `checks` so far. */
export interface Checks {
  readonly due: readonly (readonly [offset: number, checks: number])[];
  readonly nextAt: number;
}

/** A prime, so that transactions at regular distances in the log use all slots. */
const decidedSlots = 16_381;

/** The replicated state of transactions, by the commit log offsets of their half messages. */
export class TransactionTable {
  readonly pending: Table<Pending>;
  /** Recent decisions, for the response to a repeated request. A later one in the same slot replaces each. */
  private readonly decided: Table<Decided>;
  onDecided: (topic: string, offset: number) => void = () => undefined;

  constructor(tables: StateTables) {
    this.pending = tables.define<Pending>("transactions");
    this.decided = tables.define<Decided>("transaction-decisions");
  }

  find(offset: number): Pending | Decided | undefined {
    const decided = this.decided.get(String(offset % decidedSlots));
    return decided?.offset === offset ? decided : this.pending.get(String(offset));
  }

  begin(offset: number, topic: string, half: Half): void {
    this.pending.set(String(offset), { ...half, topic, checks: 0 });
  }

  /** The entry that holds a half message now. */
  locate(offset: number): number {
    return this.pending.get(String(offset))?.copy ?? offset;
  }

  /** @returns false unless the transaction is pending. */
  carry(offset: number, copy: number): boolean {
    const pending = this.pending.get(String(offset));
    if (pending !== undefined) this.pending.set(String(offset), { ...pending, copy });
    return pending !== undefined;
  }

  /** Applies the decision in the note of a message, if it has one. @returns false if the message is stale. */
  admit({ commits, discards }: MessageNote, hasTopic: boolean): boolean {
    if (commits !== undefined) return this.decide(commits, hasTopic ? "committed" : "discarded");
    return discards === undefined || this.decide(discards, "discarded");
  }

  abort({ offsets, decision }: Abort): void {
    for (const offset of offsets) this.decide(offset, decision);
  }

  /** @returns false unless the transaction was pending: the first decision in the log counts. */
  private decide(offset: number, decision: Decision): boolean {
    const pending = this.pending.get(String(offset));
    if (pending === undefined) return false;
    const { group, id, topic } = pending;
    this.pending.delete(String(offset));
    this.decided.set(String(offset % decidedSlots), { offset, group, id, topic, decision });
    this.onDecided(topic, offset);
    return true;
  }

  countChecks({ due, nextAt }: Checks): void {
    for (const [offset, checks] of due) {
      const pending = this.pending.get(String(offset));
      if (pending?.checks === checks)
        this.pending.set(String(offset), { ...pending, checks: checks + 1, checkAt: nextAt });
    }
  }
}
