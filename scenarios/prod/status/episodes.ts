/**
 * Compares `quorumlog status` with what writers experience. Each episode injects a lasting fault, compares the
 * two, stops what status calls safe to stop, and repairs everything.
 */

import { Collector } from "#operate/inspect/collect/collector";
import type { Protocol } from "#operate/inspect/collect/prober";
import { type Overview, overviewOf } from "#operate/inspect/diagnose/overview";
import { collectFor, verdictOf } from "#operate/inspect/verdict";
import { plainAccess } from "#prod/clients/common/cluster-access";
import type { Simulation } from "#simulate/simulate";
import { Writers } from "./writers.ts";

export interface Plan {
  /** The names of the faults to inject. By default, the seed picks some. */
  readonly faults?: readonly string[];
}

export type Sim = Simulation<Plan>;
/** Injects a fault into a healthy cluster. @returns a function that repairs it. */
export type Fault = (healthy: Overview) => Promise<() => unknown>;

export interface Service {
  readonly protocol: Protocol;
  /** The addresses that status is given. */
  readonly addresses: readonly string[];
  readonly hosts: readonly string[];
  /** Each writes once, within a time limit. */
  readonly writers: { readonly [name: string]: () => Promise<unknown> };
  readonly faults: { readonly [name: string]: Fault };
}

export interface Episode {
  readonly fault: string;
  readonly health: Overview["health"];
  readonly codes: readonly string[];
  /** The hosts that were safe to stop during the fault. */
  readonly stopped: readonly string[];
}

const episodesPerRun = 3;
/** Longer than elections, session timeouts, and the detection of a stalled disk. */
export const settleMs = 12_000;
const recoveryMsMax = 90_000;
/** For a failover, which includes the clients' own timeouts. */
export const failoverMsMax = 20_000;

export function shuffled<T>(items: readonly T[]): T[] {
  const keyed = items.map((item) => ({ item, key: Math.random() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

const summaryOf = ({ health, problems }: Overview): string =>
  `${health} (${problems.map(({ text }) => text).join(" ")})`;

export class Episodes {
  private readonly sim: Sim;
  private readonly service: Service;
  private readonly writers: Writers;
  /** Remembers servers, as with `--watch` and in the console. */
  private readonly watcher: Collector;

  constructor(sim: Sim, service: Service) {
    this.sim = sim;
    this.service = service;
    this.writers = new Writers(service.writers);
    this.watcher = this.createCollector();
  }

  async run(): Promise<readonly Episode[]> {
    const { sim, service } = this;
    // The end of the random faults repairs all others too.
    while (sim.faulty) await sim.sleep(100);
    const episodes: Episode[] = [];
    let healthy = await this.recovery();
    for (const fault of sim.data.faults ?? this.faultsOfSeed()) {
      const inject = service.faults[fault];
      if (inject === undefined) throw new Error(`there is no fault "${fault}"`);
      const repair = await inject(healthy);
      await sim.sleep(settleMs);
      const { health, problems } = await this.compare(fault);
      const stopped = health === "unavailable" ? [] : await this.stopWhatIsSafe(fault);
      episodes.push({ fault, health, codes: problems.map(({ code }) => code), stopped });
      await repair();
      for (const host of stopped) await sim.restart(host);
      healthy = await this.recovery();
    }
    return episodes;
  }

  /** Consecutive seeds cover all faults. */
  private faultsOfSeed(): readonly string[] {
    const names = Object.keys(this.service.faults);
    const first = (this.sim.seed * episodesPerRun) % names.length;
    return shuffled([...names, ...names].slice(first, first + episodesPerRun));
  }

  private createCollector(): Collector {
    const { protocol, addresses } = this.service;
    const seeds = addresses.map((address) => ({ address, protocol, isOptional: false }));
    return new Collector({
      seeds,
      paths: [],
      credentials: { access: plainAccess, keys: undefined },
      timeoutMs: 1_000,
    });
  }

  /** Only calls that end alike before and after status has run say what it must report. */
  private async compare(fault: string): Promise<Overview> {
    const before = await this.writers.nextFailures();
    const command = this.createCollector();
    const snapshots = await Promise.all([command.collect(), this.watcher.collect()]);
    void command.close();
    const after = await this.writers.nextFailures();
    const failing = [...after].find(([writer]) => before.has(writer));
    for (const overview of snapshots.map(overviewOf)) {
      const claim = `${fault}: status says ${summaryOf(overview)}`;
      if (failing !== undefined && overview.health !== "unavailable")
        throw new Error(`${claim}, but writes fail: ${failing.join(": ")}`);
      if (before.size + after.size === 0 && overview.health === "unavailable")
        throw new Error(`${claim}, but all writes succeed`);
      if (overview.problems.some(({ code }) => code === "refused"))
        throw new Error(`${claim}, but no server has a reason to refuse it`);
    }
    return overviewOf(snapshots[0]);
  }

  /** Stops one host after another, without a pause, for as long as status allows it. */
  private async stopWhatIsSafe(fault: string): Promise<readonly string[]> {
    const stopped: string[] = [];
    for (const host of shuffled(this.service.hosts)) {
      if (!verdictOf(await collectFor(this.watcher, [host]), [host]).safe) continue;
      await this.sim.crash(host);
      stopped.push(host);
    }
    for (const deadline = Date.now() + failoverMsMax; stopped.length > 0;) {
      const [failure] = await this.writers.nextFailures();
      if (failure === undefined) break;
      if (Date.now() > deadline)
        throw new Error(
          `${fault}: status says that ${stopped.join(", ")} may stop, but then writes fail: ${failure.join(": ")}`,
        );
    }
    return stopped;
  }

  private async recovery(): Promise<Overview> {
    for (const deadline = Date.now() + recoveryMsMax; ; await this.sim.sleep(1_000)) {
      const failures = await this.writers.nextFailures();
      const overview = overviewOf(await this.watcher.collect());
      if (failures.size === 0 && overview.health === "healthy") return overview;
      if (Date.now() > deadline)
        throw new Error(
          `without a fault, status says ${summaryOf(overview)}; failing writers: ${[...failures].join("; ") || "none"}`,
        );
    }
  }
}
