import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import type { Done } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import { between } from "../../../../core/io/random.ts";
import type { History } from "../../../engine/history.ts";
import type { ClientHost, WorkloadOptions, WorkloadPort, WorkloadWorld } from "../../../engine/scenario.ts";
import type { Burst } from "../../../faults/fault-controls.ts";
import { simulatedLimits } from "../core-node.ts";
import { FinalRead } from "./final-read.ts";
import { LoadClient, type LoadWorld } from "./load-client.ts";
import { Recorder } from "./recorder.ts";
import { SessionStorm } from "./session-storm.ts";
import { Watcher } from "./watcher.ts";

/** The seed scales the scenario's rates by a percentage in this range. */
const ratePercentMin = 50;
const ratePercentMax = 150;
const pollInterval: Micros = 20 * millisecond;
const transferTimeout: Micros = 2 * second;

/** The clients of one group and what they saw. */
interface GroupLoad {
  readonly group: GroupId;
  readonly recorder: Recorder;
  readonly clients: readonly LoadClient[];
  readonly world: LoadWorld;
  readonly sessionStorm: SessionStorm;
  readonly watchers: readonly Watcher[];
}

/** Clients, each on its own host, that append to, read and tail every group of the cluster. */
export class Workload implements WorkloadPort {
  private readonly world: WorkloadWorld;
  private readonly options: WorkloadOptions;
  private readonly loads: readonly GroupLoad[];
  private readonly control: { readonly host: ClientHost; readonly clients: ReadonlyMap<GroupId, Client> };
  private stopped = false;
  private paused = false;
  private transfers = 0;
  /** The nodes that clients may address explicitly. */
  private addressable: readonly NodeId[];
  private reading: readonly FinalRead[] = [];

  constructor(world: WorkloadWorld, options: WorkloadOptions) {
    this.world = world;
    this.options = scaled(options, world);
    this.addressable = world.nodes.map(({ node }) => node);
    this.loads = world.groups.map((group) => this.load(group));
    const host = world.client();
    const clients = new Map(world.groups.map((group) => [group, connect(world, group, host)]));
    this.control = { host, clients };
  }

  get histories(): readonly History[] {
    return this.loads.map((load) => load.recorder);
  }

  get acked(): number {
    let acked = 0;
    for (const { recorder } of this.loads) acked += recorder.acked;
    return acked;
  }

  start(): void {
    for (const { clients, watchers } of this.loads) for (const one of [...clients, ...watchers]) one.start();
    this.planTransfer();
  }

  pause(paused: boolean): void {
    this.paused = paused;
    for (const load of this.loads) for (const client of load.clients) client.paused = paused;
  }

  avoid(nodes: readonly NodeId[]): void {
    this.addressable = this.world.nodes.map(({ node }) => node).filter((node) => !nodes.includes(node));
  }

  patient(patient: boolean): void {
    for (const load of this.loads) for (const client of load.clients) client.patient = patient;
  }

  appendNow(): void {
    for (const load of this.loads) for (const client of load.clients) client.appendNow();
  }

  burst(what: Burst): void {
    for (const load of this.loads) for (const client of load.clients) client.burst(what);
  }

  crowd(group: GroupId): void {
    if (!this.stopped && !this.paused) this.loads.find((load) => load.group === group)?.sessionStorm.start();
  }

  stop(): void {
    this.stopped = true;
    for (const load of this.loads) for (const client of load.clients) client.stop();
  }

  finish(done: Done<void>): void {
    if (this.loads.length === 0) return done(undefined, undefined);
    if (this.inFlight > 0) {
      this.world.at(this.world.now() + pollInterval, () => this.finish(done));
      return;
    }
    let left = this.loads.length;
    this.reading = this.loads.map(({ group, recorder, watchers }) => {
      const client = this.control.clients.get(group) as Client;
      // Watched tails are compared with this read, so it must avoid a node on which one of them may be stuck.
      const target = watchers.length > 0 ? "leader" : "any";
      return new FinalRead(client, this.control.host.client, recorder, () => this.world.now(), target);
    });
    for (const read of this.reading) {
      read.start((error) => {
        left -= 1;
        if (error !== undefined && left >= 0) {
          left = -1;
          done(error, undefined);
        } else if (left === 0) done(undefined, undefined);
      });
    }
  }

  overdue(since: Micros, within: Micros): string | undefined {
    const before = this.world.now() - within;
    for (const { group, clients } of this.loads) {
      for (const { host, calls } of clients) {
        for (const { kind, invokedAt } of calls) {
          if (invokedAt >= since && invokedAt < before)
            return `${host.name} made a call (${kind}) on ${group} at ${invokedAt} us and has had no response`;
        }
      }
    }
    return undefined;
  }

  waitingFor(): string {
    if (this.reading.length > 0) return this.reading.map((read) => read.waitingFor()).join("; ");
    return this.loads
      .map(({ group, clients }) => {
        let [appends, gets, readIndexes] = [0, 0, 0];
        for (const { waiting } of clients) {
          appends += waiting.append;
          gets += waiting.get;
          readIndexes += waiting["read-index"];
        }
        return `${group}: ${appends} appends, ${gets} gets and ${readIndexes} read-indexes without a response`;
      })
      .join("; ");
  }

  private get inFlight(): number {
    let calls = 0;
    for (const load of this.loads) for (const client of load.clients) calls += client.inFlight;
    for (const { sessionStorm } of this.loads) calls += sessionStorm.inFlight;
    return calls;
  }

  private load(group: GroupId): GroupLoad {
    const recorder = new Recorder(group);
    const world: LoadWorld = {
      now: () => this.world.now(),
      at: (at, act) => this.world.at(at, act),
      connect: (host, pendingAppendsMax, drained) =>
        connect(this.world, group, host, { pendingAppendsMax, drained }),
      clientSpace: (node) => this.world.clientSpace?.(node, group),
      nodeAt: (draw) => this.addressable[draw % this.addressable.length] as NodeId,
    };
    const clients: LoadClient[] = [];
    const { clients: count } = this.options;
    const narrow = this.world.draw("narrow", 0) % 2 === 0;
    const eager = this.world.draw("eager", 0) % 2 === 0;
    for (let number = 0; number < count; number++) {
      const share = {
        options: this.options,
        clients: count,
        number,
        narrow: narrow && number === count - 1,
        eager,
      };
      clients.push(new LoadClient(this.world.client(), recorder, share, world));
    }
    const sessionStorm = new SessionStorm(recorder, {
      host: () => this.world.client(),
      connect: (host) => connect(this.world, group, host),
      now: world.now,
    });
    const watchers = Array.from({ length: this.options.watchers ?? 0 }, () => {
      const host = this.world.client();
      return new Watcher(host, connect(this.world, group, host), recorder, world.now);
    });
    return { group, recorder, clients, world, sessionStorm, watchers };
  }

  /** Requests a leadership transfer periodically. It does not have to succeed. */
  private planTransfer(): void {
    const { transferEvery } = this.options;
    if (transferEvery === undefined || transferEvery === 0) return;
    this.transfers += 1;
    const gap = between(
      this.draw(this.transfers * 2),
      Math.floor(transferEvery / 2),
      Math.floor(transferEvery * 1.5),
    );
    this.world.at(this.world.now() + gap, () => {
      if (this.stopped) return;
      const which = this.draw(this.transfers * 2 + 1);
      const to = this.world.nodes[which % this.world.nodes.length];
      const group = this.world.groups[Math.floor(which / 64) % this.world.groups.length];
      const client = group === undefined ? undefined : this.control.clients.get(group);
      if (to !== undefined && !this.paused)
        client?.transfer(to.node, { timeout: transferTimeout }, ignoreRefusal);
      this.planTransfer();
    });
  }

  private draw(key: number): number {
    return this.world.draw("workload", key);
  }
}

export function createWorkload(world: WorkloadWorld, options: WorkloadOptions): WorkloadPort {
  return new Workload(world, options);
}

interface QueueOptions {
  readonly pendingAppendsMax: number | undefined;
  drained(): void;
}

function connect(world: WorkloadWorld, group: GroupId, host: ClientHost, queue?: QueueOptions): Client {
  const { clock, network, random } = host;
  const config = clientConfig({
    group,
    peers: world.nodes,
    name: host.name,
    // No more in flight than the simulated nodes remember per session.
    inFlightMax: simulatedLimits.sessionInFlightMax,
    appendEntriesMax: simulatedLimits.sessionInFlightMax,
    ...(queue?.pendingAppendsMax === undefined ? {} : { pendingAppendsMax: queue.pendingAppendsMax }),
  });
  return new Client(config, { clock, network, random }, { drained: () => queue?.drained() });
}

function scaled(options: WorkloadOptions, world: WorkloadWorld): WorkloadOptions {
  const percent = between(world.draw("workload", 0), ratePercentMin, ratePercentMax);
  const scale = (rate: number): number => (rate * percent) / 100;
  return {
    ...options,
    appendsPerSecond: scale(options.appendsPerSecond),
    getsPerSecond: scale(options.getsPerSecond),
    readIndexesPerSecond: scale(options.readIndexesPerSecond),
  };
}

/** A transfer may legitimately fail. Only unexpected errors are rethrown. */
function ignoreRefusal(error: Error | undefined): void {
  if (error !== undefined && !(error instanceof LogError)) throw error;
}
