import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { anyVersion, type MetadataOperation } from "../../../core/io/metadata.ts";
import { pause } from "../../../core/io/pause.ts";
import { LockFault } from "../../../core/lock/fault.ts";
import { Locks } from "../../../core/lock/locks.ts";
import { type Dice, worldDice } from "../../engine/dice.ts";
import type { ClientHost } from "../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../engine/service.ts";
import { ServiceFault } from "../../engine/service-fault.ts";
import { ReplicatedEnsemble } from "../metadata/replicated-ensemble.ts";
import { LockBurst } from "./lock-bursts.ts";
import { LockHistory, type Tenure } from "./lock-history.ts";

const paths = ["/locks/leader", "/locks/orders/1"];

/** A process with a lock client. */
interface User {
  readonly host: ClientHost;
  readonly dice: Dice;
  readonly locks: Locks;
  isClosed: boolean;
}

/** The real lock client on complete metadata servers. Its users give up, are cut off, and restart. */
class LockUsers implements SimService {
  readonly roles: SimService["roles"];
  readonly restWithin: Micros = 60 * second;
  private readonly world: ServiceWorld;
  private readonly ensemble: ReplicatedEnsemble;
  private readonly history: LockHistory;
  private readonly partitions: ServiceFault;
  private readonly lostResponses: ServiceFault;
  /** The loops that have yet to acquire their lock after the faults have ended. */
  private readonly unfinished = new Set<string>();
  private readonly longHoldOneIn: number;
  private isFinished = false;

  constructor(world: ServiceWorld, longHoldOneIn: number) {
    this.longHoldOneIn = longHoldOneIn;
    this.world = world;
    this.ensemble = new ReplicatedEnsemble(world.machines["server"] ?? []);
    this.roles = { server: this.ensemble.role };
    this.history = new LockHistory(world, this.ensemble);
    this.partitions = new ServiceFault(world, "lockHolderPartition", () => this.isFinished);
    this.lostResponses = new ServiceFault(world, "lockResponseLoss", () => this.isFinished);
  }

  get acked(): number {
    return this.history.acquisitions;
  }

  start(): void {
    for (let count = this.world.clients || 3; count > 0; count--) this.startUser();
    if (this.world.hasFreshClients) runSteps(this.makeBursts());
    const operator = this.ensemble.connect(this.world.client());
    const deletions = new ServiceFault(this.world, "lockDeletion", () => this.isFinished);
    deletions.repeat(({ choose }) => {
      const lock = choose(paths);
      if (lock === undefined) return;
      operator.children(lock, (error, names) => {
        if (error !== undefined) return;
        const znodes = [...names.map((name) => `${lock}/${name}`), lock];
        this.history.condemn(znodes);
        operator.multi(
          znodes.map((path): MetadataOperation => ({ type: "remove", path, version: anyVersion })),
          (fault) => fault ?? deletions.struck(),
        );
      });
    });
  }

  private *makeBursts(): Task<void> {
    const { clock } = this.world.client();
    const loop = "a new client has not finished its burst of calls";
    this.unfinished.add(loop);
    while (!this.isFinished) {
      yield* pause(clock, 6 * second);
      yield* new LockBurst(this.world, this.ensemble, this.history).run();
    }
    this.unfinished.delete(loop);
  }

  private startUser(): void {
    const host = this.world.client();
    const { name, clock, random } = host;
    const locks = new Locks(
      { clock, random, metadata: this.ensemble.connect(host) },
      { id: name, owner: name },
    );
    const user: User = { host, dice: worldDice(this.world, name), locks, isClosed: false };
    for (const path of paths) runSteps(this.use(user, path));
    clock.at(clock.monotonic() + user.dice.below(120 * second), () => {
      if (this.isFinished) return;
      user.isClosed = true;
      locks.close(() => undefined);
      this.startUser();
    });
  }

  private *use(user: User, path: string): Task<void> {
    const { host, dice } = user;
    const loop = `${host.name} has not acquired and released ${path}`;
    this.unfinished.add(loop);
    for (let isLast = false; !isLast;) {
      yield* pause(host.clock, dice.below(dice.oneIn(8) ? 4 * second : 200 * millisecond));
      if (user.isClosed) break;
      isLast = this.isFinished;
      if (isLast || !this.world.isIdle())
        yield* wait<void>((done) => this.contend(user, path, () => done(undefined, undefined)));
    }
    this.unfinished.delete(loop);
  }

  private contend(user: User, path: string, done: () => void): void {
    const { host, dice, locks } = user;
    const { name, clock } = host;
    let tenure: Tenure | undefined;
    const emit = (action: string, values: Record<string, string> = {}): void =>
      host.events.emit({ action, about: [path], values });
    const endAfter = (span: Micros, code: "cancelled" | "released"): void =>
      void clock.at(clock.monotonic() + span, () => {
        if (code === "released" || tenure === undefined) contender.end(new LockFault(code, code));
      });
    emit("waits for");
    if (this.lostResponses.strikes()) this.cutOff(host, "responses", dice.between(second, 3 * second));
    const waits = this.isFinished || !dice.oneIn(6);
    const contender = locks.acquire(
      path,
      {
        acquired: (token) => {
          emit("acquires", { token: String(token) });
          tenure = this.history.acquired(
            path,
            name,
            token,
            () => host.process.cpu !== undefined && !locks.hasLease,
          );
          host.process.conditions?.runHandler();
          const isCutOff = this.partitions.strikes();
          const isLong = isCutOff || (!this.isFinished && dice.oneIn(this.longHoldOneIn));
          if (isCutOff)
            this.world.at(this.world.now() + dice.below(2 * second), () =>
              this.cutOff(host, "all", dice.between(second, 9 * second)),
            );
          endAfter(
            isLong ? dice.between(3 * second, 10 * second) : dice.below(100 * millisecond),
            "released",
          );
        },
        ended: ({ code, message }) => {
          emit("gives up", { why: message });
          if (code === "lock-lost") this.world.world.count("lock-lost");
          if (tenure !== undefined) this.history.aborted(tenure);
          if (!waits && code === "timeout") return;
          if (!["cancelled", "released", "closed", "lock-lost"].includes(code)) throw new Error(message);
        },
        removed: (fault) => {
          if (fault !== undefined) throw fault;
          if (!user.isClosed) this.history.expectNoZnode(path, name);
          done();
        },
      },
      waits,
    );
    if (!this.isFinished && dice.oneIn(3))
      endAfter(dice.below(dice.pick([5, 100, 2_000]) * millisecond), "cancelled");
  }

  private cutOff({ process }: ClientHost, what: "responses" | "all", span: Micros): void {
    const { network, processes } = this.world.world;
    for (const other of processes)
      for (const [from, to] of [
        [other, process] as const,
        ...(what === "all" ? [[process, other] as const] : []),
      ]) {
        if (from === to) continue;
        network.cut(from, to);
        this.world.at(this.world.now() + span, () => network.heal(from, to));
      }
  }

  finish(): void {
    this.isFinished = true;
  }

  waitingFor(): string | undefined {
    const [loop] = this.unfinished;
    return loop;
  }
}

export const lockUsers: CreateService = (world) => new LockUsers(world, 16);

/** Most locks are held for longer than a session timeout, so that faults of a client strike a holder. */
export const lockLeaders: CreateService = (world) => new LockUsers(world, 2);
