import { required } from "../../../../core/base/assert.ts";
import { forEachConcurrently, type Task, wait } from "../../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { Copies } from "./checkers/copies.ts";
import { CommitIndexes } from "./commit-indexes.ts";
import { type Bottleneck, Hardware } from "./hardware.ts";
import { isAcknowledged, LoadClient, latencyQuantile, type Write } from "./load-client.ts";
import type { LoadedService } from "./loaded-service.ts";
import type { Mark } from "./marks.ts";

const pollInterval: Micros = 50 * millisecond;
const retryDelay: Micros = 200 * millisecond;
const light = { bytes: 100, interval: 200 * millisecond, latencyMax: 2 * second, share: 0.9 };
const copiesMax = 1.5;

export const seconds = (span: Micros): string =>
  Number.isFinite(span) ? `${(span / second).toFixed(2)} s` : "forever";
export const percent = (share: number): string => `${Math.round(100 * share)} %`;

/** The clients and the hardware of one run, and the steps that its shapes of load share. */
export class LoadRun {
  readonly world: ServiceWorld;
  readonly service: LoadedService;
  readonly dice: Dice;
  readonly hardware: Hardware;
  readonly commitIndexes: CommitIndexes;
  /** The size of a heavy client's writes. */
  readonly bodyBytes: number;
  /** The light client, and then the heavy ones. */
  readonly clients: LoadClient[] = [];
  /** Set when the faults have ended. */
  isHealed = false;
  private readonly name: string;
  private turn = 0;

  constructor(world: ServiceWorld, service: LoadedService, name: string, bottleneck: Bottleneck) {
    this.world = world;
    this.service = service;
    this.name = name;
    this.dice = worldDice(world, "overload");
    this.hardware = new Hardware(world.world.settings, this.dice, bottleneck, service.copiesSent);
    this.commitIndexes = new CommitIndexes(world);
    this.bodyBytes = this.dice.pick(bottleneck === "CPU" ? [24, 32] : [4, 8, 16]) * kibibyte;
  }

  get now(): Micros {
    return this.world.now();
  }

  get writes(): readonly Write[] {
    return this.clients.flatMap(({ writes }) => writes);
  }

  /** Records a measurement in the trace, and ends the run if it breaks its rule. */
  check(checker: string, holds: boolean, measured: string, expected: string): void {
    this.world.world.trace.eventsOf("").emit({ action: "measures", about: [checker], values: { measured } });
    if (holds) return;
    const load = `${this.clients.length - 1} heavy clients and writes of ${this.bodyBytes} bytes`;
    const explanation = `Expected: ${expected}. The load is ${this.name}, with ${load}, on ${this.hardware}.`;
    this.world.fail({ checker, kind: "liveness", message: measured, explanation });
  }

  sleep(span: Micros): Task<void> {
    return wait<void>((done) => this.world.at(this.now + Math.ceil(span), () => done(undefined, undefined)));
  }

  /** @returns whether the condition held in time. */
  *until(within: Micros, holds: () => boolean): Task<boolean> {
    for (const deadline = this.now + within; !holds(); yield* this.sleep(pollInterval))
      if (this.now >= deadline) return false;
    return true;
  }

  /** Repeats a task until it ends without a fault. */
  private *retry<T>(task: () => Task<T>): Task<T> {
    for (;;) {
      try {
        return yield* task();
      } catch (error) {
        asFault(error);
      }
      yield* this.sleep(retryDelay);
    }
  }

  /** Connects the light client and the heavy ones. Each writes once, which opens all that it needs. */
  *connect(heavyCount: number): Task<void> {
    const run = this;
    const hosts = Array.from({ length: 1 + heavyCount }, () => this.world.client());
    yield* forEachConcurrently(hosts, hosts.length, function* (host) {
      const client = new LoadClient(run.world, host, yield* run.retry(() => run.service.connect(host)));
      run.clients.push(client);
      while (!client.writes.some(isAcknowledged)) {
        client.write(light.bytes, run.service.timeout);
        yield* run.sleep(retryDelay);
      }
    });
  }

  readBack(): Task<Mark[]> {
    const host = this.world.client();
    return this.retry(() => this.service.readBack(host));
  }

  /** The heavy clients take turns. */
  write(timeout: Micros = this.service.timeout, bytes: number = this.bodyBytes, ended?: () => void): Write {
    const client = this.clients[1 + (this.turn++ % (this.clients.length - 1))];
    return required(client, "the heavy clients are connected").write(bytes, timeout, ended);
  }

  /** An open loop: it writes at this rate, in bytes per microsecond, whatever the responses are. */
  *offer(rate: number, span: Micros): Task<Write[]> {
    const writes: Write[] = [];
    for (const end = this.now + span; this.now < end; yield* this.sleep(this.bodyBytes / rate))
      writes.push(this.write());
    return writes;
  }

  /** A closed loop: it keeps this many bytes in flight while `continues` holds, and then waits for them. */
  *keepInFlight(bytes: number, continues: (writes: readonly Write[]) => boolean): Task<Write[]> {
    const run = this;
    const writes: Write[] = [];
    const lanes = Array.from({ length: Math.ceil(bytes / this.bodyBytes) });
    yield* forEachConcurrently(lanes, lanes.length, function* () {
      while (continues(writes)) {
        const write = yield* wait<Write>((done) => {
          const started: Write = run.write(run.service.timeout, run.bodyBytes, () =>
            done(undefined, started),
          );
          writes.push(started);
        });
        if (!isAcknowledged(write)) yield* run.sleep(retryDelay);
      }
    });
    return writes;
  }

  /** `answered-calls`: each of the calls ends in time. */
  *settle(writes: readonly Write[], within: Micros): Task<void> {
    const pending = (): number => writes.filter(({ outcome }) => outcome === undefined).length;
    if (yield* this.until(within, () => pending() === 0)) return;
    this.check(
      "answered-calls",
      false,
      `${pending()} writes have not ended`,
      `all end in ${seconds(within)}`,
    );
  }

  /** The light client makes five small writes per second while a task runs. @returns those writes too. */
  *withLightClient<T>(task: Task<T>): Task<readonly [T, readonly Write[]]> {
    const client = required(this.clients[0], "the light client is connected");
    const writes: Write[] = [];
    let isOver = false;
    const next = (): void => {
      if (isOver) return;
      writes.push(client.write(light.bytes, this.service.timeout));
      this.world.at(this.now + light.interval, next);
    };
    next();
    const result = yield* task;
    isOver = true;
    return [result, writes];
  }

  /** `light-client-is-served`: the load of a task does not delay another client's writes for long. */
  *servingLightClient<T>(task: Task<T>): Task<T> {
    const [result, writes] = yield* this.withLightClient(task);
    const { latencyMax, share } = light;
    const latency = (): Micros => latencyQuantile(writes, share);
    yield* this.until(latencyMax, () => latency() <= latencyMax);
    const measured = `${percent(share)} of the light client's writes take up to ${seconds(latency())}`;
    this.check("light-client-is-served", latency() <= latencyMax, measured, `at most ${seconds(latencyMax)}`);
    return result;
  }

  /** `little-is-resent`: while a task runs without faults, no process is sent the same writes again and again. */
  *countingCopies<T>(task: Task<T>): Task<T> {
    const { frameObservers } = this.world.world.network;
    const copies = new Copies(
      ({ client, sequence }) => this.clients.find(({ id }) => id === client)?.writes[sequence]?.bytes ?? 0,
    );
    const observer: (typeof frameObservers)[number] = (end, frame) => copies.onSent(end, frame);
    frameObservers.push(observer);
    const result = yield* task;
    frameObservers.splice(frameObservers.indexOf(observer), 1);
    const { receiver, copies: count } = copies.worst;
    const measured = `${receiver || "each process"} was sent its writes ${count.toFixed(2)} times`;
    this.check("little-is-resent", count <= copiesMax, measured, `at most ${copiesMax} times`);
    return result;
  }
}
