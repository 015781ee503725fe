/** The hosts that run the user's programs, and requests to them. */
import type { Socket } from "node:net";
import type { NodeId } from "../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { Guest } from "../guest.ts";
import type { HostPlan } from "../protocol.ts";
import { startWithin } from "../run/preparation.ts";
import type { RunState } from "../run/run-state.ts";
import type { Supervisor } from "../run/supervisor.ts";
import { encodeRequest, type HttpRequest, header, MessageReader } from "./http-message.ts";
import { sleep, type Task, until } from "./task.ts";

/** It is completed in place. */
export interface Answer {
  readonly sentAt: Micros;
  /** Undefined while the request is in flight. */
  endedAt: Micros | undefined;
  /** 0 if there was no response. */
  status: number;
  body: string;
  abandon(): void;
}

/** A service may listen before it has connected to its databases. */
const warmUp: Micros = 500 * millisecond;
const electionWithin: Micros = 10 * second;
export const responseWithin: Micros = 60 * second;

export class Service {
  readonly hosts: readonly HostPlan[];
  isStarting = false;
  private readonly run: RunState;
  private readonly supervisors: ReadonlyMap<string, Supervisor>;
  private readonly sender: Guest;
  /** Those that were killed or have exited, and that `start` has not started since. */
  private readonly down = new Set<string>();

  /** @param sender a process on the client's machine. */
  constructor(run: RunState, supervisors: ReadonlyMap<string, Supervisor>, sender: Guest) {
    this.run = run;
    this.supervisors = supervisors;
    this.sender = sender;
    this.hosts = serviceHostsOf(run);
  }

  includes(host: string): boolean {
    return this.hosts.some(({ name }) => name === host);
  }

  /** Another host that runs the same program, or the host itself. */
  otherInstanceOf(host: string): string {
    const program = (name: string): string => {
      const plan = this.hosts.find((one) => one.name === name);
      return JSON.stringify([plan?.entry, plan?.args, this.run.timeline.fixedPorts.get(name)]);
    };
    return this.hosts.find(({ name }) => name !== host && program(name) === program(host))?.name ?? host;
  }

  get isDown(): boolean {
    return this.down.size > 0;
  }

  exited(host: string): void {
    this.down.add(host);
  }

  /** @param hosts by default, all. */
  kill(hosts: readonly string[] = this.hosts.map(({ name }) => name)): void {
    for (const host of hosts) {
      this.run.cluster.crash(host as NodeId, "kill");
      this.down.add(host);
    }
  }

  /** Starts the hosts that are down. @returns whether there were any. */
  *start(): Task<boolean> {
    const { run, down } = this;
    const hosts = [...down];
    down.clear();
    this.isStarting = true;
    for (const host of hosts) {
      run.cluster.start(host as NodeId);
      const isReady = (): boolean => this.supervisors.get(host)?.isListening === true || down.has(host);
      if (run.listenedAt.has(host)) yield* until(run, startWithin, isReady);
    }
    if (hosts.length > 0) yield* sleep(run, warmUp);
    this.isStarting = false;
    return hosts.length > 0;
  }

  /** Stops the nodes of quorumlog during a long wait, in which their heartbeats would take minutes to simulate. */
  *withoutNodes(wait: Task): Task {
    const { run } = this;
    const nodes = run.plan.hosts.filter(isNode).map(({ name }) => name as NodeId);
    for (const node of nodes) run.cluster.crash(node, "kill");
    yield* wait;
    for (const node of nodes) run.cluster.start(node);
    if (nodes.length > 0) yield* sleep(run, electionWithin);
  }

  /** Each request has a connection of its own. */
  send(request: HttpRequest): Answer {
    const { sender, run } = this;
    const { host, port } = request;
    const reader = new MessageReader(request.method);
    let socket: Socket | undefined;
    const end = (): void => {
      if (answer.endedAt !== undefined) return;
      Object.assign(answer, { endedAt: run.now, status: reader.status ?? 0, body: reader.body.toString() });
      socket?.destroy();
    };
    const answer: Answer = {
      sentAt: run.now,
      endedAt: undefined,
      status: 0,
      body: "",
      abandon: () => sender.turn(end),
    };
    sender.turn(() => {
      const servername = header(request.headers, "host")?.replace(/:\d+$/, "") ?? host;
      socket = request.isTls
        ? sender
            .builtin<typeof import("node:tls")>("tls")
            .connect({ host, port, servername, rejectUnauthorized: false })
        : sender.builtin<typeof import("node:net")>("net").connect({ host, port });
      socket.on("error", end).on("close", end);
      socket.on("data", (bytes: Buffer) => {
        reader.push(bytes);
        if (reader.isComplete) end();
      });
      socket.write(encodeRequest(request));
    });
    return answer;
  }
}

export function serviceHostsOf({ plan }: RunState): HostPlan[] {
  return plan.hosts.filter(
    (host) => host.database === undefined && host.standIn === undefined && !isNode(host),
  );
}

/** Whether it runs a server of quorumlog's command. Like a database, it is no target of a crash. */
export function isNode({ entry }: HostPlan): boolean {
  return /[\\/]dist[\\/]cli[\\/]quorumlog\.js$/.test(entry);
}

export function isSuccess(status: number): boolean {
  return status > 0 && status < 400;
}
