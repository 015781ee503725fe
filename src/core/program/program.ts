import { concatBytes } from "../base/bytes.ts";
import {
  type Application,
  type Command as Entry,
  type LeaderTime,
  type ProgramLog,
  snapshotChunkBytesMax,
} from "../commitlog/application.ts";
import { strictProgramFormatVersion } from "../storage/format/format.ts";
import { whyNotStorable } from "./json-limits.ts";
import { encodeOutcome, isRefusalOutcome, jsonOutcome, Refusal } from "./json-outcome.ts";
import { jsonText, NotJson, refuseOpaque } from "./json-value.ts";
import { requiredTime, timeIn, withTimeField } from "./leader-time.ts";
import { type Rules, StateMap } from "./state-map.ts";

/** A command's position in the log. It is unique, and the same on every node. */
export type LogPosition = Pick<Entry, "index" | "term">;

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const newline = 10;

/**
 * A replicated state machine whose commands and outcomes are JSON:
 *
 *     class Counters extends Program<{ readonly add: string }, number> {
 *       readonly counts = this.map<number>("counts");
 *
 *       check(input: unknown) {
 *         const { add } = input as { add?: unknown };
 *         if (typeof add !== "string") throw new Refusal("add must be a counter name");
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
 * Every node executes the same commands in the same order, so all have the same state. For that, `execute`
 * must depend only on the command, the maps and `leaderTime()`: no clock, randomness, files or other variables.
 */
export abstract class Program<Command, Outcome = void> implements Application {
  private readonly maps = new Map<string, StateMap<unknown>>();
  /** Those of the command that is being executed; undefined between commands. */
  private executing: Rules | undefined;
  /** See `timeIn`. Undefined between commands, and without `leaderTimeField`. */
  #time: number | string | undefined;
  #log: ProgramLog | undefined;

  /**
   * Enables `leaderTime()`. The leader adds its time to each command that is a JSON object, as a field of this name.
   * `check` must tolerate that field. Keep the name in all later versions of the program.
   */
  declare readonly leaderTimeField?: string;

  /** See `Application.logFormat`. Do not override it. */
  get logFormat(): number {
    return strictProgramFormatVersion;
  }

  /**
   * Validates untrusted input: any client that may append can send anything. Must depend only on the input.
   * @throws any error that describes what is wrong with it.
   */
  abstract check(input: unknown): Command;

  /**
   * Executes a command. It is refused if it leaves a value in a map that JSON does not preserve.
   * @returns the outcome for the proposer.
   * @throws Refusal if the program's rules forbid the command; its changes are rolled back. Any other
   * exception is a bug, and stops the node.
   */
  abstract execute(command: Command, position: LogPosition): Outcome;

  /**
   * Declares part of the state. The name is stored in snapshots, so keep it stable across versions of the
   * program.
   */
  protected map<V>(name: string): StateMap<V> {
    if (this.maps.has(name)) throw new TypeError(`the program has two maps called ${name}`);
    const map = new StateMap<V>(name);
    if (this.executing !== undefined) map.begin(this.executing);
    this.maps.set(name, map as StateMap<unknown>);
    return map;
  }

  /**
   * For `execute`: the leader's wall clock when it appended the command, in milliseconds since the Unix epoch. It is the
   * same on every node and in every replay. It can be less than that of an earlier command.
   * @throws Refusal if the command has none; TypeError outside `execute`, or without `leaderTimeField`.
   */
  protected leaderTime(): number {
    if (this.#time !== undefined) return requiredTime(this.#time);
    throw new TypeError("leaderTime() needs leaderTimeField, and only execute may call it");
  }

  /**
   * For `execute`: the queries that have answered `notYet(key, ...)` are asked again after this command.
   * @param count on each node only so many, beginning with the one that has been asleep longest. Default: all.
   */
  protected wakeQueries(key: string, count?: number): void {
    this.#log?.wake(key, count);
  }

  /** See `Application.attachLog`. Do not override it. */
  attachLog(log: ProgramLog): void {
    this.#log = log;
  }

  /** See `Application.stampCommand`. Do not override it. */
  stampCommand(body: Uint8Array, { wallMs }: LeaderTime): Uint8Array {
    return this.leaderTimeField === undefined ? body : withTimeField(body, this.leaderTimeField, wallMs);
  }

  /** Encodes a command for the log. @throws what `check` throws; Refusal unless the command is JSON. */
  encode(command: Command): Uint8Array {
    const body = encoder.encode(textOf(this.check(command)));
    // The leader would refuse it together with the commands that share its request.
    const why = whyNotStorable(body);
    if (why !== undefined) throw new Refusal(`the command was not appended: ${why}`);
    return body;
  }

  whyNotAppendable(body: Uint8Array): string | undefined {
    return whyNotStorable(body);
  }

  isRefusalOutcome(outcome: Uint8Array): boolean {
    return isRefusalOutcome(outcome);
  }

  /** @throws Refusal. */
  decode(outcome: Uint8Array): Outcome {
    return jsonOutcome<Outcome>(outcome);
  }

  apply({ index, term, body, isLegacy }: Entry): Uint8Array {
    let command: Command;
    let time: number | string | undefined;
    try {
      const input: unknown = JSON.parse(decoder.decode(body));
      if (this.leaderTimeField !== undefined) time = timeIn(input, this.leaderTimeField, isLegacy === true);
      command = this.check(input);
    } catch (error) {
      return refused(error);
    }
    const rules = isLegacy === true ? "legacy" : "strict";
    this.executing = rules;
    this.#time = time;
    for (const map of this.maps.values()) map.begin(rules);
    let end: "commit" | "roll-back" = "roll-back";
    try {
      const outcome = this.execute(command, { index, term });
      if (outcome instanceof Promise)
        throw new TypeError("execute must not be async: commands are applied synchronously");
      const encoded = rules === "strict" ? strictOutcome(outcome) : encodeOutcome({ ok: outcome });
      for (const map of this.maps.values()) map.prepare();
      end = "commit";
      return encoded;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return refused(error);
    } finally {
      this.executing = undefined;
      this.#time = undefined;
      for (const map of this.maps.values()) map.end(end);
    }
  }

  snapshot(): Iterator<Uint8Array> {
    // Snapshot all maps now: a generator would reach the later ones after they had changed.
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

function textOf(command: unknown): string {
  try {
    return jsonText(command);
  } catch (error) {
    if (!(error instanceof NotJson)) throw error;
    throw new Refusal(`the command was not appended: ${error.describe("command")}`);
  }
}

function strictOutcome(ok: unknown): Uint8Array {
  try {
    return encodeOutcome({ ok }, refuseOpaque);
  } catch (error) {
    throw error instanceof NotJson ? new Refusal(error.describe("part of the outcome")) : error;
  }
}

function refused(error: unknown): Uint8Array {
  return encodeOutcome({ refused: error instanceof Error ? error.message : String(error) });
}

type Entries = ReturnType<StateMap<unknown>["snapshot"]>;

/** One line per entry. A long line continues in the next chunk. */
function* chunksOf(
  maps: readonly { readonly name: string; readonly entries: Entries }[],
): Generator<Uint8Array> {
  let lines: string[] = [];
  let length = 0;
  function* flush(): Generator<Uint8Array> {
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
        if (length > snapshotChunkBytesMax / 8) yield* flush();
      }
    }
    yield* flush();
  } finally {
    // An abandoned snapshot releases the maps that it has not reached, or the next snapshot would fail.
    for (const { entries } of maps) entries.return?.();
  }
}

function* linesOf(chunks: Iterable<Uint8Array>): Generator<string> {
  let partial: Uint8Array[] = [];
  for (const chunk of chunks) {
    let at = 0;
    for (let end = chunk.indexOf(newline); end >= 0; end = chunk.indexOf(newline, at)) {
      yield decoder.decode(concatBytes([...partial, chunk.subarray(at, end)]));
      partial = [];
      at = end + 1;
    }
    if (at < chunk.length) partial.push(chunk.subarray(at));
  }
}
