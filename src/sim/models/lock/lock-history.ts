import type { Micros } from "../../../core/base/units.ts";
import type { ServiceWorld } from "../../engine/service.ts";
import type { ReplicatedEnsemble } from "../metadata/replicated-ensemble.ts";

const explanations = {
  "lock-exclusion": "A holder's signal must be aborted before another client acquires the lock.",
  "lock-tokens": "A resource could accept the writes of an earlier holder, or refuse those of this one.",
  "lock-orphans": "A znode that no contender knows blocks its lock for the rest of the session.",
} as const;

/** From an acquisition until its signal is aborted. */
export interface Tenure {
  readonly lock: string;
  readonly client: string;
  readonly token: bigint;
  readonly znode: string;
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

  private fail(checker: keyof typeof explanations, lock: string, problem: string): void {
    const message = `lock ${lock}: ${problem}`;
    this.world.fail({ checker, kind: "safety", message, explanation: explanations[checker], about: [lock] });
  }

  private changed(path: string): void {
    const owner = new TextDecoder().decode(this.ensemble.view(path)?.znode.data ?? undefined);
    if (owner) this.created(path.slice(0, path.lastIndexOf("/")), owner, path);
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
      if (this.tenures.has(tenure))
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

  acquired(lock: string, client: string, token: bigint): Tenure {
    const tenure = { lock, client, token, znode: this.newestZnodes.get(`${lock} ${client}`) ?? "" };
    const highest = this.highestTokens.get(lock) ?? -1n;
    if (!this.isDeposed(tenure)) {
      const rival = [...this.tenures].find((other) => other.lock === lock && !this.isDeposed(other));
      if (rival !== undefined)
        this.fail("lock-exclusion", lock, `${client} acquires it while ${rival.client} holds it`);
      if (token <= highest)
        this.fail("lock-tokens", lock, `${client} gets the token ${token} after ${highest}`);
    }
    if (token > highest) this.highestTokens.set(lock, token);
    this.acquisitions += 1;
    this.tenures.add(tenure);
    this.expectEndIfDeposed(tenure);
    return tenure;
  }

  aborted(tenure: Tenure): void {
    this.tenures.delete(tenure);
  }

  /** The client has finished with its newest znode. */
  expectNoZnode(lock: string, client: string): void {
    const znode = this.newestZnodes.get(`${lock} ${client}`);
    if (znode !== undefined && this.ensemble.view(znode) !== undefined)
      this.fail("lock-orphans", lock, `${client} has left ${znode} behind`);
  }
}
