import type { Micros } from "../../core/base/units.ts";
import type { Decisions, Site } from "./decisions.ts";
import type { SimProcess } from "./process.ts";
import type { RandomStream, SeededRandom } from "./random.ts";
import type { WorldSettings } from "./settings.ts";

/** The random decisions about one service's frames from one process to another. */
export interface LinkService {
  readonly latency: RandomStream;
  readonly loss: Site;
  readonly duplicate: Site;
  /** The delay of duplicates. */
  readonly duplicateDelay: RandomStream;
  readonly reset: Site;
  readonly stall: Site;
  readonly slow: Site;
  /** Frames sent so far in the whole run. Gives each frame a stable number. */
  frames: number;
}

/** One direction between two processes. */
export class Link {
  readonly from: SimProcess;
  readonly to: SimProcess;
  /** The number of partitions that currently block this direction. They may overlap. */
  cuts = 0;
  /** Frames wait until this moment. */
  clogUntil: Micros = 0;
  /** Frames of one service wait until this moment. */
  private readonly clogs = new Map<string, Micros>();
  /** The latest random reset. */
  resetAt: Micros = Number.NEGATIVE_INFINITY;
  readonly refuse: Site;
  readonly halfOpen: Site;
  /** Dials, and closes or resets, so far. Gives each a stable number. */
  dials = 0;
  breaks = 0;
  private readonly control: RandomStream;
  private controls = 0;
  private readonly services = new Map<string, LinkService>();
  private readonly random: SeededRandom;
  private readonly decisions: Decisions;

  constructor(from: SimProcess, to: SimProcess, random: SeededRandom, decisions: Decisions) {
    this.from = from;
    this.to = to;
    this.random = random;
    this.decisions = decisions;
    const name = `${from.id}>${to.id}`;
    this.control = random.stream(`network(${name})`);
    const site = (kind: string): Site =>
      decisions.site(kind, name, from.id, random.stream(`network(${name}).${kind}`));
    this.refuse = site("refuse");
    this.halfOpen = site("half-open");
  }

  /** Delays the frames of one service, or of all services. */
  clog(until: Micros, service?: string): void {
    if (service === undefined) this.clogUntil = Math.max(this.clogUntil, until);
    else this.clogs.set(service, Math.max(this.clogs.get(service) ?? 0, until));
  }

  unclog(): void {
    this.clogUntil = 0;
    this.clogs.clear();
  }

  /** The time until which a frame of this service is held if it is sent now. */
  heldUntil(service: string): Micros {
    return Math.max(this.clogUntil, this.clogs.get(service) ?? 0);
  }

  service(service: string): LinkService {
    let found = this.services.get(service);
    if (found === undefined) {
      const name = `${this.from.id}>${this.to.id}/${service}`;
      const site = (kind: string): Site =>
        this.decisions.site(kind, name, this.from.id, this.random.stream(`network(${name}).${kind}`));
      found = {
        latency: this.random.stream(`network(${name})`),
        loss: site("loss"),
        duplicate: site("duplicate"),
        duplicateDelay: this.random.stream(`network(${name}).echo`),
        reset: site("reset"),
        stall: site("stall"),
        slow: site("late"),
        frames: 0,
      };
      this.services.set(service, found);
    }
    return found;
  }

  /** The delay of a handshake, a close or a reset. */
  controlLatency(settings: WorldSettings): Micros {
    return this.control.between(
      this.controls++,
      settings["network.latencyMin"],
      settings["network.latencyMax"],
    );
  }
}
