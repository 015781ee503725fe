import { type Task, wait } from "../../../core/base/task.ts";
import { millisecond, second } from "../../../core/base/units.ts";
import { pause } from "../../../core/io/pause.ts";
import { LockFault } from "../../../core/lock/fault.ts";
import { Locks } from "../../../core/lock/locks.ts";
import { type Dice, worldDice } from "../../engine/dice.ts";
import type { ClientHost } from "../../engine/scenario.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import type { ReplicatedEnsemble } from "../metadata/replicated-ensemble.ts";
import { burstsPath, type LockHistory } from "./lock-history.ts";

/** A new client that makes many calls at once, for locks that nobody has used. */
export class LockBurst {
  private readonly world: ServiceWorld;
  private readonly ensemble: ReplicatedEnsemble;
  private readonly history: LockHistory;
  private readonly host: ClientHost;
  private readonly dice: Dice;
  private readonly locks: Locks;
  private readonly root: string;
  /** The contenders that may have a znode. */
  private pending = 0;

  constructor(world: ServiceWorld, ensemble: ReplicatedEnsemble, history: LockHistory) {
    this.world = world;
    this.ensemble = ensemble;
    this.history = history;
    this.host = world.client();
    const { name, clock, random } = this.host;
    this.dice = worldDice(world, name);
    this.locks = new Locks(
      { clock, random, metadata: ensemble.connect(this.host) },
      { id: name, owner: name },
    );
    this.root = `${burstsPath}/${name}`;
  }

  *run(): Task<void> {
    const { clock } = this.host;
    if (this.world.hasLargePayloads) yield* this.holdThroughBurst();
    yield* this.callInOrder();
    while (this.pending > 0) yield* pause(clock, 100 * millisecond);
    const cancelled = yield* this.cancelEarly();
    while (this.pending > 0) yield* pause(clock, 100 * millisecond);
    for (const path of cancelled)
      if (this.ensemble.view(path)?.znode.created === 0)
        this.history.fail("lock-containers", path, "a cancelled call has left its container behind");
    this.locks.close(() => undefined);
  }

  /** Releases the lock as soon as it has it. @returns a function that cancels the call. */
  private call(path: string, acquired: () => void = () => undefined): () => void {
    this.pending += 1;
    const end = (): void => contender.end(new LockFault("released", "released"));
    const contender = this.locks.acquire(path, {
      acquired: () => {
        acquired();
        this.host.clock.soon(end);
      },
      ended: () => undefined,
      removed: () => {
        this.pending -= 1;
      },
    });
    return end;
  }

  private *callInOrder(): Task<void> {
    const path = `${this.root}/ordered`;
    let next = 0;
    for (let number = 0; number < 8; number++) {
      this.call(path, () => {
        this.host.process.conditions?.runHandler();
        if (number !== next)
          this.history.fail("lock-order", path, `call ${number} gets it before call ${next}`);
        next += 1;
      });
      yield* pause(this.host.clock, this.dice.below(8 * millisecond));
    }
  }

  private *cancelEarly(): Task<readonly string[]> {
    const paths = [1, 2, 3].map((number) => `${this.root}/cancelled-${number}`);
    for (const path of paths) {
      const cancel = this.call(path);
      yield* pause(this.host.clock, this.dice.below(this.dice.pick([2, 20]) * millisecond));
      cancel();
    }
    return paths;
  }

  /** Asks for as many locks with long names as take a thin link several seconds. */
  private *holdThroughBurst(): Task<void> {
    const { world, host } = this;
    const path = `${this.root}/held`;
    const processes = [host.name, ...(world.machines["server"] ?? []).map(({ node }) => node)];
    const startedAt = world.now();
    yield* wait<void>((done) => {
      const holder = this.locks.acquire(path, {
        acquired: () => {
          for (let number = 0; number < 600; number++) this.call(`${this.root}/${"n".repeat(900)}${number}`);
          host.clock.at(host.clock.monotonic() + 6 * second, () =>
            holder.end(new LockFault("released", "released")),
          );
        },
        ended: ({ code, message }) => {
          if (code === "lock-lost" && world.undisturbedSince(processes) < startedAt)
            this.history.fail("lock-kept", path, message);
        },
        removed: () => done(undefined, undefined),
      });
    });
  }
}
