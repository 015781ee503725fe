// A replicated key-value store. key-value-node.ts runs it on three nodes, key-value-simulation.ts in the simulator.
import { Program, Refusal, type StateMap } from "quorumlog/server";

export type Command =
  /** With `revision`, sets the value only if it has that revision. 0 means that the key must not exist. */
  { readonly set: string; readonly value: string; readonly revision?: number } | { readonly delete: string };

export interface Stored {
  readonly value: string;
  readonly revision: number;
}

/** Every change gets a higher revision than those before it, which is the outcome of its command. */
export class KeyValueStore extends Program<Command, number> {
  readonly values: StateMap<Stored> = this.map("values");
  readonly counts: StateMap<number> = this.map("counts");

  /** A client may send anything, so invalid commands are rejected here. */
  check(input: unknown): Command {
    const { set, value, revision, delete: key } = input as Record<string, unknown>;
    if (typeof key === "string") return { delete: key };
    if (typeof set !== "string" || typeof value !== "string") throw new Refusal("set or delete a key");
    return typeof revision === "number" ? { set, value, revision } : { set, value };
  }

  execute(command: Command): number {
    if ("delete" in command) {
      if (!this.values.delete(command.delete)) throw new Refusal(`there is no ${command.delete}`);
      return this.nextRevision();
    }
    const { set, value, revision } = command;
    const before = this.values.get(set)?.revision ?? 0;
    if (revision !== undefined && revision !== before) throw new Refusal(`${set} has revision ${before}`);
    const next = this.nextRevision();
    this.values.set(set, { value, revision: next });
    return next;
  }

  protected nextRevision(): number {
    const next = (this.counts.get("revision") ?? 0) + 1;
    this.counts.set("revision", next);
    return next;
  }
}
