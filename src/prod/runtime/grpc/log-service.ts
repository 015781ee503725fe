import type { ServerUnaryCall } from "@grpc/grpc-js";
import {
  type handleBidiStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  Metadata,
  type ServerWritableStream,
  type ServiceError,
  type sendUnaryData,
  status,
} from "@grpc/grpc-js";
import { type FaultCode, LogError } from "../../../core/base/errors.ts";
import type { Done } from "../../../core/base/task.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { queryBytesMax } from "../../../core/commitlog/limits.ts";
import { unknownOutcome } from "../../../core/commitlog/outcomes.ts";
import { withoutRefused } from "../../../core/commitlog/protocol.ts";
import type { Group } from "../../../core/node/group.ts";
import type { Node } from "../../../core/node/node.ts";
import type { QueryResult } from "../../../core/node/program-reads.ts";
import { queryCost } from "../../../core/node/read-throttle.ts";
import type { ReadEntry, TailResponse } from "../../../core/node/reads.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { type Contained, logContained } from "../../platform/wire/contained-log.ts";
import { AppendStream, type Arrival } from "./append-stream.ts";
import { guardCall } from "./call-guard.ts";
import { LogConnection } from "./log-connection.ts";
import type { Batch } from "./proto.ts";

interface GroupRequest {
  readonly group: string;
}

interface AppendRequest extends GroupRequest {
  readonly data: Buffer;
  readonly session: number;
  readonly sequence: number;
}

interface AppendBatch extends GroupRequest {
  readonly data: readonly Buffer[];
}

interface GetRequest extends GroupRequest {
  readonly index: number;
  readonly outcomes: boolean;
}

interface QueryRequest extends GroupRequest {
  readonly input: Buffer;
  readonly waitMs: number;
}

interface TailRequest extends GroupRequest {
  readonly from: number;
  readonly follow: boolean;
  readonly outcomes: boolean;
  readonly raw: boolean;
}

/** The limits of one tail request. */
const tailRound = { entriesMax: 1_024, bytesMax: 1_024 * 1_024, wait: 5 * second, linearizable: false };
/**
 * Longer than an election. A node that is unavailable for this long may be partitioned, or may need an
 * operator.
 */
const tailRetryTimeout = 4 * second;
const tailRetryMs = 100;
/** How many characters of an unknown group's name appear in the error. */
const shownMax = 64;

const grpcCodes: { readonly [code in FaultCode]?: status } = {
  "entry-too-large": status.INVALID_ARGUMENT,
  "batch-too-large": status.INVALID_ARGUMENT,
  "malformed-frame": status.INVALID_ARGUMENT,
  "index-out-of-range": status.OUT_OF_RANGE,
  "index-below-start": status.OUT_OF_RANGE,
  "internal-entry": status.OUT_OF_RANGE,
  "unknown-group": status.NOT_FOUND,
  "unknown-node": status.NOT_FOUND,
  "pending-full": status.RESOURCE_EXHAUSTED,
  "sessions-full": status.RESOURCE_EXHAUSTED,
  "disk-full": status.RESOURCE_EXHAUSTED,
  "not-leader": status.FAILED_PRECONDITION,
  "session-expired": status.FAILED_PRECONDITION,
  "sequence-gap": status.FAILED_PRECONDITION,
  "sequence-too-old": status.FAILED_PRECONDITION,
  "bad-configuration": status.FAILED_PRECONDITION,
  "program-failed": status.INTERNAL,
  "outcome-unknown": status.UNKNOWN,
  timeout: status.DEADLINE_EXCEEDED,
  cancelled: status.CANCELLED,
};

/**
 * The plain methods of the `Log` service, for tools and other languages. Errors are returned as a gRPC status
 * with the trailers `quorumlog-code`, `quorumlog-retry` and, if the leader is known, `quorumlog-leader`.
 */
export class LogService {
  private readonly node: () => Node;
  private readonly turns: Pick<Turns, "enter" | "now">;
  /** The same readiness as `/readyz`. */
  readonly isReady: () => boolean;
  private readonly pause: (then: () => void) => void;
  /** Receives exceptions that failed one call. */
  contained: Contained = logContained();
  /** Keyed by remote address. */
  private readonly connections = new Map<string, LogConnection>();

  /**
   * @param node a function, because the service is created before its node.
   * @param pause the delay before a rejected tail retries.
   */
  constructor(
    node: () => Node,
    turns: Pick<Turns, "enter" | "now">,
    isReady: () => boolean,
    pause: (then: () => void) => void = (then): void => void setTimeout(then, tailRetryMs),
  ) {
    this.node = node;
    this.turns = turns;
    this.isReady = isReady;
    this.pause = pause;
  }

  /** Registers a connection; undefined if the node's connection limit is reached. */
  connected(from: string, unsentBytes: () => number): LogConnection | undefined {
    const node = this.node();
    const release = node.takePlace();
    if (release === undefined) return undefined;
    const connection = new LogConnection({
      turns: node.readTurns,
      responseBytesMax: node.config.limits.connectionAnswerBytesMax,
      unsentBytes,
      closed: () => {
        release();
        if (this.connections.get(from) === connection) this.connections.delete(from);
      },
    });
    this.connections.set(from, connection);
    return connection;
  }

  /** The connection of a call. @throws LogError cancelled if it has closed. */
  private connectionOf(call: { getPeer(): string }): LogConnection {
    const found = this.connections.get(call.getPeer());
    if (found === undefined) throw new LogError("cancelled", "the connection is closed");
    return found;
  }

  readonly handlers: { readonly [method: string]: (...call: never[]) => void } = {
    Append: this.unary<AppendRequest>((group, { data, session, sequence }, done, connection, call) => {
      // A sequence number has no meaning without a session, and a retry would append a duplicate.
      if ((session === 0) !== (sequence === 0))
        throw new LogError("malformed-frame", "session and sequence must be set together");
      if (!Number.isSafeInteger(session) || !Number.isSafeInteger(sequence + 1))
        throw new LogError("malformed-frame", "session and sequence must not exceed 2^53 - 1");
      const timeout = (Number(call.getDeadline()) - Date.now()) * millisecond;
      const origin = { source: connection, timeout, isGone: () => call.cancelled };
      group.append(
        { ...batchOf([data]), session, firstSequence: sequence },
        (error, appended) => {
          const fault = error ?? unknownOutcome(appended.indexes, appended.outcomes);
          if (fault !== undefined) return done(fault, {});
          const { indexes, term, outcomes } = appended;
          done(undefined, { index: indexes[0], term, outcome: outcomes?.[0] });
        },
        origin,
      );
    }),
    Get: this.unary<GetRequest>((group, { index, outcomes }, done, connection) => {
      const onEntry = connection.read(mapResult(done, messageOf), bytesOf);
      group.get(index, true, outcomes ? group.withRefusals(onEntry) : onEntry, connection.gate);
    }),
    Query: this.unary<QueryRequest>((group, { input, waitMs }, done, connection, call) => {
      if (input.length > queryBytesMax)
        throw new LogError(
          "entry-too-large",
          `the query has ${input.length} bytes; allowed: ${queryBytesMax}`,
        );
      const onAnswer = mapResult(done, ({ answer, isExpired }: QueryResult) => ({
        answer,
        notYet: isExpired,
      }));
      const costOf = ({ answer }: QueryResult): number => queryCost(answer);
      const query = { program: "", input };
      const cancel = group.query(
        query,
        waitMs * millisecond,
        connection.read(onAnswer, costOf),
        connection.gate,
      );
      if (waitMs === 0) return;
      call.once("cancelled", () => {
        this.turns.enter();
        cancel();
      });
    }),
    OpenSession: this.unary<GroupRequest>((group, _request, done) => {
      group.openSession(mapResult(done, (session) => ({ session })));
    }),
    ReadIndex: this.unary<GroupRequest>((group, _request, done) => {
      group.readIndex(mapResult(done, (index) => ({ index })));
    }),
    Status: this.unary<GroupRequest>((group, _request, done) => done(undefined, group.status())),
    AppendStream: this.appendStream(),
    Tail: this.tail(),
  };

  /** @throws LogError unknown-group. */
  private groupOf(name: string): Group {
    const groups = [...this.node().groups.values()];
    const found =
      name === "" && groups.length === 1 ? groups[0] : groups.find((group) => group.group === name);
    if (found === undefined) {
      // Truncate the name: it may be as long as a message, and the error is sent in a header.
      const shown = JSON.stringify(name.slice(0, shownMax));
      throw new LogError("unknown-group", `this node has no group ${shown}`);
    }
    return found;
  }

  private unary<Request extends GroupRequest>(
    serve: (
      group: Group,
      request: Request,
      done: Done<object>,
      connection: LogConnection,
      call: ServerUnaryCall<Request, object>,
    ) => void,
  ): handleUnaryCall<Request, object> {
    return (call, callback: sendUnaryData<object>) => {
      this.turns.enter();
      const done: Done<object> = (error, value) => {
        if (error === undefined) callback(null, value);
        else callback(this.statusOf(error, call.request.group));
      };
      const run = (): void =>
        serve(this.groupOf(call.request.group), call.request, done, this.connectionOf(call), call);
      this.guard(run, (fault) => done(fault, {}));
    };
  }

  private guard(run: () => void, fail: (fault: LogError) => void): void {
    guardCall(run, fail, (error) => this.contained(error, "the log's gRPC service"));
  }

  private appendStream(): handleBidiStreamingCall<Batch<AppendBatch>, object> {
    return (call) => {
      call.sendMetadata(new Metadata());
      const stream: AppendStream = new AppendStream({
        call,
        taken: () => void call.emit("taken"),
        fail: (error, group) => void call.emit("error", this.statusOf(error, group?.group ?? "")),
        pause: (then) =>
          this.pause(() => {
            this.turns.enter();
            this.guard(then, (fault) => stream.abort(fault));
          }),
      });
      call.on("data", (batch: Batch<AppendBatch>) => {
        this.turns.enter();
        this.guard(
          () => stream.arrived(this.arrivalOf(batch)),
          (fault) => stream.abort(fault),
        );
      });
    };
  }

  private arrivalOf(batch: Batch<AppendBatch>): Arrival {
    try {
      const { group, data } = batch.message();
      const { bodies } = batchOf(data);
      const bytes = bodies.reduce((sum, body) => sum + body.length, 0);
      return { group: this.groupOf(group), bodies, bytes, error: undefined };
    } catch (error) {
      return { group: undefined, bodies: [], bytes: 0, error: error as Error };
    }
  }

  private tail(): handleServerStreamingCall<TailRequest, object> {
    return (call) => {
      this.turns.enter();
      const run = (): void =>
        this.sendEntries(call, this.connectionOf(call), this.groupOf(call.request.group));
      this.guard(run, (fault) => call.emit("error", this.statusOf(fault, call.request.group)));
    };
  }

  /**
   * Streams entries to a tail call. If the node stays unavailable for longer than an election, the call fails
   * with UNAVAILABLE instead of stalling. The client can then resume on another node, from the `next` of its
   * last message.
   */
  private sendEntries(
    call: ServerWritableStream<TailRequest, object>,
    connection: LogConnection,
    group: Group,
  ): void {
    const { outcomes, raw } = call.request;
    const omitsRefused = !outcomes && !raw && group.groupConfig.application?.isRefusalOutcome !== undefined;
    let closed = false;
    let refusedSince = Number.POSITIVE_INFINITY;
    let waiting: Done<TailResponse> | undefined;
    call.on("cancelled", () => {
      closed = true;
      // Free the tail's slot for another client.
      if (waiting !== undefined) group.cancelTail(waiting);
    });
    const fail = (error: Error): void => {
      if (!closed) call.emit("error", this.statusOf(error, call.request.group));
      closed = true;
    };
    const next = (from: number, last: number): void => this.guard(() => read(from, last), fail);
    const read = (from: number, last: number): void => {
      if (closed) return;
      if (from > last) return void call.end();
      const done: Done<TailResponse> = (error, tail) => {
        waiting = undefined;
        if (closed) return;
        if (error === undefined) {
          refusedSince = Number.POSITIVE_INFINITY;
          const wanted = omitsRefused ? { ...tail, entries: withoutRefused(tail.entries) } : tail;
          return this.guard(() => sendTail(call, connection, wanted, () => next(tail.next, last)), fail);
        }
        const now = this.turns.now();
        refusedSince = Math.min(refusedSince, now);
        if (!isUnavailable(error) || now - refusedSince >= tailRetryTimeout) return fail(error);
        this.pause(() => {
          this.turns.enter();
          next(from, last);
        });
      };
      waiting = connection.read(done, (tail) => tail.entries.reduce((sum, one) => sum + bytesOf(one), 0));
      if (outcomes || omitsRefused) waiting = group.withRefusals(waiting);
      group.tail({ from, ...tailRound }, waiting, connection.gate);
    };
    const { from, follow } = call.request;
    // Read up to the commit index that a majority confirms now.
    if (!follow)
      return group.readIndex((error, last) => (error === undefined ? next(from, last) : fail(error)));
    next(from, Number.POSITIVE_INFINITY);
    // Send headers now, so that a client that follows an idle log sees the call succeed. A call that fails
    // before its headers is retried by gRPC.
    if (!closed) call.sendMetadata(new Metadata());
  }

  private statusOf(error: Error, groupName: string): Partial<ServiceError> & { code: status } {
    const fault = error instanceof LogError ? error : new LogError("disk-error", error.message);
    const metadata = new Metadata();
    metadata.set("quorumlog-code", fault.code);
    metadata.set("quorumlog-retry", fault.retry);
    const group = [...this.node().groups.values()].find((one) => groupName === "" || one.group === groupName);
    const leaderless = group !== undefined && group.leader === "";
    if (group !== undefined && !leaderless) {
      metadata.set("quorumlog-leader", `${group.leader}-${group.addressOf(group.leader)}`);
    }
    // Report an election as UNAVAILABLE, so that gRPC's built-in retries, which see only the status, handle
    // it.
    const isElection = fault.code === "not-leader" && leaderless;
    const code = isElection ? undefined : grpcCodes[fault.code];
    return { code: code ?? status.UNAVAILABLE, details: fault.message, metadata };
  }
}

/** No read-ahead: more entries are fetched only after these have been sent. */
function sendTail(
  call: { write(message: object, sent: () => void): unknown },
  connection: LogConnection,
  tail: TailResponse,
  sent: () => void,
): void {
  if (tail.entries.length === 0) return void setImmediate(sent);
  const entries = tail.entries.map(messageOf);
  call.write({ entries, next: tail.next }, () => {
    // The stream emits `drain` only if its buffer was full.
    connection.drained();
    sent();
  });
}

function messageOf({ index, term, body, refused }: ReadEntry): object {
  return refused === undefined ? { index, term, data: body } : { index, term, data: body, refused };
}

function isUnavailable(error: Error): boolean {
  return error instanceof LogError && error.code === "unavailable";
}

/** An entry's cost for read throttling. */
function bytesOf({ body }: ReadEntry): number {
  return body.length;
}

/**
 * A batch without a session. Bodies are plain Uint8Arrays: core relies on `slice` copying, and Buffer's does
 * not.
 */
function batchOf(data: readonly Buffer[]) {
  const bodies = data.map((bytes) => new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
  return { session: 0, firstSequence: 0, bodies };
}

function mapResult<T>(done: Done<object>, make: (value: T) => object): Done<T> {
  return (error, value) => {
    if (error !== undefined) done(error, {});
    else done(undefined, make(value));
  };
}
