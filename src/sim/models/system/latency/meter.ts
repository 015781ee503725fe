import { required } from "../../../../core/base/assert.ts";
import { type Call, forEachConcurrently, runTask, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { budgets } from "./budgets.ts";

/** Covers reads, writes into the page cache and transfer times, which the scenario makes negligible. */
const tolerance: Micros = 50;
/** Leaders are elected and servers registered by then. */
const startsAt: Micros = 3 * second;
/** The first executions of an operation open connections and sessions. */
const warmUps = 2;
const samplesMin = 8;
/** Background syncs may delay most of a few executions, so a missed budget is measured until this time. */
const doubtsUntil: Micros = 60 * second;
/** Each sync may queue behind one of background work, such as a commit mark or a session's heartbeat. */
const worstFactor = 2;
/** A leader occasionally waits this long for another entry to carry its commit index. */
const commitNoticeDelay: Micros = 5 * millisecond;

/**
 * `latency-budget`: at least a quarter of an operation's executions are within its budget, and none takes
 * more than twice as long plus 5 ms. It requires links and syncs of constant latency.
 */
export class LatencyMeter {
  acked = 0;
  private readonly world: ServiceWorld;
  private readonly dice: Dice;
  private readonly samples = new Map([...budgets.keys()].map((name): [string, Micros[]] => [name, []]));

  constructor(world: ServiceWorld) {
    this.world = world;
    this.dice = worldDice(world, "latency");
  }

  /** Runs a client once the servers are up. Any error fails the run. */
  start(client: Task<void>): void {
    this.world.at(startsAt, () =>
      runTask(client, (error) => {
        if (error !== undefined) throw error;
      }),
    );
  }

  /** Waits until the previous operation has had all its effects, and sometimes until the servers are idle. */
  *rest(): Task<void> {
    const { world, dice } = this;
    const span = 4 * (this.roundTrip + this.sync) + dice.below((dice.oneIn(6) ? 700 : 40) * millisecond);
    yield* wait<void>((done) => world.at(world.now() + span, () => done(undefined, undefined)));
  }

  *measure<T>(name: string, operation: Task<T> | Call<T>): Task<T> {
    yield* this.rest();
    const startedAt = this.world.now();
    const result = yield* typeof operation === "function" ? wait(operation) : operation;
    this.record(name, startedAt);
    return result;
  }

  /** Starts the reader, and then the write that it waits for. */
  *measureDelivery(
    [writeName, write]: readonly [string, Task<unknown>],
    [readName, read]: readonly [string, Task<unknown>],
  ): Task<void> {
    let startedAt = 0;
    const meter = this;
    yield* forEachConcurrently([read, write], 2, function* (task) {
      if (task === write) {
        yield* meter.rest();
        startedAt = meter.world.now();
      }
      yield* task;
      meter.record(task === write ? writeName : readName, startedAt);
    });
  }

  waitingFor(): string | undefined {
    for (const [name, samples] of this.samples) {
      const isInDoubt =
        this.world.now() < doubtsUntil && firstQuartile(samples) > this.budgetFor(name) + tolerance;
      if (isInDoubt || samples.length < warmUps + samplesMin)
        return `${name} has completed only ${samples.length} times`;
    }
    return undefined;
  }

  checkQuartiles(): void {
    for (const [name, samples] of this.samples) this.check(name, "a typical", firstQuartile(samples), 1);
  }

  private budgetFor(name: string): Micros {
    const { roundTrips = 0, syncs = 0, delay = 0 } = budgets.get(name) ?? {};
    return roundTrips * this.roundTrip + syncs * this.sync + delay;
  }

  private get roundTrip(): Micros {
    return 2 * this.world.world.settings["network.latencyMax"];
  }

  private get sync(): Micros {
    return this.world.world.settings["disk.syncMax"];
  }

  private record(name: string, startedAt: Micros): void {
    const latency = this.world.now() - startedAt;
    this.acked += 1;
    if (required(this.samples.get(name), "every measured operation has a budget").push(latency) > warmUps)
      this.check(name, "one", latency, worstFactor, commitNoticeDelay);
  }

  private check(name: string, which: string, latency: Micros, factor: number, margin: Micros = 0): void {
    const { roundTrips = 0, syncs = 0, delay = 0 } = budgets.get(name) ?? {};
    const limit = factor * this.budgetFor(name) + margin;
    if (latency <= limit + tolerance) return;
    const ms = (span: Micros): string => `${span / millisecond} ms`;
    this.world.fail({
      checker: "latency-budget",
      kind: "liveness",
      message: `${which} ${name} took ${ms(latency)}; expected at most ${ms(limit)}`,
      explanation: `Its budget is ${roundTrips} round trips of ${ms(this.roundTrip)}, ${syncs} syncs of ${ms(this.sync)}, and ${ms(delay)}.`,
    });
  }
}

function firstQuartile(samples: readonly Micros[]): Micros {
  const sorted = samples.slice(warmUps).sort((a, b) => a - b);
  return sorted[Math.ceil(sorted.length / 4) - 1] ?? 0;
}
