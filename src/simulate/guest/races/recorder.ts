/** Runs the user's script, and records each request on the wire, with the state before it and its steps. */
import { type Micros, second } from "../../../core/base/units.ts";
import { requestLine } from "../net/http-log.ts";
import type { StreamEnd } from "../net/interceptor.ts";
import { clientName } from "../run/timeline.ts";
import { decodeRecord } from "../tls/handshake.ts";
import type { Context } from "./context.ts";
import { changedRows, type State, tablesOf } from "./data.ts";
import { tablesWithNewTimesOnly } from "./effects.ts";
import { type HttpRequest, MessageReader } from "./http-message.ts";
import { GeneratedIds, routeOf } from "./names.ts";
import { responseWithin } from "./service.ts";
import { isExtension, quietMin, type Step } from "./steps.ts";
import { type Changes, type Row, StoreError } from "./stores/store.ts";
import { type Task, until } from "./task.ts";

export interface Recorded {
  /** Its position in the script, from 0. */
  readonly index: number;
  readonly request: HttpRequest;
  readonly route: string;
  /** 0 if it got no response, or one that never ends. Such a request is not replayed. */
  readonly status: number;
  /** The data before it. */
  readonly base: State;
  /** Those before its response. */
  readonly steps: readonly Step[];
  /** The tables that changed, including by work after its response. */
  readonly changed: ReadonlySet<string>;
  /** The tables in which it changed only times, or the lifetime of keys. */
  readonly renewed: ReadonlySet<string>;
  readonly changes: Changes<Row>;
  /** Whether it may have written to tables before they were watched. */
  readonly isUnobserved: boolean;
  /** After this long without a step, that work is over. */
  readonly quiet: Micros;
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

/** Work that follows a response is noticed if it pauses for less than this. */
const recordingQuiet: Micros = second;
const headBytesMax = 16_384;

export class Recorder {
  private readonly context: Context;
  /** The connections whose next request is held until the one before it has settled. */
  private readonly waiting: { readonly end: StreamEnd; readonly release: () => void }[] = [];
  /** The latest request that was let through on each connection. */
  private readonly exchanges = new Map<StreamEnd, Exchange>();
  private readonly secure = new Set<StreamEnd>();
  private readonly generatedIds = new GeneratedIds();

  constructor(context: Context) {
    this.context = context;
  }

  /** @param count stops the script after so many requests. */
  *record(count: number = Number.POSITIVE_INFINITY): Task<Recorded[] | ScriptFailure> {
    const { run, gate, machine } = this.context;
    const recorded: Recorded[] = [];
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
      if (!(yield* until(run, clientWithin, () => end !== undefined || this.waiting.length > 0))) {
        const message = `The script has neither returned nor sent a request for ${clientWithin / second} s`;
        end = { kind: "timeout", message, detail: "Give each wait a timeout, or raise `timeoutSeconds`." };
      }
      const next =
        end === undefined ? yield* this.recordNext(recorded, () => typeof end === "object") : undefined;
      if (next !== undefined) recorded.push(next);
    }
    stop();
    gate.rules = {};
    return typeof end === "object" ? end : recorded;
  }

  private *recordNext(earlier: readonly Recorded[], hasFailed: () => boolean): Task<Recorded | undefined> {
    const index = earlier.length;
    const { run, data, log, secrets } = this.context;
    const { end, release } = this.waiting.shift() as Recorder["waiting"][number];
    const base = yield* data.capture();
    const exchange: Exchange = { request: new MessageReader() };
    this.exchanges.set(end, exchange);
    log.clear();
    log.attribute = () => "A";
    release();
    // The script has already given up on it.
    if (exchange.response === undefined) return undefined;
    const { request: sent, response } = exchange;
    yield* until(run, responseWithin, () => response.status !== undefined || hasFailed());
    const [respondedAt, steps] = [run.now, log.steps.filter(({ by }) => by !== undefined)];
    const [method = "", path = ""] = sent.startLine.split(" ");
    const target = { host: end.peer, port: end.dialledPort ?? 0, isTls: this.secure.has(end) };
    const request = { ...target, method, path, headers: sent.headers, body: sent.body };
    if (!sent.isComplete) secrets.learn(request);
    yield* log.settle(recordingQuiet);
    secrets.learn(response);
    const route = routeOf(request, this.generatedIds);
    this.generatedIds.learn(`${path} ${request.body.toString()}`, response.body.toString());
    const newTables = yield* this.watchNewTables(route, earlier);
    const changes = changedRows(base, yield* data.capture());
    const [changed, renewed] = [tablesOf(changes), tablesWithNewTimesOnly(changes)];
    for (const table of steps.filter(isExtension).flatMap(({ writes }) => writes))
      if (steps.every((step) => isExtension(step) || !step.writes.includes(table))) renewed.add(table);
    const later = log.steps.filter(({ by, event }) => by !== undefined && event.at >= respondedAt);
    const pauses = later.map(({ event }, i) => event.at - (later[i - 1]?.event.at ?? respondedAt));
    const quiet = quietMin + 1.5 * pauses.reduce((a, b) => Math.max(a, b), 0);
    const status = response.isEndless || !sent.isComplete ? 0 : (response.status ?? 0);
    const isUnobserved =
      method !== "GET" && newTables.length > 0 && !newTables.some((table) => changed.has(table));
    return { index, request, route, isUnobserved, status, base, steps, changed, renewed, changes, quiet };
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
    if (end.peer === clientName) refuseKeepAlive(bytes);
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
    return method !== undefined && this.waiting.push({ end, release }) > 0;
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
