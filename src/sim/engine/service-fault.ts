import type { Micros } from "../../core/base/units.ts";
import { kindOf, type ServiceFaultName } from "../faults/catalogue.ts";
import type { ServiceWorld } from "./service.ts";

/** One opportunity for a fault. */
export interface Opportunity {
  /** A random integer from 0 to `below` - 1. Each name has its own. */
  draw(name: string, below: number): number;
  /** Makes the decision that a replay repeats and shrinking may remove. @returns undefined for no fault. */
  decide(pick: () => string | undefined): string | undefined;
  /** Decides on one of these targets. */
  choose(targets: Iterable<string>): string | undefined;
}

/** A fault of the catalogue that a service injects itself, at the rate of its setting. */
export class ServiceFault {
  /** Its name in traces, decisions and counts. */
  readonly kind: string;
  /** The mean interval, or the number of opportunities per injection. 0 if the fault is disabled. */
  readonly rate: number;
  private readonly world: ServiceWorld;
  private readonly isOver: () => boolean;
  private opportunities = 0;

  constructor(world: ServiceWorld, name: ServiceFaultName, isOver = (): boolean => false) {
    this.kind = kindOf(name);
    this.rate = world.world.settings[`nemesis.${name}`];
    this.world = world;
    this.isOver = isOver;
  }

  get isActive(): boolean {
    return this.rate > 0 && !this.isOver();
  }

  /** For a fault with an interval: the time until its next opportunity. */
  get pause(): Micros {
    const percent = 33 + (this.world.draw(`${this.kind}.pause`, this.opportunities) % 135);
    return Math.ceil((this.rate * percent) / 100);
  }

  next(): Opportunity {
    const { kind, world } = this;
    const n = this.opportunities++;
    const draw: Opportunity["draw"] = (name, below) => world.draw(`${kind}.${name}`, n) % below;
    const decide: Opportunity["decide"] = (pick) =>
      this.isActive ? world.world.decisions.decide({ kind, key: `${kind}#${n}` }, pick) : undefined;
    return { draw, decide, choose: ([...targets]) => decide(() => targets[draw("target", targets.length)]) };
  }

  /** For a fault with an interval: calls `act` at each opportunity, outside any turn, until the faults end. */
  repeat(act: (opportunity: Opportunity) => void): void {
    if (!this.isActive) return;
    this.world.at(this.world.now() + this.pause, () => {
      if (this.isActive) act(this.next());
      this.repeat(act);
    });
  }

  /**
   * For a fault that takes one opportunity in `rate`. @returns the opportunity if it takes this one.
   * @param boost how many times as likely this one is.
   */
  occurs(boost = 1): Opportunity | undefined {
    if (!this.isActive) return undefined;
    const next = this.next();
    const isTaken = (): boolean => next.draw("occurs", Math.ceil(this.rate / boost)) === 0;
    return next.decide(() => (isTaken() ? "1" : undefined)) === undefined ? undefined : next;
  }

  /** Like `occurs`, for a fault that always takes effect and is not traced. */
  strikes(boost = 1): boolean {
    const isStruck = this.occurs(boost) !== undefined;
    if (isStruck) this.struck();
    return isStruck;
  }

  /** Counts an injection. With a machine, it also appears in the trace. */
  struck(machine?: string, detail = ""): void {
    this.world.world.count(this.kind);
    if (machine !== undefined) this.world.world.trace.fault(machine, this.kind, detail);
  }
}
