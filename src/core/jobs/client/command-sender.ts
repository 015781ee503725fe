import { entryBodyBytesMax } from "../../base/entry.ts";
import { LogError } from "../../base/errors.ts";
import { LinkedQueue } from "../../base/linked-queue.ts";
import { kibibyte, type Micros, mebibyte, millisecond } from "../../base/units.ts";
import { utf8 } from "../../base/utf8.ts";
import type { CancelHandle } from "../../client/client.ts";
import type { Timer } from "../../io/clock.ts";
import type { WriteArgument, WriteName } from "../format/calls.ts";
import {
  type CallTexts,
  type EncodedCall,
  encodeCall,
  encodeCommand,
  headerBytes,
} from "../format/command.ts";
import { callsMax, textBytesMax } from "../format/limits.ts";
import {
  closedError,
  type JobsContext,
  mayPass,
  noTexts,
  type Reply,
  receive,
  retryDelay,
  unlimited,
} from "./reply.ts";

export interface Write<Name extends WriteName = WriteName> {
  readonly name: Name;
  readonly queue: string;
  readonly argument: WriteArgument<Name>;
  readonly texts?: CallTexts | undefined;
}

interface Pending {
  write: Write;
  encoded: EncodedCall;
  readonly bytes: number;
  readonly since: Micros;
  /** Counts the calls of this client from 1. */
  readonly number: number;
  readonly done: Reply<unknown>;
}

interface Sent {
  readonly calls: readonly Pending[];
  readonly bytes: number;
  readonly handle: CancelHandle;
}

/** A command takes no further call beyond this size, because a node loads a whole entry to read one job's data. */
const commandBytesMax = 64 * kibibyte;
/** Other calls wait here, where they can still fail as certainly not stored. */
const sentMax = 64;
const sentBytesMax = 2 * mebibyte;

const isAdd = ({ name }: Write): boolean => name === "add" || name === "addFlow";

/** The call as it is sent after an attempt with an unknown outcome; undefined if it could take effect twice. */
function repeatOf(write: Write): Write | undefined {
  switch (write.name) {
    case "finish":
    case "postpone": {
      const { next, ...held } = write.argument as WriteArgument<"finish">;
      return { ...write, argument: { ...held, isRepeat: true, next: next && { ...next, isRepeat: true } } };
    }
    case "take":
    case "retry":
    case "giveBack":
    case "awaitChildren":
      return { ...write, argument: { ...write.argument, isRepeat: true } };
    case "advance":
    case "renew":
    case "sweep":
    case "setData":
    case "setProgress":
    case "announce":
    case "wake":
      return write;
    default:
      return undefined;
  }
}

/** Sends a client's calls in order. Those of one turn share commands. The timeout measures the cluster's silence. */
export class CommandSender {
  private readonly context: JobsContext;
  private readonly events: { settled(): void; stalled(error: LogError): void };
  private readonly queued = new LinkedQueue<Pending>();
  /** In the order of their calls. */
  private readonly sent = new Set<Sent>();
  private sentBytes = 0;
  private isFlushDue = false;
  /** It runs while any call is pending. */
  private watchdog: Timer | undefined;
  private answeredAt: Micros = 0;
  /** A patient client reports each outage once. */
  private isStalled = false;
  /** The number of the latest call. */
  submitted = 0;

  constructor(context: JobsContext, events: CommandSender["events"]) {
    this.context = context;
    this.events = events;
  }

  /** Whether the calls up to a number have ended. */
  hasSettled(number: number): boolean {
    const oldest = this.sent.values().next().value?.calls[0];
    return (
      (oldest?.number ?? Number.POSITIVE_INFINITY) > number &&
      (this.queued.first?.number ?? Number.POSITIVE_INFINITY) > number
    );
  }

  /** @throws LogError `entry-too-large`, or `cancelled` if the client is closed. */
  submit(write: Write, done: Reply<unknown>): void {
    const { clock, isClosed, timeout } = this.context;
    if (isClosed) throw closedError();
    const encoded = encodeCall(write.name, write.queue, write.argument, write.texts);
    const bytes = sizeOf(encoded);
    const since = clock.monotonic();
    this.queued.push({ write, encoded, bytes, since, number: ++this.submitted, done });
    this.watchdog ??= clock.at(since + timeout, () => this.checkSilence());
    if (this.isFlushDue) return;
    this.isFlushDue = true;
    clock.soon(() => this.flush());
  }

  private flush(): void {
    this.isFlushDue = false;
    while (
      this.queued.size > 0 &&
      this.sent.size < sentMax &&
      this.sentBytes < sentBytesMax &&
      !this.isFlushDue
    )
      this.send(this.nextCalls());
  }

  private nextCalls(): Pending[] {
    const { queued } = this;
    const first = queued.shift() as Pending;
    const calls = [first];
    let { bytes } = first;
    for (let next = queued.first; next !== undefined && calls.length < callsMax; next = queued.first) {
      bytes += next.bytes;
      if (bytes > commandBytesMax || isAdd(next.write) !== isAdd(first.write)) break;
      calls.push(queued.shift() as Pending);
    }
    return calls;
  }

  private send(calls: readonly Pending[]): void {
    const { log, clock } = this.context;
    const kind = isAdd((calls[0] as Pending).write) ? "adds" : "other";
    const body = encodeCommand(
      kind,
      Math.floor(clock.wall() / millisecond),
      calls.map(({ encoded }) => encoded),
    );
    const handle = log.append([body], { timeout: unlimited }, (error, result) => {
      this.sent.delete(sent);
      this.sentBytes -= sent.bytes;
      if (error !== undefined) this.failed(calls, error);
      else this.answered(calls, result.outcomes?.[0]);
      if (!this.isFlushDue) this.flush();
      this.events.settled();
    });
    const sent = { calls, bytes: body.length, handle };
    this.sent.add(sent);
    this.sentBytes += sent.bytes;
  }

  private answered(calls: readonly Pending[], outcome: Uint8Array | undefined): void {
    this.answeredAt = this.context.clock.monotonic();
    this.isStalled = false;
    receive(this.context, outcome, (error, results, texts) => {
      // The command has taken effect, so an error must not say otherwise.
      const failure =
        error &&
        new LogError("outcome-unknown", `the call's result is unknown: ${error.message}`, { cause: error });
      // A command that the leader has replaced has one result for all of its calls.
      for (const [at, { done }] of calls.entries())
        done(failure, results[Math.min(at, results.length - 1)], texts);
    });
  }

  private failed(calls: readonly Pending[], given: Error): void {
    const { context } = this;
    const isUnknown = given instanceof LogError && given.code === "outcome-unknown";
    const isRepeated = mayPass(context, given);
    const error = context.isClosed ? given : timeoutOf(given);
    for (const call of calls) {
      const repeat = isUnknown ? repeatOf(call.write) : call.write;
      if (!isRepeated || repeat === undefined) call.done(error, undefined, noTexts);
      else this.requeue(call, repeat);
    }
    if (!isRepeated || this.isFlushDue) return;
    this.isFlushDue = true;
    context.clock.at(context.clock.monotonic() + retryDelay, () => this.flush());
  }

  /** The call goes behind the earlier ones that have failed too, and before all others. */
  private requeue(call: Pending, write: Write): void {
    call.write = write;
    call.encoded = encodeCall(write.name, write.queue, write.argument, write.texts);
    const earlier = [call];
    while (this.queued.first !== undefined && this.queued.first.number < call.number)
      earlier.splice(-1, 0, this.queued.shift() as Pending);
    for (const one of earlier.reverse()) this.queued.unshift(one);
  }

  private checkSilence(): void {
    const { clock, log, timeout, isPatient } = this.context;
    const now = clock.monotonic();
    const deadlineOf = ({ since }: Pending): Micros =>
      Math.max(since, this.answeredAt, log.receivingAt) + timeout;
    let next = Number.POSITIVE_INFINITY;
    const isLate = (call: Pending | undefined): boolean => {
      if (call === undefined) return false;
      next = Math.min(next, deadlineOf(call) <= now ? now + timeout : deadlineOf(call));
      return deadlineOf(call) <= now;
    };
    if (isPatient) {
      const isSilent = isLate(this.sent.values().next().value?.calls[0] ?? this.queued.first);
      if (isSilent && !this.isStalled) this.events.stalled(timedOut());
      this.isStalled ||= isSilent;
    } else {
      for (const { calls, handle } of this.sent) if (isLate(calls.at(-1))) handle.cancel();
      while (isLate(this.queued.first)) this.queued.shift()?.done(timedOut(), undefined, noTexts);
      this.events.settled();
    }
    this.watchdog = next === Number.POSITIVE_INFINITY ? undefined : clock.at(next, () => this.checkSilence());
  }

  /** Fails the calls that were not sent. The log's client fails the others. */
  close(): void {
    this.watchdog?.cancel();
    for (const { done } of this.queued.take(() => true)) done(closedError(), undefined, noTexts);
  }
}

export function timedOut(): LogError {
  return new LogError("timeout", "no answer in time");
}

/** Only the watchdog cancels the commands of an open client. */
function timeoutOf(error: Error): Error {
  if (!(error instanceof LogError)) return error;
  if (error.code === "cancelled") return timedOut();
  if (!(error.cause instanceof LogError && error.cause.code === "cancelled")) return error;
  const cause = timedOut();
  return new LogError("outcome-unknown", `the call may or may not have taken effect: ${cause.message}`, {
    cause,
  });
}

/** @throws LogError entry-too-large. */
function sizeOf({ json, texts }: EncodedCall): number {
  const textBytes = texts?.bytes ?? 0;
  if (3 * json.length + textBytes <= textBytesMax) return json.length + textBytes;
  const bytes = utf8(json).length + textBytes;
  // A repeat adds a few bytes.
  if (
    bytes + headerBytes + 64 <= entryBodyBytesMax &&
    (texts?.lengths ?? []).every((length) => length <= textBytesMax)
  )
    return bytes;
  throw new LogError(
    "entry-too-large",
    `the call has ${bytes} bytes, but a job or a flow may have at most ${textBytesMax}`,
  );
}
