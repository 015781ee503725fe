import { requestLine } from "../net/http-log.ts";
import type { Interceptor, StreamEnd } from "../net/interceptor.ts";
import { clientName } from "../run/timeline.ts";
import { decodeRecord } from "../tls/handshake.ts";
import type { Background } from "./background.ts";
import type { StepLog } from "./step-log.ts";
import type { Call } from "./steps.ts";
import type { Unrestored } from "./unrestored.ts";

export interface Rules
  extends Partial<Omit<Interceptor, "holdsStatement" | "waitsBehindHeld" | "timerStarted" | "fileUsed">> {
  /** The service is about to execute a statement, or to send an HTTP request. */
  holdsCall?(call: Call, release: () => void): boolean;
}

const requestLineBytesMax = 8_192;

/** The interceptor of a search. Each run gives it the rules that it needs. They apply to what `Background` lets pass. */
export class Gate implements Interceptor {
  rules: Rules = {};
  /** Set once the search has begun. */
  search: { readonly log: StepLog; readonly background: Background } | undefined;
  /** The ends whose request has been released, and is about to be offered again. */
  private readonly released = new Set<StreamEnd>();
  readonly timerStarted: Interceptor["timerStarted"];
  private readonly unrestored: Unrestored;

  constructor(timerStarted: Interceptor["timerStarted"], unrestored: Unrestored) {
    this.timerStarted = timerStarted;
    this.unrestored = unrestored;
  }

  readonly fileUsed: Interceptor["fileUsed"] = (...use) => this.unrestored.noteFile(...use);

  readonly holdsRead: Interceptor["holdsRead"] = (end, bytes, release) => {
    if (end.peer === clientName && requestOf(bytes) !== undefined) this.search?.log.workers.requests.add(end);
    return this.rules.holdsRead?.(end, bytes, release) ?? false;
  };
  readonly holdsCommit: Interceptor["holdsCommit"] = (...call) => this.rules.holdsCommit?.(...call) ?? false;

  readonly holdsStatement: Interceptor["holdsStatement"] = (statement, release) =>
    statement.host !== clientName && this.holdsCall(statement, release);

  readonly waitsBehindHeld: Interceptor["waitsBehindHeld"] = (statement) =>
    this.search?.background.makeWayFor(this.search.log.describe(statement));

  readonly holdsWrite: Interceptor["holdsWrite"] = (end, bytes, release) => {
    if (end.peer === clientName) this.search?.log.workers.requests.delete(end);
    if (this.rules.holdsWrite?.(end, bytes, release)) return true;
    if (end.host === clientName || end.dialledPort === undefined || this.released.delete(end)) return false;
    const text = requestOf(bytes);
    if (text === undefined) this.unrestored.noteTraffic(end);
    const call = { host: end.host, to: end.peer, connection: undefined, text: text ?? "", values: [] };
    return (
      text !== undefined &&
      this.holdsCall(call, () => {
        this.released.add(end);
        release();
        this.released.delete(end);
      })
    );
  };

  private holdsCall(given: Parameters<StepLog["describe"]>[0], release: () => void): boolean {
    if (this.search === undefined) return false;
    const call = this.search.log.describe(given);
    this.search.log.noteArrival(call);
    const isHeldByRule = (): boolean => this.rules.holdsCall?.(call, release) ?? false;
    return this.search.background.holds(call, () => isHeldByRule() || release()) || isHeldByRule();
  }
}

/** The method and the path, if these bytes begin an HTTP request. */
function requestOf(bytes: Uint8Array): string | undefined {
  const record = decodeRecord(bytes);
  const plain = (typeof record === "object" ? record.rest : bytes).subarray(0, requestLineBytesMax);
  return requestLine.exec(Buffer.from(plain).toString("latin1"))?.slice(1).join(" ");
}
