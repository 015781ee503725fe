import type { Micros } from "../../core/base/units.ts";
import { second } from "../../core/base/units.ts";
import type { ServiceWorld } from "../service.ts";

/**
 * A commit whose response was lost may still arrive and overwrite a newer one, for example after a broker
 * pause.
 */
const lateMax: Micros = 10 * second;

interface Position {
  /** When the latest commit without a response was sent. */
  readonly lostAt: Micros;
  /** The reader is waiting for a response. */
  readonly isOpen: boolean;
  /** The committed offset; undefined while a late commit may have overwritten it. */
  readonly noted: number | undefined;
}

const unknown: Position = { lostAt: -lateMax, isOpen: false, noted: undefined };

/** Tracks the offsets that a reader has committed, by queue. */
export class OffsetOracle {
  private readonly world: ServiceWorld;
  private readonly positions = new Map<number, Position>();

  constructor(world: ServiceWorld) {
    this.world = world;
  }

  /** The reader sends a commit. */
  commitSent(queue: number): void {
    const { lostAt, isOpen } = this.positions.get(queue) ?? unknown;
    this.positions.set(queue, {
      lostAt: isOpen ? this.world.now() : lostAt,
      isOpen: true,
      noted: undefined,
    });
  }

  /** The brokers acknowledged the commit. */
  noted(queue: number, offset: number): void {
    const { lostAt } = this.positions.get(queue) ?? unknown;
    const isSure = this.world.now() - lostAt > lateMax;
    this.positions.set(queue, { lostAt, isOpen: false, noted: isSure ? offset : undefined });
  }

  /** The reader queried its committed offset. */
  checkQuery(queue: number, offset: number): void {
    const { noted } = this.positions.get(queue) ?? unknown;
    if (noted === undefined || offset >= noted) return;
    this.world.fail({
      checker: "position-is-kept",
      kind: "safety",
      message: `a reader of queue ${queue} would resume at offset ${offset}, but had committed ${noted}`,
      explanation: "A consumer group's committed offset survives every leader change.",
    });
  }
}
