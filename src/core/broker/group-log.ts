import type { NodeId } from "../base/brand.ts";
import { entryBodyBytesMax } from "../base/entry.ts";
import type { FaultCode } from "../base/errors.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { AppendBatch } from "../commitlog/admission.ts";
import { commandsMax } from "../commitlog/limits.ts";
import { answers } from "./codes.ts";
import { barrier, messageOf } from "./entries.ts";
import type { Answer, Reply } from "./remoting-server.ts";
import { outcomeUnknown, refuse } from "./remoting-server.ts";

/** What a broker asks of the group on its own node. */
export interface BrokerGroup {
  readonly leader: NodeId | "";
  /** Of an applied entry. */
  termAt(index: number): number;
  append(
    batch: AppendBatch,
    done: Done<{
      readonly indexes: readonly number[];
      readonly outcomes?: readonly (Uint8Array | undefined)[];
    }>,
  ): void;
  get(index: number, linearizable: boolean, done: Done<{ readonly body: Uint8Array }>): void;
}

export interface Applied {
  readonly place: number;
  readonly outcome: Uint8Array | undefined;
}

/** Messages of a master from before the group, which stay in its files. */
export interface OldLog {
  /** Behind its last byte: the places of the group's entries begin here. */
  readonly end: number;
  /** @param done gets undefined for one that cannot be read. */
  read(place: number, done: (message: Uint8Array | undefined) => void): void;
  /** Before this place everything is too old to be kept. */
  keptFrom(now: number): number;
}

/** Undefined stands for one that cannot be read. */
export type Messages = readonly (Uint8Array | undefined)[];

/** Messages that are read at once, and before any of their sizes is known. */
const readsMax = 16;
const firstReadsMax = 4;
const tooLarge: readonly FaultCode[] = ["entry-too-large", "batch-too-large"];

/** The log of a broker's group: messages go in, and come out by their places. */
export class GroupLog {
  private readonly group: () => BrokerGroup | undefined;
  private readonly old: OldLog | undefined;
  /** The place of the group's first entry. */
  private readonly firstPlace: number;

  constructor(group: () => BrokerGroup | undefined, old?: OldLog) {
    this.group = group;
    this.old = old;
    this.firstPlace = old?.end ?? 0;
  }

  /** @param done gets the first place that is kept, when the log has let something go that stands at `place` or behind it. */
  start(place: number, now: number, done: (first: number) => void): void {
    const { old, firstPlace } = this;
    if (old !== undefined && place < firstPlace) {
      const kept = old.keptFrom(now);
      if (kept > place) done(kept);
      return;
    }
    this.group()?.get(place - firstPlace, false, (error) => {
      if (error instanceof LogError && error.firstIndex !== undefined) done(firstPlace + error.firstIndex);
    });
  }

  /** Whether a message is in the files of the old master. */
  isOld(place: number): boolean {
    return place < this.firstPlace;
  }

  /** The term of an applied entry. */
  termAt(place: number): number {
    return this.group()?.termAt(place - this.firstPlace) ?? 0;
  }

  private readOne(group: BrokerGroup, place: number, done: (message: Uint8Array | undefined) => void): void {
    const { old, firstPlace } = this;
    if (old !== undefined && this.isOld(place)) return old.read(place, done);
    group.get(place - firstPlace, false, (error, entry) =>
      done(error === undefined ? messageOf(entry.body) : undefined),
    );
  }

  /**
   * Appends entries in order.
   * @param done gets the result of each, or what to answer. Only `outcomeUnknown` is answered when any entry may be stored.
   */
  append(
    bodies: readonly Uint8Array[],
    done: (refusal: Answer | undefined, applied: readonly Applied[]) => void,
  ): void {
    const group = this.group();
    if (group === undefined) return done({ code: answers.notServing, remark: "this broker is starting" }, []);
    const applied: Applied[] = [];
    let failure: Error | undefined;
    let mayBeStored = false;
    // The loop counts as one, for an append may be refused at once.
    let left = 1;
    const settle = (): void => {
      left -= 1;
      if (left > 0) return;
      if (failure === undefined) return done(undefined, applied);
      done(mayBeStored ? outcomeUnknown(failure.message) : refusalOf(failure), applied);
    };
    for (let next = 0; next < bodies.length && failure === undefined; ) {
      const from = next;
      next = appendEnd(bodies, from);
      left += 1;
      group.append({ session: 0, firstSequence: 0, bodies: bodies.slice(from, next) }, (error, appended) => {
        mayBeStored ||= !(error instanceof LogError) || error.retry === "unknown";
        if (error !== undefined) failure = error;
        else
          for (const [at, index] of appended.indexes.entries())
            applied[from + at] = { place: this.firstPlace + index, outcome: appended.outcomes?.[at] };
        settle();
      });
    }
    settle();
  }

  /** Calls `read` once this broker has proved that it still leads, and has applied every earlier append. */
  confirm(reply: Reply, read: () => void): void {
    this.append(
      [barrier],
      reply.guard((refusal) => {
        if (refusal === undefined) read();
        else reply(refuse(answers.notServing, "this broker cannot confirm that it leads its group"));
      }),
    );
  }

  /** As `read`, for a request: paced by its connection, and an exception fails that request alone. */
  readFor(
    reply: Reply,
    places: readonly number[],
    bytesMax: number,
    done: (messages: Messages) => void,
  ): void {
    reply.paced((finished) =>
      this.read(places, bytesMax, (messages) => {
        reply.guard(done)(messages);
        finished();
      }),
    );
  }

  /** @param done gets the first messages, as many as fit into `bytesMax`. One larger message comes alone. */
  read(places: readonly number[], bytesMax: number, done: (messages: Messages) => void): void {
    const found: (Uint8Array | undefined)[] = [];
    let bytes = 0;
    const take = (some: Messages): void => {
      let largest = 1;
      for (const message of some) {
        const length = message?.length ?? 0;
        if (bytes > 0 && bytes + length > bytesMax) return done(found);
        found.push(message);
        bytes += length;
        largest = Math.max(largest, length);
      }
      // Sizes are not known in advance: the last ones are the estimate.
      more(Math.min(readsMax, Math.ceil((bytesMax - bytes) / largest)));
    };
    const more = (count: number): void => {
      const some = places.slice(found.length, found.length + Math.max(0, count));
      const group = this.group();
      if (some.length === 0) return done(found);
      if (group === undefined) return done([...found, undefined]);
      const read: (Uint8Array | undefined)[] = [];
      let left = some.length;
      for (const [at, place] of some.entries())
        this.readOne(group, place, (message) => {
          read[at] = message;
          left -= 1;
          if (left === 0) take(read);
        });
    };
    more(firstReadsMax);
  }
}

/** Where the append that begins at `from` ends: it is bounded by count and by bytes. */
function appendEnd(bodies: readonly Uint8Array[], from: number): number {
  let end = from;
  let bytes = 0;
  for (const { length } of bodies.slice(from, from + commandsMax)) {
    bytes += length;
    if (end > from && bytes > entryBodyBytesMax) break;
    end += 1;
  }
  return end;
}

/** For an append of which nothing was stored. */
function refusalOf(error: Error): Answer {
  const isTooLarge = error instanceof LogError && tooLarge.includes(error.code);
  return refuse(isTooLarge ? answers.illegalMessage : answers.notServing, error.message);
}
