import { runSteps, type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { type Dice, worldDice } from "../../../engine/dice.ts";
import type { ServiceWorld } from "../../../engine/service.ts";

const checkInterval: Micros = 50 * millisecond;
const pauseMax: Micros = 400 * millisecond;

/** One client operation in progress. */
interface Operation {
  readonly name: string;
  readonly startedAt: Micros;
  /** The writes that it makes in sequence. */
  readonly writes: number;
}

/** How long an operation may take under the present conditions. */
export interface Allowance {
  readonly why: string;
  readonly perWrite: Micros;
  readonly extra: Micros;
}

/** `availability`: no client operation fails, and none takes longer than the conditions during it allow. */
export class GapMeter {
  acked = 0;
  isFinished = false;
  private readonly world: ServiceWorld;
  private readonly dice: Dice;
  private readonly running = new Map<Operation, Allowance>();
  private allowance: Allowance;

  constructor(world: ServiceWorld, allowance: Allowance) {
    this.world = world;
    this.dice = worldDice(world, "availability");
    this.allowance = allowance;
    this.check();
  }

  /** Applies to new operations, and to running ones if it is more generous than theirs. */
  allow(allowance: Allowance): void {
    this.allowance = allowance;
    for (const [operation, before] of this.running)
      if (deadline(operation, allowance) > deadline(operation, before))
        this.running.set(operation, allowance);
  }

  /** Runs a client until the faults end. */
  repeat(round: () => Task<unknown>): void {
    if (this.isFinished) return;
    runSteps(round(), () => {
      this.world.at(this.world.now() + this.dice.below(pauseMax), () => this.repeat(round));
    });
  }

  *measure<T>(name: string, writes: number, task: Task<T>): Task<T> {
    const operation = { name, writes, startedAt: this.world.now() };
    this.running.set(operation, this.allowance);
    try {
      const result = yield* task;
      this.acked += 1;
      return result;
    } catch (error) {
      this.fail(`a ${name} failed: ${asFault(error).message}`, this.running.get(operation));
      return yield* wait<T>(() => undefined);
    } finally {
      this.running.delete(operation);
    }
  }

  waitingFor(): string | undefined {
    const [operation] = this.running.keys();
    return operation && `a ${operation.name} has not completed`;
  }

  fail(message: string, { why }: Allowance = this.allowance): void {
    this.world.fail({
      checker: "availability",
      kind: "liveness",
      message,
      explanation: `Conditions: ${why}.`,
    });
  }

  private check(): void {
    const now = this.world.now();
    for (const [operation, allowance] of this.running) {
      const dueAt = deadline(operation, allowance);
      if (now > dueAt)
        this.fail(
          `a ${operation.name} takes more than ${(dueAt - operation.startedAt) / millisecond} ms`,
          allowance,
        );
    }
    this.world.at(now + checkInterval, () => this.check());
  }
}

function deadline({ startedAt, writes }: Operation, { perWrite, extra }: Allowance): Micros {
  return startedAt + writes * perWrite + extra;
}
