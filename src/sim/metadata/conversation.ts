import type { Micros } from "../../core/base/units.ts";
import type { SimProcess } from "../world/process.ts";
import { callEvent, eventKinds, turnInput } from "../world/scheduler.ts";
import type { SimEnsemble } from "./ensemble.ts";

/**
 * One connection between a client and the ensemble. Messages arrive in order, after a delay. Once it breaks,
 * messages in flight are dropped.
 */
export class Conversation {
  private readonly ensemble: SimEnsemble;
  private readonly process: SimProcess;
  private readonly life: number;
  private readonly name: string;
  private said = 0;
  private lastAt: { toServer: Micros; toClient: Micros } = { toServer: 0, toClient: 0 };
  private open = true;
  /** A message was dropped by a partition. */
  hasLost = false;
  /** Whether messages are being dropped silently. */
  private readonly isCut: () => boolean;

  constructor(ensemble: SimEnsemble, process: SimProcess, name: string, isCut: () => boolean) {
    this.ensemble = ensemble;
    this.process = process;
    this.life = process.life;
    this.name = name;
    this.isCut = isCut;
  }

  get isOpen(): boolean {
    return this.open;
  }

  break(): void {
    this.open = false;
  }

  private arrival(way: "toServer" | "toClient"): Micros {
    const { world, faults } = this.ensemble;
    this.said += 1;
    const latency = world.random
      .stream(`metadata(${this.name}).latency`)
      .between(this.said, faults.latencyMin, faults.latencyMax);
    const at = Math.max(world.scheduler.now + latency, this.lastAt[way]);
    this.lastAt = { ...this.lastAt, [way]: at };
    return at;
  }

  private isLost(): boolean {
    const isLost = this.isCut();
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
    if (!this.open || this.isLost() || this.process.life !== this.life) return;
    const heard = (): void => {
      if (this.open) run();
    };
    const event = callEvent(eventKinds.frame, turnInput, this.process, 0, heard);
    this.ensemble.world.scheduler.schedule(this.arrival("toClient"), event);
  }
}
