import { groupId } from "../../../core/base/brand.ts";
import { entryBodyBytesMax } from "../../../core/base/entry.ts";
import { QuorumlogError } from "../../../core/base/errors.ts";
import { runSteps, runTask, type Task } from "../../../core/base/task.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../core/base/units.ts";
import { Client } from "../../../core/client/client.ts";
import { clientConfig } from "../../../core/client/client-config.ts";
import { EventWriter, newAppend, StreamReader } from "../../../core/events/event-calls.ts";
import { EventStore } from "../../../core/events/event-store.ts";
import { ReadWindow } from "../../../core/events/read-window.ts";
import { pause } from "../../../core/io/pause.ts";
import { defaultLimits } from "../../../core/node/config.ts";
import { worldDice } from "../../engine/dice.ts";
import type { ClientHost } from "../../engine/scenario.ts";
import type { ServiceWorld, SimService } from "../../engine/service.ts";
import { coreNode } from "../log/core-node.ts";
import { type EventSession, eventLog } from "./event-log.ts";

const group = groupId("events");
const timeout = 10 * second;
const pendingBytesMax = 4 * entryBodyBytesMax;
const limits = { ...defaultLimits, segmentBytes: 8_192 * kibibyte, reserveBytes: 256 * kibibyte };
/** Together they take a thin link longer than the timeout. The first is small, and the last nearly the largest. */
const largeCommits = 30;
const largeEventChars = 96 * kibibyte;
const largestEventChars = entryBodyBytesMax - kibibyte;

/** Applications that fill a stream with a burst of appends, and read it, on healthy nodes with production's limits. */
export class EventClients implements SimService {
  readonly roles: SimService["roles"] = {
    node: {
      groups: [group],
      limits,
      createNode: (spec, ports) => coreNode(spec, ports, () => new EventStore(), limits),
    },
  };
  readonly restWithin: Micros = 600 * second;
  acked = 0;
  private readonly world: ServiceWorld;
  private isFinished = false;
  private isRunning = true;

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  start(): void {
    runSteps(this.run(this.world.client()), () => {
      this.isRunning = false;
    });
  }

  private connect(host: ClientHost): EventSession & { readonly writer: EventWriter } {
    const client = new Client(
      clientConfig({ group, peers: this.world.machines["node"] ?? [], name: host.name, pendingBytesMax }),
      host,
    );
    return {
      client,
      window: new ReadWindow(host.clock, () => client.receivingAt),
      writer: new EventWriter(),
    };
  }

  private *run(host: ClientHost): Task<void> {
    const { world } = this;
    const dice = worldDice(world, host.name);
    let session = this.connect(host);
    for (let round = 0; !this.isFinished; round++) {
      yield* pause(host.clock, 2 * second);
      if (world.hasFreshClients) {
        session.client.close(() => undefined);
        session = this.connect(host);
      }
      const stream = `burst-${round}`;
      const isLarge = world.hasLargePayloads && round === 1;
      const count = isLarge ? largeCommits : 200;
      let pending = count;
      const versions: number[] = [];
      for (let number = 0; number < count; number++) {
        const chars = number === count - 1 ? largestEventChars : largeEventChars;
        const events = [String(number).padEnd(isLarge && number > 0 ? chars : 0)];
        const append = newAppend(stream, events, { id: String(number), expectedVersion: "any", timeMs: 0 });
        runTask(session.writer.append(eventLog(session, 30 * timeout), append), (error, result) => {
          if (error !== undefined && !(error instanceof QuorumlogError)) throw error;
          host.process.conditions?.runHandler();
          if (result !== undefined) versions[number] = result.version;
          pending -= 1;
        });
        if (number > count / 2) yield* pause(host.clock, dice.below(400));
      }
      while (pending > 0) yield* pause(host.clock, 100 * millisecond);
      this.checkOrder(stream, versions);
      yield* this.read(host, session, stream);
    }
  }

  /** @param versions by call, with holes for the calls that failed. */
  private checkOrder(stream: string, versions: readonly number[]): void {
    const stored = versions.filter(() => true);
    const at = stored.findIndex((version, n) => version < (stored[n - 1] ?? 0));
    this.acked += stored.length;
    if (stored.length === 0) this.fail("events-make-progress", `no append to ${stream} succeeds`);
    if (at >= 0)
      this.fail(
        "events-in-call-order",
        `an append to ${stream} gets version ${stored[at]}, and an earlier one ${stored[at - 1]}`,
      );
  }

  private *read(host: ClientHost, session: EventSession, stream: string): Task<void> {
    const { world } = this;
    const startedAt = world.now();
    const reader = new StreamReader(stream, 0);
    try {
      while ((yield* reader.next(eventLog(session, timeout))).length > 0) this.acked += 1;
    } catch (error) {
      if (!(error instanceof QuorumlogError)) throw error;
      if (world.undisturbedSince([host.name]) <= startedAt)
        this.fail(
          "events-make-progress",
          `a read of ${stream} fails while its link is working: ${error.message}`,
        );
    }
  }

  private fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: "" });
  }

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    return this.isRunning ? "a burst of appends, or its read, has not finished" : undefined;
  }
}
