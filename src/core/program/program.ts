import { joined } from "../base/bytes.ts";
import type { Application, Command as Entry } from "../commitlog/application.ts";
import { snapshotChunkBytesMax } from "../commitlog/application.ts";
import { whyNotStorable } from "./json-limits.ts";
import { jsonOutcome, Refusal, toldOutcome } from "./json-outcome.ts";
import { StateMap } from "./state-map.ts";

/** Where a command stands in the log: the same on every node, and of no other command. */
export type Place = Pick<Entry, "index" | "term">;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const newline = 10;

/**
 * A replicated program whose commands and outcomes are JSON:
 *
 *     class Counters extends Program<{ readonly add: string }, number> {
 *       readonly counts = this.map<number>("counts");
 *
 *       check(input: unknown) {
 *         const { add } = input as { add?: unknown };
 *         if (typeof add !== "string") throw new Refusal("add names a counter");
 *         return { add };
 *       }
 *
 *       execute({ add }: { readonly add: string }) {
 *         const count = (this.counts.get(add) ?? 0) + 1;
 *         this.counts.set(add, count);
 *         return count;
 *       }
 *     }
 *
 * Every node executes the same commands in the same order, so all have the same state. This holds as long as `execute` looks at
 * nothing but the command and the maps: no clock, no chance, no file, no variable besides the maps.
 */
export abstract class Program<Command, Outcome = void> implements Application {
  private readonly maps = new Map<string, StateMap<unknown>>();
  private isExecuting = false;

  /**
   * The command that came from outside, or a reason to refuse it: whoever may append sends what he likes. Looks at the input only.
   * @throws whatever says what is wrong with it.
   */
  abstract check(input: unknown): Command;

  /**
   * Carries out a command.
   * @returns the outcome, for whoever proposed it.
   * @throws Refusal for what the rules of the program do not allow: the command has then changed nothing. Anything else that is
   *   thrown is a bug, and stops the node.
   */
  abstract execute(command: Command, place: Place): Outcome;

  /** A part of the state. The name stands in snapshots: keep it from one version of the program to the next. */
  protected map<V>(name: string): StateMap<V> {
    if (this.maps.has(name)) throw new TypeError(`the program has two maps called ${name}`);
    const map = new StateMap<V>(name);
    if (this.isExecuting) map.begin();
    this.maps.set(name, map as StateMap<unknown>);
    return map;
  }

  /** A command as it stands in the log. @throws what `check` throws. */
  encode(command: Command): Uint8Array {
    const body = encoder.encode(JSON.stringify(this.check(command)));
    // The leader would refuse it together with the commands that share its request.
    const why = whyNotStorable(body);
    if (why !== undefined) throw new Refusal(`the command was not appended: ${why}`);
    return body;
  }

  whyNotAppendable(body: Uint8Array): string | undefined {
    return whyNotStorable(body);
  }

  /** @throws Refusal. */
  decode(outcome: Uint8Array): Outcome {
    return jsonOutcome<Outcome>(outcome);
  }

  apply({ index, term, body }: Entry): Uint8Array {
    let command: Command;
    try {
      command = this.check(JSON.parse(decoder.decode(body)));
    } catch (error) {
      return refused(error);
    }
    this.isExecuting = true;
    for (const map of this.maps.values()) map.begin();
    let end: "commit" | "roll-back" = "roll-back";
    try {
      const outcome = this.execute(command, { index, term });
      if (outcome instanceof Promise)
        throw new TypeError("execute may not be async: the next command follows at once");
      const told = toldOutcome({ ok: outcome });
      end = "commit";
      return told;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return refused(error);
    } finally {
      this.isExecuting = false;
      for (const map of this.maps.values()) map.end(end);
    }
  }

  snapshot(): Iterator<Uint8Array> {
    // All maps as of now: a generator would look at the later ones later.
    const maps = [...this.maps].map(([name, map]) => ({ name, entries: map.snapshot() }));
    return chunksOf(maps);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const found = new Map(
      [...this.maps.keys()].map((name) => [name, [] as Parameters<StateMap<unknown>["restore"]>[0]]),
    );
    for (const line of linesOf(chunks)) {
      const [name, key, order, value] = JSON.parse(line) as [string, string, number, unknown];
      const entries = found.get(name);
      if (entries === undefined)
        throw new TypeError(`the snapshot has a map called ${name}, and the program has none`);
      entries.push([key, { order, value }]);
    }
    for (const [name, entries] of found) this.maps.get(name)?.restore(entries);
  }
}

function refused(error: unknown): Uint8Array {
  return toldOutcome({ refused: error instanceof Error ? error.message : String(error) });
}

type Entries = ReturnType<StateMap<unknown>["snapshot"]>;

/** A line for each entry. A long one goes on in the next chunk. */
function* chunksOf(
  maps: readonly { readonly name: string; readonly entries: Entries }[],
): Generator<Uint8Array> {
  let lines: string[] = [];
  let length = 0;
  function* written(): Generator<Uint8Array> {
    const bytes = encoder.encode(lines.join(""));
    for (let at = 0; at < bytes.length; at += snapshotChunkBytesMax)
      yield bytes.subarray(at, at + snapshotChunkBytesMax);
    lines = [];
    length = 0;
  }
  try {
    for (const { name, entries } of maps) {
      for (const [key, { order, value }] of entries) {
        const line = `${JSON.stringify([name, key, order, value])}\n`;
        lines.push(line);
        length += line.length;
        if (length > snapshotChunkBytesMax / 8) yield* written();
      }
    }
    yield* written();
  } finally {
    // An abandoned snapshot releases the maps that it has not reached, or the next snapshot would fail.
    for (const { entries } of maps) entries.return?.();
  }
}

function* linesOf(chunks: Iterable<Uint8Array>): Generator<string> {
  let open: Uint8Array[] = [];
  for (const chunk of chunks) {
    let at = 0;
    for (let end = chunk.indexOf(newline); end >= 0; end = chunk.indexOf(newline, at)) {
      yield decoder.decode(joined([...open, chunk.subarray(at, end)]));
      open = [];
      at = end + 1;
    }
    if (at < chunk.length) open.push(chunk.subarray(at));
  }
}
