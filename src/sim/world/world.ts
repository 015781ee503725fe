import type { Micros } from "../../core/base/units.ts";
import type { Random } from "../../core/io/random.ts";
import { ClientConditions } from "./client-conditions.ts";
import { SimClock } from "./clock.ts";
import { Contents } from "./contents.ts";
import { type Decision, Decisions } from "./decisions.ts";
import { NetworkWorld, SimNetwork } from "./network.ts";
import { SimProcess } from "./process.ts";
import { ProcessRandom, SeededRandom } from "./random.ts";
import { Scheduler } from "./scheduler.ts";
import type { WorldSettings } from "./settings.ts";
import { Steps } from "./steps.ts";
import { TraceHash } from "./trace-hash.ts";
import { TraceSink } from "./trace-sink.ts";
import { SimWireNetwork } from "./wire.ts";

/** True time at the start of every run, in microseconds since the Unix epoch. */
export const epoch: Micros = 1_700_000_000_000_000;

export interface WorldOptions<Settings> {
  readonly seed: number;
  readonly settings: Settings;
  /** Whether to record the list of decisions. */
  readonly recording?: boolean;
  readonly replay?: readonly Decision[] | undefined;
  /** If set, only faults of these kinds occur. */
  readonly faultKinds?: readonly string[] | undefined;
}

/**
 * What all processes of one run share: time, randomness, network, trace and decisions. Nothing outlives the
 * run.
 */
export class World<Settings extends WorldSettings = WorldSettings> {
  readonly seed: number;
  /** Read at every use, so that healing takes effect immediately. */
  readonly settings: Settings;
  readonly random: SeededRandom;
  readonly hash: TraceHash = new TraceHash();
  readonly scheduler: Scheduler;
  readonly trace: TraceSink;
  readonly decisions: Decisions;
  readonly steps: Steps;
  readonly network: NetworkWorld;
  /** What the disks hold. */
  readonly contents: Contents = new Contents();
  readonly processes: SimProcess[] = [];
  /** How often each kind of fault happened. */
  readonly faults: Map<string, number> = new Map();

  constructor(options: WorldOptions<Settings>) {
    this.seed = options.seed;
    this.settings = options.settings;
    this.random = new SeededRandom(options.seed);
    this.scheduler = new Scheduler(this.hash);
    this.trace = new TraceSink(this.scheduler, this.hash);
    this.steps = new Steps(this.scheduler, this.trace);
    this.decisions = new Decisions({
      now: () => this.scheduler.now,
      recording: options.recording === true,
      replay: options.replay,
      kinds: options.faultKinds,
      listener: (decision, node) => this.onRandomFault(decision, node),
    });
    this.network = new NetworkWorld(this.scheduler, this.settings, this.random, this.decisions);
    this.network.resetAgain = ({ from, to }): void =>
      this.trace.fault(from.id, "reset", `${from.id}>${to.id}`);
    this.network.queueFull = (host, service): void => {
      this.count("queue-full");
      this.trace.fault(host.id, "queue-full", service);
    };
  }

  process(id: string): SimProcess {
    const process = new SimProcess(this.processes.length, id);
    this.processes.push(process);
    this.trace.name(id, process.index);
    this.steps.add(process);
    return process;
  }

  /** Subjects a process to the settings `client.*`. */
  makeClient(process: SimProcess): void {
    process.conditions = new ClientConditions(process, this);
  }

  /** Marks a process that is down as started. */
  begin(process: SimProcess): void {
    process.life += 1;
    process.up = true;
    process.machineUp = true;
  }

  /**
   * Creates the clock for a process that has just started. The origin differs on every start, and the drift
   * for every process.
   */
  clock(process: SimProcess): SimClock {
    const stream = this.random.stream(`clock(${process.id})`);
    const within = (key: number, limit: number): number => stream.between(key, 0, 2 * limit) - limit;
    const generation = process.life * 2;
    process.clock = new SimClock(this.scheduler, process, {
      monotonic: stream.between(generation + 1, 1_000_000, 1_000_000_000),
      wall: epoch + this.scheduler.now + within(generation, this.settings["clock.skewMax"]),
      driftPpm: within(0, this.settings["clock.driftMax"]),
    });
    return process.clock;
  }

  networkPort(process: SimProcess): SimNetwork {
    return new SimNetwork(this.network, process);
  }

  /** For external wire protocols. */
  wirePort(process: SimProcess): SimWireNetwork {
    return new SimWireNetwork(this.network, process);
  }

  randomPort(process: SimProcess): Random {
    return new ProcessRandom(this.random, `${process.id}@${process.life}`);
  }

  /** Reschedules the events that were held while the process was paused. */
  release(process: SimProcess): void {
    const held = process.held.splice(0);
    for (const event of held) this.scheduler.schedule(this.scheduler.now, event);
  }

  count(fault: string): void {
    this.faults.set(fault, (this.faults.get(fault) ?? 0) + 1);
  }

  private onRandomFault({ kind, key, value }: Decision, node: string): void {
    this.count(kind);
    this.trace.fault(node, kind, value === undefined ? key : `${key} ${value}`);
  }
}
