import type { Micros } from "../../../core/base/units.ts";
import type { SimProcess } from "../../world/process.ts";
import type { RandomStream } from "../../world/random.ts";
import { callEvent, eventKinds, turnInput } from "../../world/scheduler.ts";
import { SendQueue } from "../../world/send-queue.ts";
import type { Hold } from "../../world/steps.ts";
import type { SimEnsemble } from "./ensemble.ts";

export interface ConnectionClient {
  /** Whether messages are being dropped silently. */
  isPartitioned(): boolean;
  /** The network has broken the connection. */
  reset(): void;
}

/** The call that a message belongs to. */
export interface MetadataCall {
  readonly verb: string;
  readonly path: string;
}

/**
 * One connection between a client and the ensemble. Messages arrive in order, after a delay. Once it breaks,
 * messages in flight are dropped.
 */
export class SimMetadataConnection {
  private readonly ensemble: SimEnsemble;
  private readonly process: SimProcess;
  private readonly generation: number;
  private readonly latencies: RandomStream;
  private messageCount = 0;
  private readonly lastAt: { toServer: Micros; toClient: Micros } = { toServer: 0, toClient: 0 };
  private readonly requests = new SendQueue(() => this.deliver(() => this.client.reset()));
  private readonly responses = new SendQueue(() => this.deliver(() => this.client.reset()));
  private open = true;
  /** A request was lost, so no later one may arrive. */
  private isSevered = false;
  /** A message was dropped by a partition. */
  hasLost = false;
  private readonly client: ConnectionClient;

  constructor(ensemble: SimEnsemble, process: SimProcess, name: string, client: ConnectionClient) {
    this.ensemble = ensemble;
    this.process = process;
    this.generation = process.life;
    this.latencies = ensemble.world.random.stream(`metadata(${name}).latency`);
    this.client = client;
  }

  get isOpen(): boolean {
    return this.open;
  }

  break(): void {
    this.open = false;
  }

  private arrival(direction: "toServer" | "toClient", delay = 0): Micros {
    const { world, faults } = this.ensemble;
    this.messageCount += 1;
    const latency = this.latencies.between(this.messageCount, faults.latencyMin, faults.latencyMax);
    const at = Math.max(world.scheduler.now + latency + delay, this.lastAt[direction]);
    this.lastAt[direction] = at;
    return at;
  }

  private isLost(): boolean {
    const isLost = this.client.isPartitioned();
    this.hasLost ||= isLost;
    return isLost;
  }

  /** Runs at the ensemble, even if the client has crashed in the meantime. */
  toServer(run: () => void, call?: MetadataCall): void {
    if (!this.open || this.isSevered || this.isLost()) return;
    const delay = this.process.requestDelay("metadata");
    if (delay === "lost") {
      this.isSevered = true;
      return this.toClient(() => this.client.reset());
    }
    this.requests.add(call && this.begin(call.verb, call.path), () =>
      this.ensemble.world.scheduler.call(this.arrival("toServer", delay), () => {
        if (this.open) run();
      }),
    );
  }

  private begin(verb: string, path: string): Hold | undefined {
    return this.process.steps?.begin("message", verb, path, "metadata", [path]);
  }

  /** Runs as an event of the client's process. */
  toClient(run: () => void, call?: MetadataCall): void {
    if (!this.open || this.isLost() || this.process.life !== this.generation) return;
    this.responses.add(call && this.begin(`await ${call.verb}`, call.path), () => this.deliver(run, call));
  }

  private deliver(run: () => void, call?: MetadataCall): void {
    if (this.process.life !== this.generation) return;
    const deliver = (): void => {
      if (!this.open) return;
      if (call !== undefined) this.process.steps?.noteOperation(call.verb, call.path, [call.path]);
      run();
    };
    const event = callEvent(eventKinds.frame, turnInput, this.process, 0, deliver);
    this.ensemble.world.scheduler.schedule(this.arrival("toClient"), event);
  }
}
