import type { Micros } from "../../../core/base/units.ts";
import type { HttpExchange, RunOutcome, Statement, TimelineEvent } from "../protocol.ts";
import { Activity } from "./activity.ts";
import { UntruncatedValues, type Value } from "./untruncated-values.ts";

type Note = Extract<TimelineEvent, { kind: "note" }>;

/** Older logs and requests are dropped when there are twice this many events. */
const eventsKept = 10_000;
const lineCharsMax = 2_000;
const missingPathsMax = 20;
const unknownNamesMax = 20;

/** The client's host name. */
export const clientName = "client";

/** What the processes of one run did, for its report. It has no effect on the run. */
export class Timeline {
  dropped = 0;
  readonly missingPaths: Set<string> = new Set();
  readonly missingInCwd: RunOutcome["missingInCwd"][number][] = [];
  readonly unknownNames: Set<string> = new Set();
  /** By name. There is at most one for each routine and each host. */
  readonly gaps: Map<string, string> = new Map();
  /** Whether a host has been presented with a real TLS certificate. */
  hasCertificates = false;
  /** The TCP ports on which each host has ever listened. */
  readonly ports: Map<string, Set<number>> = new Map();
  readonly fixedPorts: Map<string, readonly number[]> = new Map();
  /** HTTP/1 requests that received a response. */
  requests = 0;
  /** What the client attempted and achieved. */
  readonly client: { connections: number; answers: number; successes: number } = {
    connections: 0,
    answers: 0,
    successes: 0,
  };
  activity: Activity = new Activity();
  /** The hosts whose traffic is recorded as statements. */
  readonly databases: Set<string> = new Set();
  /** The hosts that have changed a file or a directory. */
  readonly diskWriters: Set<string> = new Set();
  readonly now: () => Micros;
  /** Sees each statement and HTTP request when it begins, with its whole text and values. */
  onCall: ((event: Statement | HttpExchange, text: string, values: readonly unknown[]) => void) | undefined;
  private events: TimelineEvent[] = [];
  /** Kept apart, so that they do not displace the other events. */
  private readonly writes: TimelineEvent[] = [];
  private readonly statements: TimelineEvent[] = [];
  /** How many connections to databases each host has opened. */
  private readonly connections = new Map<string, number>();
  /** The name of the latest connection from a host's port to a database host. */
  private readonly connectionNames = new Map<string, string>();
  private readonly untruncated = new UntruncatedValues();

  constructor(now: () => Micros) {
    this.now = now;
  }

  /** In the order of time. @param keys those of the failure. */
  all(keys: readonly string[] = []): TimelineEvent[] {
    this.untruncated.mark(keys);
    return [...this.events, ...this.writes, ...this.statements].sort((a, b) => a.at - b.at);
  }

  /** What the setup has achieved does not count for the client. */
  endSetup(): void {
    Object.assign(this.client, { connections: 0, answers: 0, successes: 0 });
    this.activity = new Activity();
    this.note(clientName, "completes the setup");
  }

  log(host: string, stream: "stdout" | "stderr", line: string): void {
    const text = line.length > lineCharsMax ? `${line.slice(0, lineCharsMax)}…` : line;
    this.add({ kind: "log", at: this.now(), host, stream, text });
  }

  /** @param text a predicate whose subject is the host. */
  note(host: string, text: string, facts?: Omit<Note, "kind" | "at" | "host" | "text">): void {
    this.add({ kind: "note", at: this.now(), host, text, ...facts });
  }

  /** Records what the run cannot test. Only the first text of a name is kept. */
  gap(name: string, text: string): void {
    if (!this.gaps.has(name)) this.gaps.set(name, text);
  }

  fault(host: string, fault: string, detail: string): void {
    // A database server keeps no data on the simulated disk.
    if (fault === "unsynced-survives" && this.databases.has(host)) return;
    this.add({ kind: "fault", at: this.now(), host, fault, detail });
  }

  /** The caller completes the exchange in place. */
  request(exchange: HttpExchange): void {
    this.add(exchange);
    this.onCall?.(exchange, `${exchange.method} ${exchange.path}`, []);
  }

  wrote(host: string, to: string, text: string): void {
    if (this.databases.has(host) || this.databases.has(to)) return;
    this.addApart(this.writes, { kind: "tcp", at: this.now(), host, to, text });
  }

  /** The caller completes the statement in place. @param values those that it may not show in full. */
  statement(statement: Statement, values: readonly Value[]): void {
    if (statement.host !== clientName) this.activity.ofHosts.add(this.now());
    this.untruncated.add(statement, values);
    this.addApart(this.statements, statement);
  }

  nameConnection(host: string, link?: { readonly port: number; readonly to: string }): string {
    const number = (this.connections.get(host) ?? 0) + 1;
    this.connections.set(host, number);
    const name = `${host}#${number}`;
    if (link !== undefined) this.connectionNames.set(`${host} ${link.port} ${link.to}`, name);
    return name;
  }

  connectionAt(host: string, port: number, to: string): string | undefined {
    return this.connectionNames.get(`${host} ${port} ${to}`);
  }

  listened(host: string, port: number): void {
    this.ports.set(host, (this.ports.get(host) ?? new Set<number>()).add(port));
  }

  listenedOnFixedPort(host: string, port: number): void {
    this.fixedPorts.set(host, [...new Set(this.fixedPorts.get(host)).add(port)]);
  }

  dialled(host: string): void {
    if (host !== clientName) return;
    this.client.connections += 1;
    this.activity.attempts += 1;
  }

  unresolved(host: string, name: string): void {
    if (this.unknownNames.size < unknownNamesMax)
      this.unknownNames.add(name.toLowerCase().replace(/\.$/, ""));
    this.dialled(host);
    this.notConnected(host, `cannot resolve ${name}, which is not one of the hosts`);
  }

  notConnected(host: string, text: string): void {
    this.note(host, text, { isRoutine: true });
  }

  /** A host received an answer on a connection that it opened. @param status undefined unless it is HTTP/1. */
  answered(host: string, status: number | undefined): void {
    if (status !== undefined) this.requests += 1;
    if (host !== clientName) {
      if (status === undefined || status < 400) this.activity.ofHosts.add(this.now());
      return;
    }
    this.client.answers += 1;
    this.activity.attempts += 1;
    if (status !== undefined && status >= 400) return;
    this.client.successes += 1;
    this.activity.answers.add(this.now());
  }

  missing(host: string, path: string): void {
    if (this.missingPaths.size < missingPathsMax) this.missingPaths.add(`${host}: ${path}`);
  }

  missingRelative(host: string, file: string): void {
    const { missingInCwd: known } = this;
    if (known.length < missingPathsMax && !known.some((one) => one.host === host && one.file === file))
      known.push({ host, file });
  }

  /** A process has created this directory, so it does not rely on the machine for anything in it. */
  created(host: string, directory: string): void {
    for (const entry of this.missingPaths)
      if (`${entry}/`.startsWith(`${host}: ${directory}/`)) this.missingPaths.delete(entry);
  }

  private addApart(events: TimelineEvent[], event: TimelineEvent): void {
    if (events.push(event) >= 2 * eventsKept) this.dropped += events.splice(0, eventsKept).length;
  }

  private add(event: TimelineEvent): void {
    if (this.events.push(event) < 2 * eventsKept) return;
    const older = this.events.slice(0, -eventsKept);
    // A flood of logs must not displace these.
    const faults = older.filter(isSignificant).slice(-eventsKept / 4);
    const requests = older.filter(({ kind }) => kind === "http").slice(-eventsKept / 4);
    const kept = new Set([...faults, ...requests]);
    this.dropped += older.length - kept.size;
    this.events = [...older.filter((event) => kept.has(event)), ...this.events.slice(-eventsKept)];
  }
}

function isSignificant(event: TimelineEvent): boolean {
  if (event.kind === "fault") return event.fault !== "split-segment";
  return event.kind === "note" && event.isRoutine !== true;
}
