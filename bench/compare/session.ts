import { execFile } from "node:child_process";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { round } from "#harness/figures";
import { type DiskProbe, probeDisk } from "../disk-probe.ts";
import { type Cell, describeLoad, totalsOf } from "./cell.ts";
import type { Load, Running, System, Turn } from "./system.ts";
import { type WarmUp, warmUp } from "./warm-up.ts";

export interface Method {
  /** The duration of one turn. */
  readonly seconds: number;
  /** Turns per system and load. */
  readonly rounds: number;
  /** Replaces each system's default limit. */
  readonly warmUpSecondsMax?: number;
}

export interface Report extends Method {
  readonly cpus: number;
  readonly node: string;
  /** The one-minute load average before the run. */
  readonly loadBefore: number;
  /** One probe before each comparison. */
  readonly disks: readonly DiskProbe[];
  readonly cells: readonly Cell[];
  /** Other systems that are not installed or that failed. */
  readonly skipped: readonly string[];
  /** Failures of quorumlog, which fail the benchmark. */
  readonly failed: readonly string[];
}

interface Entrant {
  readonly system: System;
  readonly running: Running;
}

/** One run of a benchmark. It measures systems against each other and collects the results. */
export class Session {
  /** A temporary directory for all data. */
  readonly directory: string;
  /** What is being done, for a progress line. */
  status = "starting";
  private readonly method: Method;
  private readonly loadBefore = round(os.loadavg()[0] ?? 0);
  private readonly disks: DiskProbe[] = [];
  private readonly cells: Cell[] = [];
  private readonly skipped = new Set<string>();
  private readonly failed: string[] = [];

  constructor(directory: string, method: Method) {
    this.directory = directory;
    this.method = method;
  }

  get report(): Report {
    const { method, loadBefore, disks, cells, failed } = this;
    const machine = { cpus: os.availableParallelism(), node: process.versions.node, loadBefore, disks };
    return { ...method, ...machine, cells, skipped: [...this.skipped], failed };
  }

  /**
   * Starts the systems on empty directories, and measures each load on all of them.
   * @param systems quorumlog comes first.
   * @returns the new results.
   */
  async compare(systems: readonly System[], loads: readonly Load[]): Promise<readonly Cell[]> {
    const before = this.cells.length;
    this.disks.push(await probeDisk(this.directory));
    const usable = systems.filter((system) => {
      const missing = system.missing?.();
      if (missing !== undefined) this.skipped.add(`${system.name}: ${missing}`);
      return missing === undefined && loads.some((load) => system.supports?.(load) ?? true);
    });
    // Compilers optimize code after a number of calls, so the heaviest load also warms up the lighter ones.
    const ordered = loads.toSorted((a, b) => b.inFlight - a.inFlight);
    const quiet = usable.filter((system) => !system.isBusyWhenIdle);
    await this.runTogether(quiet, ordered);
    for (const system of usable) if (system.isBusyWhenIdle) await this.runTogether([system], ordered);
    return this.cells.slice(before);
  }

  /** An operation that is faster than the fastest probe of the disk cannot have waited for a sync. */
  checkSynced(cells: readonly Cell[]): void {
    const leastMs = Math.min(...this.disks.map(({ syncP50Ms }) => syncP50Ms));
    for (const cell of cells.filter((one) => isOurs(one) && one.p50Ms < leastMs))
      this.failed.push(
        `${describeLoad(cell)}: p50 ${cell.p50Ms} ms, where the disk alone takes ${leastMs} ms: something is not synced`,
      );
  }

  private async runTogether(systems: readonly System[], loads: readonly Load[]): Promise<void> {
    const root = fs.mkdtempSync(path.join(this.directory, "run-"));
    const entrants: Entrant[] = [];
    try {
      for (const system of systems)
        await this.attempt(system, "starting", async () => {
          entrants.push({ system, running: await system.start(fs.mkdtempSync(`${root}/`)) });
        });
      for (const load of loads)
        await this.measure(
          entrants.filter(({ system }) => system.supports?.(load) ?? true),
          load,
        );
    } finally {
      await Promise.all(entrants.map(({ running }) => running.stop()));
      fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
    }
  }

  private async measure(entrants: readonly Entrant[], load: Load): Promise<void> {
    const { seconds, rounds, warmUpSecondsMax } = this.method;
    type Progress = Entrant & { readonly turns: Turn[]; warmUp?: WarmUp };
    const remaining = new Set<Progress>(entrants.map((entrant) => ({ ...entrant, turns: [] })));
    const each = async (what: string, step: (one: Progress) => Promise<unknown>, reverse = false) => {
      for (const one of reverse ? [...remaining].reverse() : [...remaining])
        if (!(await this.attempt(one.system, `${describeLoad(load)}, ${what}`, () => step(one))))
          remaining.delete(one);
    };
    await each("warm-up", async (one) => {
      if (one.system.warmUp === "cold") return;
      one.warmUp = await warmUp(one.system.warmUp, () => one.running.drive(load, 1), warmUpSecondsMax);
    });
    const takeTurn = async ({ running, turns }: Progress): Promise<void> => {
      await this.flushPageCache();
      turns.push(await running.drive(load, seconds));
    };
    // The order A B, B A cancels a steady drift in the machine's speed.
    for (let at = 0; at < rounds; at++) await each(`round ${at + 1}`, takeTurn, at % 2 === 1);
    await each("results", async ({ system: { name, note }, running, turns, warmUp }) => {
      const totals = totalsOf(turns);
      const more = { ...totals.more, ...(await running.finishLoad?.()) };
      const { version } = running;
      this.cells.push({ name, version, note, ...load, ...totals, more, ...(warmUp && { warmUp }) });
    });
  }

  /** Otherwise the kernel would write one system's unsynced data during the turn of the next. */
  private flushPageCache(): Promise<unknown> {
    return new Promise((resolve) => execFile("sync", ["-f", this.directory], resolve));
  }

  /** A failure is recorded, and does not cost the results of other systems. @returns whether the step succeeded. */
  private async attempt(system: System, what: string, step: () => Promise<unknown>): Promise<boolean> {
    this.status = `${system.name}: ${what}`;
    try {
      await step();
      return true;
    } catch (error) {
      const message = `${this.status}: ${(error as Error).message}`;
      if (isOurs(system)) this.failed.push(message);
      else this.skipped.add(message);
      return false;
    }
  }
}

export function isOurs({ name }: { readonly name: string }): boolean {
  return name.startsWith("quorumlog");
}
