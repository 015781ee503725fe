import { ByteReader, sameBytes } from "../base/bytes.ts";
import { LogError } from "../base/errors.ts";
import { kibibyte } from "../base/units.ts";
import type { Application, Command, Restorer } from "../commitlog/application.ts";
import { encodeOutcome, isRefusalOutcome, Refusal } from "../program/json-outcome.ts";
import { CommitTable } from "./commit-table.ts";
import {
  type AppendCommand,
  type AppendOutcome,
  decodeAppend,
  digestWords,
  eventLimits,
  eventsProgram,
  isStreamName,
  isVersion,
} from "./format.ts";

const snapshotHead = new TextEncoder().encode("quorumlog events 1");

/** The program that serves `EventClient`, which `quorumlog serve log --program events` runs. See docs/develop/events.md. */
export class EventStore implements Application {
  readonly programName: string = eventsProgram;
  readonly needsWholeLog: boolean = true;
  readonly turnBytesMax: number = 256 * kibibyte;
  /** A client that gets no outcome repeats its append, which is answered from the table. */
  readonly keptOutcomesMax: number = 16_384;
  /** Part of the meaning of the log, and so not configurable. Only tests lower them. */
  private readonly limits = eventLimits;
  private table = new CommitTable();
  /** The last entry applied since the start. It only saves readers queries, so snapshots omit it. */
  private lastIndex = -1;

  apply({ index, body }: Command): Uint8Array {
    this.lastIndex = index;
    const command = decodeAppend(body);
    return encodeOutcome(
      command === undefined
        ? { refused: "not an append of events" }
        : this.append(command, index, body.length),
    );
  }

  private append(
    { eventStream, id, expectedVersion, events }: AppendCommand,
    index: number,
    bytes: number,
  ): AppendOutcome {
    const { table, limits } = this;
    const digest: number[] = [];
    for (let at = 0; at < digestWords; at++) digest.push(Number.parseInt(id.slice(8 * at, 8 * at + 8), 16));
    // First of all, because a repeated append would conflict with itself.
    const first = table.find(eventStream, digest);
    if (first !== undefined) return { refused: "duplicate", first };
    const actualVersion = table.versionOf(eventStream);
    if (expectedVersion !== "any" && expectedVersion !== actualVersion)
      return { refused: "conflict", actualVersion };
    if (actualVersion === 0 && table.streamCount >= limits.streamsMax)
      return { refused: "limit-reached", limit: `${limits.streamsMax} streams` };
    if (table.eventCount + events.length > limits.eventsMax)
      return { refused: "limit-reached", limit: `${limits.eventsMax} events` };
    const ok = { version: actualVersion + events.length, index };
    table.add(eventStream, ok, digest, bytes);
    return { ok };
  }

  isRefusalOutcome(outcome: Uint8Array): boolean {
    return isRefusalOutcome(outcome);
  }

  answerQuery(input: unknown): unknown {
    const { stream, afterVersion, afterIndex } = (input ?? {}) as { readonly [field: string]: unknown };
    const { table, lastIndex } = this;
    if (isStreamName(stream) && isVersion(afterVersion))
      return { ...table.ofStream(stream, afterVersion), end: table.versionOf(stream) };
    if (typeof afterIndex === "number") return { commits: table.ofAll(afterIndex), end: lastIndex };
    throw new Refusal("a query of events needs stream and afterVersion, or afterIndex");
  }

  *snapshot(): Iterator<Uint8Array> {
    const rows = this.table.snapshot();
    yield snapshotHead;
    yield* rows;
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const restorer = this.restorer();
    for (const chunk of chunks) restorer.add(chunk);
    restorer.install();
  }

  restorer(): Restorer {
    const table = new CommitTable();
    let isOurs: boolean | undefined;
    return {
      add: (chunk) => {
        if (isOurs === undefined) isOurs = sameBytes(chunk, snapshotHead);
        else if (isOurs) table.restore(new ByteReader(chunk));
      },
      install: () => {
        if (!isOurs)
          throw new LogError("program-failed", "a snapshot was written by another program than events");
        this.table = table;
      },
    };
  }
}
