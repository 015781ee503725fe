import type { Command } from "../../../../core/commitlog/application.ts";
import { encodeOutcome, Refusal } from "../../../../core/program/json-outcome.ts";
import { jsonValueRemedy } from "../../../../core/program/json-value.ts";
import { type LogPosition, Program } from "../../../../core/program/program.ts";
import type { StateMap } from "../../../../core/program/state-map.ts";

/** A stored value: a number, or an object that commands edit in place. */
export type Document = number | { readonly text: string; readonly notes: { readonly marks: number[] }[] };

/**
 * One step of a command. `size` is the length of the text that `put` generates. Under legacy rules, `share` and `spoil`
 * would make replicas diverge, and do nothing. Each of them is the last step of its command.
 */
export type Step = readonly [
  operation: "put" | "count" | "mark" | "markAll" | "delete" | "get" | "list" | "refuse" | "share" | "spoil",
  map: 0 | 1,
  key: string,
  size: number,
];

export type DocumentsCommand =
  | { readonly steps: readonly Step[]; readonly note?: unknown }
  /** Bytes that a client appends without `encode`. */
  | { readonly raw: string };

/** The text has characters of one to three bytes, and newlines. A field of this name needs care in copies. */
export function newDocument(key: string, size: number): Document {
  const text = JSON.stringify(`${key}€é\n`.repeat(size).slice(0, size));
  return JSON.parse(`{"text":${text},"notes":[{"marks":[]}],"__proto__":{"size":${size}}}`) as Document;
}

/** What an outcome shows of a value. */
export function summaryOf(value: Document | undefined): unknown {
  if (typeof value !== "object") return value ?? null;
  return [Object.keys(value).length, value.text.length, value.text.includes("\ufffd"), value.notes];
}

export function mark(value: Document | undefined, index: number): void {
  const marks = typeof value === "object" ? value.notes[0]?.marks : undefined;
  if (marks !== undefined && marks.push(index) > 3) marks.shift();
}

/** What `spoil` stores. JSON preserves none of them. */
const spoilers: readonly (() => unknown)[] = [
  () => new Set([1]),
  () => [1].values(),
  () => new RangeError("spoilt"),
  () => Number.NaN,
  () => [undefined],
];
/** The key under which `share` stores an object that another key has. */
export const sharedKey = "k0";

/** A program that uses all of `Program` and `StateMap`. Its state spans many snapshot chunks. */
export class Documents extends Program<DocumentsCommand, unknown[]> {
  /** Scaled down to a few seconds of commands, so that retries arrive before, at and after their eviction. */
  readonly keptOutcomesMax = 192;
  private readonly tables = [this.map<Document>("drafts"), this.map<Document>("published")] as const;
  private isLegacy = false;

  /** The text of a refusal for `spoil` is not modelled. */
  override apply(command: Command): Uint8Array {
    this.isLegacy = command.isLegacy === true;
    const outcome = super.apply(command);
    const isSpoilt =
      this.isRefusalOutcome(outcome) && new TextDecoder().decode(outcome).includes(jsonValueRemedy);
    return isSpoilt ? encodeOutcome({ refused: "spoilt" }) : outcome;
  }

  check(input: unknown): DocumentsCommand {
    if (!Array.isArray((input as { steps?: unknown } | null)?.steps))
      throw new TypeError("steps must be a list");
    return input as DocumentsCommand;
  }

  override encode(command: DocumentsCommand): Uint8Array {
    return "raw" in command ? new TextEncoder().encode(command.raw) : super.encode(command);
  }

  execute(command: DocumentsCommand, { index, term }: LogPosition): unknown[] {
    const steps = "steps" in command ? command.steps : [];
    return [index, term, ...steps.map((step) => this.step(this.tables[step[1]], step, index))];
  }

  private step(map: StateMap<Document>, [operation, , key, size]: Step, index: number): unknown {
    switch (operation) {
      case "put":
        return map.set(key, newDocument(key, size)).size;
      case "count":
        return map.set(key, size).size;
      case "mark":
        mark(map.get(key), index);
        return map.has(key);
      case "markAll":
        for (const value of map.values()) mark(value, index);
        return map.size;
      case "delete":
        return map.delete(key);
      case "get":
        return JSON.stringify(summaryOf(map.get(key)));
      case "list":
        return [...map.keys()].join();
      case "share":
        return this.isLegacy ? null : map.set(sharedKey, map.get(key) ?? 0).size;
      case "spoil": {
        if (this.isLegacy) return null;
        const [value, spoiler] = [map.get(key), spoilers[size % spoilers.length]?.()];
        if (typeof value === "object") (value.notes as unknown[]).push(spoiler);
        else map.set(key, spoiler as Document);
        return null;
      }
      case "refuse":
        throw new Refusal(`refused at ${key}`);
    }
  }

  /** A query that edits what it reads, and tries to change the state. @returns what is wrong. */
  query(): string | undefined {
    for (const map of this.tables) {
      const before = JSON.stringify([...map.values()].map(summaryOf));
      for (const [key, value] of map) {
        if (typeof value === "object" && Object.keys(value).length !== 3)
          return `a copy of ${key} lacks a field`;
        mark(value, -1);
        mark(map.get(key), -2);
      }
      if (JSON.stringify([...map.values()].map(summaryOf)) !== before) return "a query has changed the state";
      try {
        map.set("query", 1);
        return "a query may set a key";
      } catch (error) {
        if (!(error instanceof TypeError)) throw error;
      }
    }
    return undefined;
  }
}

export function drawCommand(draw: (below: number) => number): DocumentsCommand {
  const pick = <T>(values: readonly T[]): T => values[draw(values.length)] as T;
  if (draw(40) === 0) {
    const nested = (depth: number): string => `${"[".repeat(depth)}${"]".repeat(depth)}`;
    const notes = [
      nested(999),
      nested(1_000),
      "1e308",
      "-1E+309",
      "9".repeat(308),
      "9".repeat(309),
      "0.1e309",
    ];
    const note = pick([
      ...notes,
      `"\\"${"[".repeat(1_001)} 1e999"`,
      `["\\\\",1e999]`,
      `[${"{},".repeat(1_001)}0]`,
    ]);
    return { raw: pick([`{"steps":[],"note":${note}}`, `{"steps":[],"note":${note}}`, "null", "{", "{}"]) };
  }
  const operations = [
    "put",
    "put",
    "put",
    "count",
    "delete",
    "delete",
    "list",
    "mark",
    "mark",
    "mark",
    "get",
    "get",
    "get",
  ] as const;
  const stepOf = (operation: Step[0], size: number): Step => [
    operation,
    pick([0, 1] as const),
    `k${draw(20)}`,
    size,
  ];
  const steps = Array.from({ length: 1 + draw(4) }, () =>
    // Rarely, a value that is larger than a chunk.
    stepOf(
      draw(30) === 0 ? "markAll" : pick(operations),
      draw(400) === 0 ? 200_000 : pick([0, 10, 500, 9_000]),
    ),
  );
  if (draw(3) > 0) return { steps };
  return {
    steps: [...steps, stepOf(pick(["refuse", "refuse", "refuse", "share", "spoil"] as const), draw(100))],
  };
}
