/**
 * What `EventClient` and `EventStore` exchange. The log is replayed, so a change to what is accepted here, a
 * higher limit included, needs a new kind of entry.
 */
export const eventsProgram = "events";

export interface EventLimits {
  readonly streamsMax: number;
  readonly eventsMax: number;
}

export const eventLimits: EventLimits = { streamsMax: 1_000_000, eventsMax: 10_000_000 };
export const streamCharsMax = 200;
/** The most commits that one query lists. */
export const pageCommitsMax = 1_024;
/** The digest of an append's id has this many 32-bit words. */
export const digestWords = 3;

/** The body of an entry, as JSON. */
export interface AppendCommand {
  /** The first field, by which an append is recognized without parsing the entry. */
  readonly eventStream: string;
  /** The digest of the append's id, in hex. */
  readonly id: string;
  readonly expectedVersion: number | "any";
  /** Since the Unix epoch. The program ignores it, and the clients of 0.5 omit it. */
  readonly timeMs?: number;
  readonly events: readonly unknown[];
}

/** Where a commit is in the log, and the version that it gave its stream. */
export interface CommitPosition {
  readonly version: number;
  readonly index: number;
}

/** The outcome of an entry. A repeated append counts as refused, so that readers of the log apply it once. */
export type AppendOutcome =
  | { readonly ok: CommitPosition }
  | { readonly refused: "duplicate"; readonly first: CommitPosition }
  | { readonly refused: "conflict"; readonly actualVersion: number }
  | { readonly refused: "limit-reached"; readonly limit: string }
  | { readonly refused: "not an append of events" };

/** Lists the commits of one stream, or of all. */
export type EventQuery =
  { readonly stream: string; readonly afterVersion: number } | { readonly afterIndex: number };

export interface CommitPage {
  /** Ascending. */
  readonly commits: readonly CommitPosition[];
  /**
   * For one stream: the size of each commit's entry, rounded up to a power of two, or 0 if the node does not know it.
   * Earlier releases omit it.
   */
  readonly sizes?: readonly number[] | undefined;
  /**
   * Where the whole list ends, on whichever page: the stream's version or, for all streams, an index that the program
   * has applied.
   */
  readonly end: number;
}

const prefix = new TextEncoder().encode('{"eventStream":');
const decoder = new TextDecoder();

export function isStreamName(name: unknown): name is string {
  return typeof name === "string" && name.length > 0 && name.length <= streamCharsMax;
}

export function isVersion(version: unknown): version is number {
  return Number.isSafeInteger(version) && (version as number) >= 0;
}

/** @returns undefined for any other entry. */
export function decodeAppend(body: Uint8Array): AppendCommand | undefined {
  if (!prefix.every((byte, at) => body[at] === byte)) return undefined;
  let command: { readonly [field in keyof AppendCommand]?: unknown };
  try {
    command = JSON.parse(decoder.decode(body));
  } catch {
    return undefined;
  }
  const { eventStream, id, expectedVersion, events } = command;
  const isValid =
    isStreamName(eventStream) &&
    typeof id === "string" &&
    id.length === 8 * digestWords &&
    /^[0-9a-f]+$/.test(id) &&
    (expectedVersion === "any" || isVersion(expectedVersion)) &&
    Array.isArray(events) &&
    events.length > 0;
  return isValid ? (command as AppendCommand) : undefined;
}
