import * as net from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { eventsProgram } from "../../../core/events/format.ts";
import { SystemClock } from "../../platform/ports/clock.ts";
import { defaultPeers } from "../../platform/process/defaults.ts";
import { portOf, thisMachineOnly } from "../../platform/process/hosts.ts";
import { Turns } from "../../platform/process/turn.ts";
import { type CallLimits, Calls } from "../common/calls.ts";
import { LogClient } from "../log/log-client.ts";
import type { EventClientOptions } from "./event-options.ts";

/** `quorumlog dev` has three nodes for each log, and `serve all` the first of them. */
const nodes = [0, 1, 2];
export const localServicePeers: string = nodes
  .map((n) => `n${n}-${thisMachineOnly.name}:${portOf(thisMachineOnly, "events", n)}`)
  .join(";");

const retryMs = 100;
const answerMsMax = 2_000;

/**
 * Finds the event store of this machine for a client without an address: the service `events` if it runs, and
 * otherwise the log, once that has shown that it runs the program `events`.
 */
export class LocalStore {
  private readonly service: LogClient;
  private readonly log: LogClient;
  private readonly calls: Calls;
  /** It never changes, so an outage cannot move a client to another store. */
  found: LogClient | undefined;
  /** The attempt that all waiting calls share. */
  private attempt: Promise<void> | undefined;
  /** Why the log was not chosen in the last attempt, if it is running. */
  private refusal: LogError | undefined;
  private isClosed = false;

  /** @param service the client of the service `events`, which its owner closes. */
  constructor(service: LogClient, options: EventClientOptions) {
    const turns = new Turns();
    this.service = service;
    this.log = new LogClient({ ...options, peers: defaultPeers });
    this.calls = new Calls(new SystemClock(turns), turns, ({ code, message, cause }) =>
      code === "timeout"
        ? new LogError(code, message, { cause: new LogError("unavailable", "no event store is running") })
        : new LogError(code, message, { cause }),
    );
  }

  /** @throws LogError timeout, cancelled. */
  find(limits: CallLimits): Promise<LogClient> {
    return this.calls.run<LogClient>({ ...limits, waitingFor: () => this.awaited() }, (done, call) => {
      const search = async (): Promise<void> => {
        while (this.found === undefined && !this.isClosed && !call.isOver) {
          this.attempt ??= this.look().finally(() => (this.attempt = undefined));
          await this.attempt;
        }
      };
      // After `close`, the service's client reports that it is closed.
      search().then(
        () => done(undefined, this.found ?? this.service),
        (error: Error) => done(error, this.service),
      );
    });
  }

  private awaited(): string {
    const [events, log] = [portOf(thisMachineOnly, "events"), portOf(thisMachineOnly, "log")];
    const why = this.refusal === undefined ? "" : ` (port ${log}: ${this.refusal.message})`;
    return `an event store at ${thisMachineOnly.name}:${events} or ${log}${why}. Start \`quorumlog dev events\` or \`quorumlog serve all\`, or pass hosts or peers`;
  }

  private async look(): Promise<void> {
    const isInLog = !(await isListening("events")) && (await this.logRunsEvents());
    // The service may have started meanwhile.
    if (await isListening("events")) this.found = this.service;
    else if (isInLog) this.found = this.log;
    else await pause(retryMs);
  }

  private async logRunsEvents(): Promise<boolean> {
    if (!(await isListening("log"))) {
      this.refusal = undefined;
      return false;
    }
    try {
      const options = { program: eventsProgram, timeoutMs: answerMsMax };
      await this.log.query({ afterIndex: Number.MAX_SAFE_INTEGER }, options);
      return true;
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      this.refusal = error;
      return false;
    }
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.log.close();
  }
}

/** Whether any of the three local nodes of a service accepts a connection. */
async function isListening(service: "log" | "events"): Promise<boolean> {
  const accepts = (n: number): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = net.connect(portOf(thisMachineOnly, service, n), thisMachineOnly.name, () => {
        socket.destroy();
        resolve(true);
      });
      socket.on("error", () => resolve(false));
    });
  return (await Promise.all(nodes.map(accepts))).includes(true);
}
