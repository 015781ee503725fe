import type { ServerDuplexStream } from "@grpc/grpc-js";
import { recordHeaderBytes } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { unknownOutcome } from "../../../core/commitlog/outcomes.ts";
import type { Group } from "../../../core/node/group.ts";
import type { Appended } from "../../../core/node/proposals.ts";

/** A received message: its entries and their group, or why it cannot be appended. */
export interface Arrival {
  readonly group: Group | undefined;
  readonly bodies: readonly Uint8Array[];
  readonly bytes: number;
  readonly error: Error | undefined;
}

export interface AppendStreamOptions {
  readonly call: Pick<
    ServerDuplexStream<object, object>,
    "on" | "once" | "write" | "end" | "pause" | "resume"
  >;
  /** Releases the memory charged for the oldest message. */
  taken(): void;
  /** Ends the call. */
  fail(error: Error, group: Group | undefined): void;
  /** Waits before retrying an append that the leader rejected as `pending-full`. */
  pause(then: () => void): void;
}

/** The stream is paused when this many messages are queued. */
const arrivalsMax = 1_024;

/**
 * Appends the messages of a stream. Only one append is in flight, and it batches all messages that arrived
 * during the previous one. So nothing after a rejected message enters the log, and a full leader pauses the
 * stream.
 */
export class AppendStream {
  private readonly options: AppendStreamOptions;
  private waiting: Arrival[] = [];
  private waitingBytes = 0;
  private appending = false;
  private blocked = false;
  private inputEnded = false;
  private closed = false;

  constructor(options: AppendStreamOptions) {
    this.options = options;
    const { call } = options;
    call.on("end", () => {
      this.inputEnded = true;
      this.next();
    });
    call.on("cancelled", () => {
      this.closed = true;
    });
  }

  arrived(arrival: Arrival): void {
    if (this.closed) return;
    this.waiting.push(arrival);
    this.waitingBytes += arrival.bytes;
    this.next();
  }

  /** Ends the call immediately. Unacknowledged messages may or may not be appended. */
  abort(fault: LogError): void {
    if (this.closed) return;
    this.closed = true;
    this.options.fail(fault, undefined);
  }

  private next(): void {
    const { call, fail } = this.options;
    if (this.closed) return;
    const [first] = this.waiting;
    if (!this.appending && !this.blocked && first !== undefined) {
      if (first.group !== undefined) return this.append(first.group, this.batchSize(first, first.group));
      this.closed = true;
      return fail(first.error as Error, undefined);
    }
    if (first === undefined && this.inputEnded && !this.appending) return void call.end();
    this.applyBackpressure();
  }

  /** How many queued messages fit into one atomic append. */
  private batchSize(first: Arrival, group: Group): number {
    const { appendEntriesMax, appendBytesMax, appendRecordBytesMax } = group.commitLogLimits;
    let [count, entries, bytes] = [1, first.bodies.length, first.bytes];
    // An empty message will be rejected, so it must not share a batch.
    if (entries === 0) return 1;
    for (; count < this.waiting.length; count++) {
      const one = this.waiting[count] as Arrival;
      entries += one.bodies.length;
      bytes += one.bytes;
      if (one.group !== group || one.bodies.length === 0) break;
      if (entries > appendEntriesMax || bytes > appendBytesMax) break;
      if (bytes + entries * recordHeaderBytes > appendRecordBytesMax) break;
    }
    return count;
  }

  private append(group: Group, count: number): void {
    this.appending = true;
    this.applyBackpressure();
    const bodies = this.waiting.slice(0, count).flatMap((one) => one.bodies);
    group.append(
      { session: 0, firstSequence: 0, bodies },
      (error, appended) => {
        if (this.closed) return;
        if (error instanceof LogError && error.code === "pending-full") {
          return this.options.pause(() => {
            if (!this.closed) this.append(group, count);
          });
        }
        const fault = error ?? unknownOutcome(appended.indexes, appended.outcomes);
        if (fault !== undefined) {
          this.closed = true;
          return this.options.fail(fault, group);
        }
        this.respond(count, appended);
        this.appending = false;
        this.next();
      },
      { source: this, timeout: Number.POSITIVE_INFINITY, isGone: () => this.closed },
    );
  }

  private respond(count: number, { term, indexes, outcomes }: Appended): void {
    const { call, taken } = this.options;
    let at = 0;
    for (const { bodies, bytes } of this.waiting.splice(0, count)) {
      this.waitingBytes -= bytes;
      taken();
      const end = at + bodies.length;
      const positions = { term, indexes: indexes.slice(at, end) };
      const more = call.write(
        outcomes === undefined ? positions : { ...positions, outcomes: outcomes.slice(at, end) },
      );
      at = end;
      if (more || this.blocked) continue;
      // Backpressure: stop reading from a client that does not read its responses.
      this.blocked = true;
      call.once("drain", () => {
        this.blocked = false;
        this.next();
      });
    }
  }

  private applyBackpressure(): void {
    const { call } = this.options;
    const bytesMax = this.waiting[0]?.group?.commitLogLimits.appendBytesMax ?? 0;
    const full = this.waiting.length >= arrivalsMax || this.waitingBytes >= bytesMax;
    if (this.blocked || (full && this.waiting.length > 0)) call.pause();
    else call.resume();
  }
}
