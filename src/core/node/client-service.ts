import { unreachable } from "../base/assert.ts";
import type { GroupId } from "../base/brand.ts";
import { ByteWriter } from "../base/bytes.ts";
import { type FaultCode, LogError } from "../base/errors.ts";
import { HighWaterMark } from "../base/high-water.ts";
import type { Done } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { AppendOrigin } from "../commitlog/admission.ts";
import type { CommitLogLimits } from "../commitlog/limits.ts";
import {
  type CancelQuery,
  type ClientHello,
  type ClientRequest,
  type ClientResponse,
  faultOf,
  isOtherCluster,
  type MemberStatus,
  type NodeStatus,
  noLeader,
  respondToHello,
  runsOf,
  type ServerHello,
  type Tail,
  type WaitingQuery,
  wrongCluster,
} from "../commitlog/protocol.ts";
import { decodeRequest } from "../commitlog/request-codec.ts";
import { encodeResponse } from "../commitlog/response-codec.ts";
import type { Timer } from "../io/clock.ts";
import type { Connection, ConnectionEvents } from "../io/network.ts";
import type { Backlog } from "../io/trace.ts";
import { contain } from "../wire/containment.ts";
import type { NodeConfig } from "./config.ts";
import type { Group } from "./group.ts";
import type { NodePorts } from "./ports.ts";
import type { QueryResult } from "./program-reads.ts";
import type { Appended } from "./proposals.ts";
import { loadsWithin, queryCost, type ReadBudget, ReadThrottle } from "./read-throttle.ts";
import type { ReadEntry, TailRequest, TailResponse } from "./reads.ts";

/** Creates a callback that responds with the result of `make`, or with the fault. */
type Reply = <T>(make: (value: T) => ClientResponse) => Done<T>;

/** The requests that get a response after the handshake. */
type Call = Exclude<ClientRequest, ClientHello | CancelQuery>;

/** Requests that append or delete entries. */
const writes: ReadonlySet<ClientRequest["type"]> = new Set(["append", "open-session", "trim"] as const);

/** A client is looking for the leader or the log's bounds, asks whether the log runs a program, or has given up. */
const routineFaults: ReadonlySet<FaultCode> = new Set([
  "not-leader",
  "cancelled",
  "index-out-of-range",
  "index-below-start",
  "bad-configuration",
] as const);

/** Clients drop a connection on which no append is answered for this long. The protocol does not carry a timeout. */
const clientSilenceMax: Micros = 3 * second;

/** For a request whose handler threw. It may have taken effect before that. */
export function internalError(): LogError {
  return new LogError("outcome-unknown", "the node failed to handle the request; its log has the cause");
}

/** Well below the time after which a client abandons a silent node. */
const progressInterval: Micros = 100 * millisecond;

/** One client connection: a handshake, then requests and responses, both bounded. */
export class ClientConnection implements ConnectionEvents {
  private readonly connection: Connection;
  private readonly config: NodeConfig;
  private readonly ports: NodePorts;
  private readonly groups: ReadonlyMap<GroupId, Group>;
  private readonly onClosed: () => void;
  /** A small block size, because there may be many connections and most responses are short. */
  private readonly writer = new ByteWriter(1_024);
  private readonly helloTimer: Timer;
  private readonly readBudget: ReadBudget;
  private readonly throttle: ReadThrottle;
  private group: Group | undefined;
  /** The name that the client reported. */
  private name = "";
  /** The cluster that the client expects; empty for any. */
  private cluster = "";
  /** The latest hello sent to the client. */
  private hello: ServerHello | undefined;
  private closing = false;
  private open = true;
  /** While a request is incomplete: when it began to arrive, or its progress was last reported. */
  private partAt: Micros | undefined;
  private outstanding = 0;
  /** The appends among the outstanding requests. */
  private appends = 0;
  /** Cancels each waiting query that is outstanding, by its request id. */
  private readonly waitingQueries = new Map<number, () => void>();
  private readonly isGone = (): boolean => !this.open;
  /** Responses that did not fit into the connection's send buffer, in order. */
  private readonly unsent: Uint8Array[] = [];
  private unsentBytes = 0;
  private readonly peakRequests = new HighWaterMark();
  private readonly peakResponseBytes = new HighWaterMark();

  constructor(
    connection: Connection,
    config: NodeConfig,
    ports: NodePorts,
    groups: ReadonlyMap<GroupId, Group>,
    readBudget: ReadBudget,
    onClosed: () => void,
  ) {
    this.connection = connection;
    this.config = config;
    this.ports = ports;
    this.groups = groups;
    this.onClosed = onClosed;
    this.readBudget = readBudget;
    const { connectionAnswerBytesMax, clientHelloTimeout } = config.limits;
    this.throttle = new ReadThrottle({
      budget: readBudget,
      loadsMax: loadsWithin(connectionAnswerBytesMax),
      isWritable: () => this.open && !this.closing && this.unsent.length === 0,
    });
    const deadline = ports.clock.monotonic() + clientHelloTimeout;
    this.helloTimer = ports.clock.at(deadline, () => this.end());
  }

  opened(): void {}

  closed(): void {
    this.open = false;
    this.helloTimer.cancel();
    this.throttle.clear();
    for (const cancel of [...this.waitingQueries.values()]) cancel();
    this.onClosed();
  }

  /** Closes the connection after sending the pending responses. */
  end(): void {
    if (!this.open) return;
    if (this.unsent.length > 0) {
      this.closing = true;
      return;
    }
    this.connection.close();
    this.closed();
  }

  /** Closes the connection now. */
  abort(): void {
    this.unsent.length = 0;
    this.end();
  }

  /** Records an exception that was contained. */
  report(error: unknown): void {
    if (this.ports.contained === undefined) throw error;
    this.ports.contained(error, "the log's frame protocol");
  }

  /** The client's pings wait behind a large request, so an unsolicited pong shows it that the request is arriving. */
  progress(): void {
    const now = this.ports.clock.monotonic();
    this.partAt ??= now;
    if (now - this.partAt < progressInterval || this.group === undefined || this.unsent.length > 0) return;
    this.partAt = now;
    this.answer({ type: "pong", requestId: 0 });
  }

  frame(frame: Uint8Array): void {
    this.partAt = undefined;
    if (this.closing) return;
    contain(
      this,
      () => this.receive(frame),
      () => this.end(),
    );
  }

  private receive(frame: Uint8Array): void {
    let request: ClientRequest;
    try {
      request = decodeRequest(frame);
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      this.answer(faultOf(0, error));
      return this.end();
    }
    if (request.type === "client-hello") return this.onHello(request);
    if (this.group === undefined) {
      this.answer(
        faultOf(request.requestId, new LogError("malformed-frame", "a client must start with a hello")),
      );
      return this.end();
    }
    if (request.type === "cancel-query") return this.waitingQueries.get(request.requestId)?.();
    const { cluster } = this.group;
    if (isOtherCluster(this.cluster, cluster)) {
      // The node had no cluster at the handshake, and has since joined a different one.
      this.answer(faultOf(request.requestId, wrongCluster(this.cluster, cluster)));
      return this.end();
    }
    if (this.outstanding >= this.config.limits.connectionRequestsMax) {
      const error = new LogError(
        "pending-full",
        `${this.outstanding} requests are already in flight on this connection`,
      );
      return this.answer(faultOf(request.requestId, error));
    }
    this.outstanding += 1;
    if (this.peakRequests.rises(this.outstanding))
      this.traceBacklog("connection-requests", this.outstanding, 1);
    this.serve(this.group, request);
  }

  private onHello(hello: ClientHello): void {
    this.helloTimer.cancel();
    const group = this.groups.get(hello.group);
    if (group === undefined || this.group !== undefined) {
      const error =
        group === undefined
          ? new LogError("unknown-group", `node ${this.config.self} has no group ${hello.group}`)
          : new LogError("malformed-frame", "a client must send only one hello");
      this.answer(faultOf(hello.requestId, error));
      return this.end();
    }
    const { cluster, directoryId } = group;
    const { entryBodyBytesMax, appendEntriesMax, appendBytesMax, inFlightMax } = group.commitLogLimits;
    const answer = respondToHello(hello, {
      node: this.config.self,
      group: group.group,
      cluster,
      directoryId,
      ...this.leaderHint(group),
      limits: { entryBodyBytesMax, appendEntriesMax, appendBytesMax, inFlightMax },
      nodes: group.nodes,
    });
    this.answer(answer);
    if (answer.type === "fault") return this.end();
    this.name = hello.name;
    this.cluster = hello.cluster;
    this.group = group;
    this.hello = answer;
  }

  /** Repeats the hello if the members have changed, so that the client can outlive all that it knew. */
  announceNodes(): void {
    const { group, hello } = this;
    if (group === undefined || hello === undefined) return;
    const { nodes } = group;
    if (JSON.stringify(nodes) === JSON.stringify(hello.nodes)) return;
    this.repeatHello(group, hello);
  }

  /** A client that connected before the bootstrap must learn whose positions it gets, or it would take them to another log. */
  private announceCluster(): void {
    const { group, hello } = this;
    if (group === undefined || hello?.cluster !== "" || group.cluster === "") return;
    this.repeatHello(group, hello);
  }

  private repeatHello(group: Group, hello: ServerHello): void {
    const { cluster, nodes } = group;
    this.hello = { ...hello, ...this.leaderHint(group), cluster, nodes, requestId: 0 };
    this.answer(this.hello);
  }

  private leaderHint(group: Group): { leader: Group["leader"]; leaderAddress: string } {
    const { leader } = group;
    return leader === "" ? noLeader : { leader, leaderAddress: group.addressOf(leader) };
  }

  /** Responds exactly once, even if the request's handler throws, now or in a later turn. */
  private serve(group: Group, request: Call): void {
    const { requestId } = request;
    let hasResponded = false;
    const finish = (response: ClientResponse): void => {
      if (hasResponded) return;
      this.answer(response);
      hasResponded = true;
      this.outstanding -= 1;
    };
    const failed = (): void => finish(faultOf(requestId, internalError()));
    const reply: Reply = (make) => (error, value) =>
      contain(
        this,
        () => finish(error === undefined ? make(value) : this.fault(group, requestId, error)),
        failed,
      );
    const why = writes.has(request.type) ? group.groupConfig.whyClientsCannotWrite : undefined;
    if (why !== undefined && !this.isForwarded(group, request))
      return finish(this.fault(group, requestId, new LogError("malformed-frame", why)));
    contain(this, () => this.dispatch(group, request, reply), failed);
  }

  private isForwarded(group: Group, request: ClientRequest): boolean {
    const { isForwardedEntry, observers = [] } = group.groupConfig;
    if (isForwardedEntry === undefined || request.type === "trim") return false;
    if (request.type === "append" && !request.bodies.every(isForwardedEntry)) return false;
    // A follower may not know a new member yet. It accepts no writes, and redirects the client to the leader.
    if (group.leader !== this.config.self) return true;
    return [...group.nodes, ...observers].some(({ node }) => node === this.name);
  }

  private dispatch(group: Group, request: Call, reply: Reply): void {
    const { requestId } = request;
    switch (request.type) {
      case "append":
        return this.append(group, request, reply);
      case "open-session":
        return group.openSession(reply((session) => ({ type: "session-opened", requestId, session })));
      case "get": {
        const done = reply<ReadEntry>((entry) => ({ type: "entry", requestId, entry }));
        return group.get(
          request.index,
          request.linearizable,
          request.outcomes ? group.withRefusals(done) : done,
          this.throttle,
        );
      }
      case "tail": {
        const done = reply<TailResponse>((answer) => ({ type: "entries", requestId, ...answer }));
        return group.tail(
          boundedTail(request, group.commitLogLimits),
          request.outcomes ? group.withRefusals(done) : done,
          this.throttle,
        );
      }
      case "query":
        return void group.query(
          request,
          0,
          reply(({ answer }) => ({ type: "query-answered", requestId, answer })),
          this.throttle,
        );
      case "waiting-query":
        return this.waitingQuery(group, request, reply);
      case "read-index":
        return group.readIndex(reply((index) => ({ type: "read-index-confirmed", requestId, index })));
      case "status":
        return reply(statusResponse(requestId))(undefined, group.status());
      case "transfer":
        return group.transfer(
          request.to,
          reply(() => ({ type: "transferred", requestId })),
        );
      case "trim":
        return group.trim(request.before, reply(trimmedResponse(requestId)));
      case "accept-loss":
        return group.acceptLoss(request, reply(trimmedResponse(requestId)));
      case "members":
        return group.members(undefined, reply(membersResponse(requestId)));
      case "change-members":
        return group.members(request.change, reply(membersResponse(requestId)));
      case "set-read-only":
        return group.setReadOnly(
          request.readOnly,
          reply(() => ({ type: "read-only-set", requestId })),
        );
      case "ping":
        return reply(() => ({ type: "pong", requestId }))(undefined, undefined);
      default:
        return unreachable(request);
    }
  }

  private waitingQuery(group: Group, request: WaitingQuery, reply: Reply): void {
    const { requestId } = request;
    const respond = reply<QueryResult>(({ answer, isExpired }) => ({
      type: isExpired ? "query-expired" : "query-answered",
      requestId,
      answer,
    }));
    let isAnswered = false;
    const done: Done<QueryResult> = (error, result) => {
      isAnswered = true;
      this.waitingQueries.delete(requestId);
      respond(error, result);
    };
    const cancel = group.query(request, request.waitMicros, done, this.throttle);
    if (!isAnswered) this.waitingQueries.set(requestId, cancel);
  }

  private append(group: Group, request: Extract<ClientRequest, { type: "append" }>, reply: Reply): void {
    const { requestId } = request;
    const respond = reply<ClientResponse>((response) => response);
    const onAppended = (appended: Appended): void => {
      // The log's start may move while slices are read.
      const runs = runsOf(appended.indexes, (index) => group.termAt(index));
      const type = "appended";
      group.withSlices(appended, this.throttle, (outcomes) => {
        if (outcomes !== appended.outcomes) this.readBudget.spend(bytesOf(outcomes));
        respond(
          undefined,
          outcomes === undefined ? { type, requestId, runs } : { type, requestId, runs, outcomes },
        );
      });
    };
    const origin: AppendOrigin = {
      // A member's forwarded entries must stay in order with those that it has appended directly, as the leader.
      source: group.groupConfig.isForwardedEntry === undefined ? this : this.name,
      // The response to an earlier append restarts the client's timeout. Without a session, later appends would overtake
      // a refused one.
      timeout: this.appends === 0 && request.session !== 0 ? clientSilenceMax : Number.POSITIVE_INFINITY,
      isGone: this.isGone,
    };
    const done: Done<Appended> = (error, appended) => {
      this.appends -= 1;
      if (error !== undefined) return respond(error, undefined as never);
      contain(
        this,
        () => onAppended(appended),
        () => respond(undefined, faultOf(requestId, internalError())),
      );
    };
    this.appends += 1;
    group.append(request, done, origin);
  }

  private fault(group: Group, requestId: number, error: Error): ClientResponse {
    const fault =
      error instanceof LogError ? error : new LogError("disk-error", error.message, { cause: error });
    const { code } = fault;
    if (!routineFaults.has(code))
      this.ports.trace.emit({ kind: "refuse", node: this.config.self, group: group.group, code, peer: "" });
    return faultOf(requestId, fault, this.leaderHint(group));
  }

  private answer(response: ClientResponse): void {
    this.announceCluster();
    if (!this.open) return;
    // Discards what a contained exception may have left.
    if (this.writer.position > 0) this.writer.finish();
    encodeResponse(this.writer, response);
    const frame = this.writer.finish();
    if (response.type === "entry" || response.type === "entries") this.readBudget.spend(frame.length);
    if (response.type === "query-answered" || response.type === "query-expired")
      this.readBudget.spend(queryCost(response.answer));
    if (this.unsent.length === 0 && this.connection.send(frame)) return;
    this.unsent.push(frame);
    this.unsentBytes += this.countedBytes(frame);
    if (this.unsentBytes > this.config.limits.connectionAnswerBytesMax) this.disconnectSlowReader();
    else if (this.peakResponseBytes.rises(this.unsentBytes))
      this.traceBacklog("connection-answer-bytes", this.unsentBytes, frame.length);
  }

  /** One entry may exceed a low limit on unread responses, and a client must still be able to read it. */
  private countedBytes(frame: Uint8Array): number {
    return Math.min(frame.length, Math.floor(this.config.limits.connectionAnswerBytesMax / 2));
  }

  /**
   * A client that never reads must not exhaust this node's memory. Reads of entries are throttled; this limit
   * covers the rest.
   */
  private disconnectSlowReader(): void {
    const { group, name } = this;
    const reason = `${this.unsentBytes} bytes of answers that it does not read`;
    if (group !== undefined)
      this.ports.trace.emit({
        kind: "client",
        node: this.config.self,
        group: group.group,
        name,
        change: "unread",
        reason,
      });
    this.abort();
  }

  private traceBacklog(what: Backlog, size: number, last: number): void {
    const { trace } = this.ports;
    if (!trace.detailed || this.group === undefined) return;
    trace.emit({ kind: "backlog", node: this.config.self, group: this.group.group, what, size, last });
  }

  drained(): void {
    let sent = 0;
    for (const frame of this.unsent) {
      if (!this.connection.send(frame)) break;
      this.unsentBytes -= this.countedBytes(frame);
      sent += 1;
    }
    this.unsent.splice(0, sent);
    if (this.unsent.length > 0) return;
    if (this.closing) this.end();
    else this.throttle.pump();
  }
}

function bytesOf(outcomes: Appended["outcomes"] = []): number {
  return outcomes.reduce((bytes, outcome) => bytes + (outcome?.length ?? 0), 0);
}

function trimmedResponse(requestId: number): (first: number) => ClientResponse {
  return (first) => ({ type: "trimmed", requestId, first });
}

function membersResponse(requestId: number): (members: readonly MemberStatus[]) => ClientResponse {
  return (members) => ({ type: "members-report", requestId, members });
}

function statusResponse(requestId: number): (status: NodeStatus) => ClientResponse {
  return (status) => ({ type: "status-report", requestId, status });
}

function boundedTail(request: Tail, limits: CommitLogLimits): TailRequest {
  const { from, entriesMax, bytesMax, waitMicros, linearizable } = request;
  return {
    from,
    entriesMax: Math.min(Math.max(entriesMax, 1), limits.tailEntriesMax),
    bytesMax: Math.min(bytesMax, limits.tailBytesMax),
    wait: waitMicros,
    linearizable,
  };
}
