/** Runs the user's script, and records each request on the wire, with the state before it and its steps. */
import { type Micros, second } from "../../../core/base/units.ts";
import { requestLine } from "../net/http-log.ts";
import type { StreamEnd } from "../net/interceptor.ts";
import { clientName } from "../run/timeline.ts";
import { decodeRecord } from "../tls/handshake.ts";
import { type Aftermath, allStepsOf, pauseMax, recordAftermath } from "./aftermath.ts";
import type { Context } from "./context.ts";
import { changedRows, type RowChanges, type State, tablesOf } from "./data.ts";
import { tablesWithNewTimesOnly } from "./effects.ts";
import { type HttpRequest, MessageReader } from "./http-message.ts";
import { GeneratedIds, routeOf } from "./names.ts";
import type { Job } from "./queues.ts";
import { isExtension, quietMin } from "./steps.ts";
import { StoreError } from "./stores/store.ts";
import { type Task, until } from "./task.ts";

export interface Recorded extends Aftermath {
  /** Its position in the script, from 0. */
  readonly index: number;
  readonly request: HttpRequest;
  readonly route: string;
  /** 0 if it got no response, or one that never ends. Such a request is not replayed. */
  readonly status: number;
  /** The body of its response. */
  readonly response: string;
  /** How long it took until its response, or 0 if it has waited for a job. */
  readonly ownDuration: Micros;
  /** The data before it, and after its work. */
  readonly base: State;
  readonly settled: State;
  /** The jobs that it has added, and that no worker has taken. */
  readonly waitingJobs: readonly Job[];
  /** The tables that changed, including by work after its response. */
  readonly changed: ReadonlySet<string>;
  /** The tables in which it changed only times, or the lifetime of keys. */
  readonly renewed: ReadonlySet<string>;
  readonly changes: RowChanges;
  /** Whether it may have written to tables before they were watched. */
  readonly isUnobserved: boolean;
}

export interface ScriptFailure {
  readonly kind: "client" | "timeout";
  readonly message: string;
  readonly detail: string;
}

interface Exchange {
  readonly request: MessageReader;
  response?: MessageReader;
}

/** Whatever a response streams after this long counts as work after it. */
const bodyWithin: Micros = 5 * second;
const headBytesMax = 16_384;

export class Recorder {
  private readonly context: Context;
  /** The connections whose next request is held until the one before it has settled. */
  private readonly waiting: {
    readonly end: StreamEnd;
    readonly heldAt: Micros;
    readonly release: () => void;
  }[] = [];
  /** The latest request that was let through on each connection. */
  private readonly exchanges = new Map<StreamEnd, Exchange>();
  private readonly secure = new Set<StreamEnd>();
  private readonly generatedIds = new GeneratedIds();
  /** When the service last wrote to the script. */
  private writtenAt: Micros = 0;
  /** What happened to the first request that never reached the service. */
  private lost: string | undefined;

  constructor(context: Context) {
    this.context = context;
  }

  /** @param count stops the script after so many requests. */
  *record(count: number = Number.POSITIVE_INFINITY): Task<Recorded[] | ScriptFailure> {
    const { run, gate, machine, background } = this.context;
    const recorded: Recorded[] = [];
    this.context.log.workers.isRecording = true;
    let end: "returned" | ScriptFailure | undefined;
    gate.rules = {
      holdsWrite: (...write) => this.holdsWrite(...write),
      holdsRead: (stream, bytes) => {
        this.exchanges.get(stream)?.response?.push(bytes);
        return false;
      },
    };
    const stop = machine.runScript(
      () => {
        end ??= "returned";
      },
      (message, detail) => {
        end ??= { kind: "client", message: message.replace("The client", "The script"), detail };
      },
    );
    while (end === undefined && recorded.length < count) {
      const { clientWithin } = run.plan;
      // The script may wait for a worker. What that worker finds now is not the next request's work.
      yield* background.flush(quietMin);
      if (!(yield* until(run, clientWithin, () => end !== undefined || this.waiting.length > 0))) {
        const message = `The script has neither returned nor sent a request for ${clientWithin / second} s`;
        end = { kind: "timeout", message, detail: "Give each wait a timeout, or raise `timeoutSeconds`." };
      }
      const next =
        end === undefined ? yield* this.recordNext(recorded, () => typeof end === "object") : undefined;
      if (next !== undefined) recorded.push(next);
    }
    stop();
    this.context.log.workers.isRecording = false;
    gate.rules = {};
    background.letRun();
    if (this.lost !== undefined)
      return {
        kind: "client",
        message: `The script's ${this.lost}`,
        detail: "Raise the timeout of the script or of the server, or shorten that work for the test.",
      };
    return typeof end === "object" ? end : recorded;
  }

  private *recordNext(earlier: readonly Recorded[], hasFailed: () => boolean): Task<Recorded | undefined> {
    const index = earlier.length;
    const { run, data, log, secrets, background, timers, unrestored } = this.context;
    const { end, release, heldAt } = this.waiting.shift() as Recorder["waiting"][number];
    background.hold();
    const base = yield* data.capture();
    const exchange: Exchange = { request: new MessageReader() };
    this.exchanges.set(end, exchange);
    log.clear();
    log.attribute("A");
    const sentAt = run.now;
    release();
    // The script or the service has already given up on it.
    if (exchange.response === undefined) {
      const heldSeconds = Math.round((run.now - heldAt) / second);
      if (heldSeconds > 0)
        this.lost ??= `request ${index + 1} was given up while the search waited ${heldSeconds} s for the background work of the one before`;
      return undefined;
    }
    const { request: sent, response } = exchange;
    yield* background.waitFor(() => response.status !== undefined || hasFailed());
    yield* background.waitFor(() => response.isComplete || hasFailed(), bodyWithin);
    const { writtenAt } = this;
    const ownDuration = response.isComplete && !log.work.some(({ isPoll }) => isPoll) ? run.now - sentAt : 0;
    const [method = "", path = ""] = sent.startLine.split(" ");
    const target = { host: end.peer, port: end.dialledPort ?? 0, isTls: this.secure.has(end) };
    const request = { ...target, method, path, headers: sent.headers, body: sent.body };
    if (!sent.isComplete) secrets.learn(request);
    const route = routeOf(request, this.generatedIds);
    // The rows of an altered table must not be captured with its former columns.
    const newTables = yield* this.watchNewTables(route, earlier);
    const aftermath = yield* recordAftermath(this.context, base, writtenAt > sentAt ? writtenAt : run.now);
    const { steps } = aftermath;
    timers.noteRequest(route, sentAt, pauseMax);
    unrestored.review();
    secrets.learn(response);
    const body = response.body.toString();
    this.generatedIds.learn(`${path} ${request.body.toString()}`, body);
    newTables.push(...(yield* this.watchNewTables(route, earlier)));
    const changes = yield* data.changesSince(base, sentAt, log.queues);
    const settled = yield* data.capture();
    const all = changedRows(base, settled);
    const [changed, renewed] = [tablesOf(all), tablesWithNewTimesOnly(changes)];
    for (const table of steps.filter(isExtension).flatMap(({ writes }) => writes))
      if (steps.every((step) => isExtension(step) || !step.writes.includes(table))) renewed.add(table);
    const status = response.isEndless || !sent.isComplete ? 0 : (response.status ?? 0);
    const isUnobserved =
      method !== "GET" && newTables.length > 0 && !newTables.some((table) => changed.has(table));
    const waitingJobs = log.queues
      .jobsIn(all, allStepsOf(aftermath))
      .filter(({ state }) => state === "waiting");
    const effects = { base, settled, changed, renewed, changes, waitingJobs };
    return {
      ...aftermath,
      ...effects,
      index,
      request,
      route,
      ownDuration,
      isUnobserved,
      status,
      response: body,
    };
  }

  /** A service may open its database, or create and alter its tables, when a request needs that. @returns those tables. */
  private *watchNewTables(route: string, earlier: readonly Recorded[]): Task<string[]> {
    const { data, log } = this.context;
    const changesSchema = log.steps.some(({ shape }) => /\b(create (\w+ )?|alter )table\b/i.test(shape));
    if (!data.hasNewFiles && !changesSchema) return [];
    const { added, altered } = yield* data.watch();
    const table = altered.find((name) => earlier.some(({ changed }) => changed.has(name)));
    if (table !== undefined)
      throw new StoreError(
        `${route} (request ${earlier.length + 1}) changes the columns of ${table}, to which an earlier request has written. Make that change in the setup, or before those requests.`,
      );
    return [...added, ...altered];
  }

  private holdsWrite(end: StreamEnd, bytes: Uint8Array, release: () => void): boolean {
    if (end.peer === clientName) {
      refuseKeepAlive(bytes);
      this.writtenAt = this.context.run.now;
    }
    if (end.host !== clientName || !this.context.service.includes(end.peer)) return false;
    const record = decodeRecord(bytes);
    if (typeof record === "object") {
      this.secure.add(end);
      return record.rest.length > 0 && this.holdsWrite(end, record.rest, release);
    }
    const head = Buffer.from(bytes.subarray(0, headBytesMax)).toString("latin1");
    const [, method] = requestLine.exec(head) ?? [];
    const exchange = this.exchanges.get(end);
    if (exchange?.request.isComplete === false) {
      exchange.response ??= new MessageReader(method ?? "");
      exchange.request.push(bytes);
      // The request may end the run, whose report then shows it.
      const { isComplete, startLine, headers } = exchange.request as MessageReader;
      if (isComplete)
        this.context.secrets.learn({
          path: startLine.split(" ")[1] ?? "",
          headers,
          body: exchange.request.body,
        });
      return false;
    }
    return method !== undefined && this.waiting.push({ end, release, heldAt: this.context.run.now }) > 0;
  }
}

/**
 * Makes the script open a connection for each request. The next one is held until the service is idle, and the service
 * would close a connection that it has kept for that long.
 */
function refuseKeepAlive(response: Uint8Array): void {
  const bytes = Buffer.from(response.buffer, response.byteOffset, response.length);
  const [head = ""] = bytes.toString("latin1", 0, headBytesMax).split("\r\n\r\n", 1);
  const at = head.search(/(?<=\r\nconnection: )keep-alive/i);
  if (at >= 0 && head.startsWith("HTTP/1.")) bytes.write("close".padStart("keep-alive".length), at, "latin1");
}
