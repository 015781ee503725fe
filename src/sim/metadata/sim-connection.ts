import type { Micros } from "../../core/base/units.ts";
import type { SimProcess } from "../world/process.ts";
import { callEvent, eventKinds, turnInput } from "../world/scheduler.ts";
import type { SimEnsemble } from "./ensemble.ts";

/**
 * One connection between a client and the ensemble. Messages arrive in order, after a delay. Once it breaks,
 * messages in flight are dropped.
 */
export class SimConnection {
  private readonly ensemble: SimEnsemble;
  private readonly process: SimProcess;
  private readonly generation: number;
  private readonly name: string;
  private messageCount = 0;
  private lastAt: { toServer: Micros; toClient: Micros } = { toServer: 0, toClient: 0 };
  private open = true;
  /** A message was dropped by a partition. */
  hasLost = false;
  /** Whether messages are being dropped silently. */
  private readonly isPartitioned: () => boolean;

  constructor(ensemble: SimEnsemble, process: SimProcess, name: string, isPartitioned: () => boolean) {
    this.ensemble = ensemble;
    this.process = process;
    this.generation = process.life;
    this.name = name;
    this.isPartitioned = isPartitioned;
  }

  get isOpen(): boolean {
    return this.open;
  }

  break(): void {
    this.open = false;
  }

  private arrival(direction: "toServer" | "toClient"): Micros {
    const { world, faults } = this.ensemble;
    this.messageCount += 1;
    const latency = world.random
      .stream(`metadata(${this.name}).latency`)
      .between(this.messageCount, faults.latencyMin, faults.latencyMax);
    const at = Math.max(world.scheduler.now + latency, this.lastAt[direction]);
    this.lastAt = { ...this.lastAt, [direction]: at };
    return at;
  }

  private isLost(): boolean {
    const isLost = this.isPartitioned();
    this.hasLost ||= isLost;
    return isLost;
  }

  /** Runs at the ensemble, even if the client has crashed in the meantime. */
  toServer(run: () => void): void {
    if (!this.open || this.isLost()) return;
    this.ensemble.world.scheduler.call(this.arrival("toServer"), () => {
      if (this.open) run();
    });
  }

  /** Runs as an event of the client's process. */
  toClient(run: () => void): void {
    if (!this.open || this.isLost() || this.process.life !== this.generation) return;
    const deliver = (): void => {
      if (this.open) run();
    };
    const event = callEvent(eventKinds.frame, turnInput, this.process, 0, deliver);
    this.ensemble.world.scheduler.schedule(this.arrival("toClient"), event);
  }
}
