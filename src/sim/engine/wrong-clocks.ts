import type { NodeId } from "../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../core/base/units.ts";
import type { Clock } from "../../core/io/clock.ts";
import type { ServiceWorld } from "./service.ts";
import { type Opportunity, ServiceFault } from "./service-fault.ts";

const year: Micros = 365 * 86_400 * second;
/** The limits of an error, which are equally likely. No clock shows a time before 1970. */
const errorLimits: readonly Micros[] = [0, 10 * second, 3_600 * second, year / 12, 50 * year];
/** The largest ratio between the rates of a monotonic clock and true time, with a margin. */
export const driftMax = 1.05;

/**
 * The fault `wrongClock`. It affects the same machines throughout a run: the largest minority of each kind, and at
 * least one. Their clocks stay wrong after the faults end, because data must expire all the same.
 */
export class WrongClocks {
  private readonly world: ServiceWorld;
  private readonly fault: ServiceFault;
  private readonly errors = new Map<string, Micros>();

  constructor(world: ServiceWorld, isOver: () => boolean) {
    this.world = world;
    this.fault = new ServiceFault(world, "wrongClock", isOver);
  }

  addKind(kind: string, nodes: readonly NodeId[]): void {
    if (!this.fault.isActive) return;
    const first = this.world.draw(`wrong-clock.${kind}`, 0) % nodes.length;
    const count = Math.max(1, (nodes.length - 1) >> 1);
    for (const node of [...nodes, ...nodes].slice(first, first + count)) this.errors.set(node, 0);
  }

  start(): void {
    this.fault.repeat((opportunity) => {
      const nodes = [...this.errors.keys()];
      const node = nodes[opportunity.draw("machine", nodes.length)];
      if (node !== undefined) this.change(node, opportunity);
    });
  }

  /** Call it when a process starts. @returns the clock that it sees. */
  clockOf(node: NodeId, clock: Clock): Clock {
    if (!this.errors.has(node)) return clock;
    this.change(node, this.fault.next());
    return {
      monotonic: () => clock.monotonic(),
      wall: () => clock.wall() + (this.errors.get(node) ?? 0),
      at: (deadline, fire) => clock.at(deadline, fire),
      soon: (fire) => clock.soon(fire),
    };
  }

  private change(node: string, { draw, decide }: Opportunity): void {
    const decided = decide(() => {
      const limit = errorLimits[draw("limit", errorLimits.length)] ?? 0;
      return String(Math.round((limit / millisecond) * (draw("share", 2_001) / 1_000 - 1)) * millisecond);
    });
    const error = Number(decided);
    if (!Number.isSafeInteger(error)) return;
    this.errors.set(node, error);
    this.fault.struck(node, String(error));
  }
}

/**
 * The largest age that servers may have proven for data whose true age is `age`. `wrongClock` adds nothing to it, but
 * skew and jumps can affect a majority.
 */
export function provableAgeMax({ world: { settings } }: Pick<ServiceWorld, "world">, age: Micros): Micros {
  if (settings["nemesis.clockJump"] > 0 && settings["clock.jumpMax"] > 0) return Number.POSITIVE_INFINITY;
  return age * driftMax + 2 * settings["clock.skewMax"];
}
