import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import type { ReplicatedEnsemble } from "../metadata/replicated-ensemble.ts";

const explanations = {
  "lock-exclusion": "A holder's signal must be aborted before another client acquires the lock.",
  "lock-tokens": "A resource could accept the writes of an earlier holder, or refuse those of this one.",
  "lock-orphans": "A znode that no contender knows blocks its lock for the rest of the session.",
  "lock-order": "The callers of one client must get a lock in the order of their calls.",
  "lock-kept": "Only a fault may take a lock from its holder. The client's own requests must not.",
  "lock-containers": "Servers delete only containers that have had a child, so this one remains for ever.",
} as const;

/** Below it, a client has several contenders for each lock. */
export const burstsPath = "/locks/bursts";

/** From an acquisition until its signal is aborted. */
export interface Tenure {
  readonly lock: string;
  readonly client: string;
  readonly token: bigint;
  readonly znode: string;
  /** Whether its signal would read as aborted, although its stalled process has not noticed. */
  hasLapsed(): boolean;
  /** The client that has acquired the lock during that stall. */
  successor?: string;
}

/** Checks what the holders of locks observe. A client has one contender per lock at a time. */
export class LockHistory {
  acquisitions = 0;
  private readonly world: ServiceWorld;
  private readonly ensemble: ReplicatedEnsemble;
  private readonly tenures = new Set<Tenure>();
  private readonly highestTokens = new Map<string, bigint>();
  /** By lock and client. */
  private readonly newestZnodes = new Map<string, string>();
  /** The znodes that an operator has tried to delete. */
  private readonly condemned = new Set<string>();

  constructor(world: ServiceWorld, ensemble: ReplicatedEnsemble) {
    this.world = world;
    this.ensemble = ensemble;
    ensemble.observe((path) => this.changed(path));
  }

  fail(checker: keyof typeof explanations, lock: string, problem: string): void {
    const message = `lock ${lock}: ${problem}`;
    this.world.fail({ checker, kind: "safety", message, explanation: explanations[checker], about: [lock] });
  }

  private changed(path: string): void {
    const owner = new TextDecoder().decode(this.ensemble.view(path)?.znode.data ?? undefined);
    if (owner && !path.startsWith(burstsPath))
      this.created(path.slice(0, path.lastIndexOf("/")), owner, path);
    for (const tenure of this.tenures) if (tenure.znode === path) this.expectEndIfDeposed(tenure);
  }

  private created(lock: string, client: string, znode: string): void {
    this.expectNoZnode(lock, client);
    this.newestZnodes.set(`${lock} ${client}`, znode);
  }

  /** No client can exclude a successor of a holder that an operator has removed. */
  private isDeposed({ znode }: Tenure): boolean {
    return this.condemned.has(znode) && this.ensemble.view(znode) === undefined;
  }

  private expectEndIfDeposed(tenure: Tenure): void {
    if (!this.isDeposed(tenure)) return;
    this.world.world.count("lock-holder-deposed");
    const limit: Micros = this.ensemble.sessionTimeout;
    this.world.at(this.world.now() + limit, () => {
      if (this.tenures.has(tenure) && !tenure.hasLapsed())
        this.fail(
          "lock-exclusion",
          tenure.lock,
          `${tenure.client} holds it a session timeout after its deletion`,
        );
    });
  }

  condemn(znodes: readonly string[]): void {
    for (const znode of znodes) this.condemned.add(znode);
  }

  acquired(lock: string, client: string, token: bigint, hasLapsed: () => boolean): Tenure {
    const tenure = {
      lock,
      client,
      token,
      hasLapsed,
      znode: this.newestZnodes.get(`${lock} ${client}`) ?? "",
    };
    const highest = this.highestTokens.get(lock) ?? -1n;
    if (!this.isDeposed(tenure)) {
      for (const rival of this.tenures)
        if (rival.lock === lock && !this.isDeposed(rival)) this.expectLapsed(rival, client);
      if (token <= highest)
        this.fail("lock-tokens", lock, `${client} gets the token ${token} after ${highest}`);
    }
    if (token > highest) this.highestTokens.set(lock, token);
    this.acquisitions += 1;
    this.tenures.add(tenure);
    this.expectEndIfDeposed(tenure);
    return tenure;
  }

  /** A stalled holder cannot abort its signal in time, but that must read as aborted from now on. */
  private expectLapsed(tenure: Tenure, successor: string): void {
    if (!this.tenures.has(tenure)) return;
    tenure.successor = successor;
    if (tenure.hasLapsed())
      this.world.at(this.world.now() + millisecond, () => this.expectLapsed(tenure, successor));
    else
      this.fail(
        "lock-exclusion",
        tenure.lock,
        `${successor} has acquired it while ${tenure.client} holds it`,
      );
  }

  aborted(tenure: Tenure): void {
    if (tenure.successor !== undefined) this.expectLapsed(tenure, tenure.successor);
    this.tenures.delete(tenure);
  }

  /** The client has finished with its newest znode. */
  expectNoZnode(lock: string, client: string): void {
    const znode = this.newestZnodes.get(`${lock} ${client}`);
    if (znode !== undefined && this.ensemble.view(znode) !== undefined)
      this.fail("lock-orphans", lock, `${client} has left ${znode} behind`);
  }
}
