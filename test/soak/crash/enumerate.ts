import { createHash } from "node:crypto";
import { openStore } from "#core/storage/recovery/open-store";
import type { Choices } from "../storage/every-choice.ts";
import { identity } from "../storage/log-script.ts";
import type { MemoryDisk } from "../storage/memory-disk.ts";
import { checkState } from "./check-state.ts";
import { exploreChoices, Xorshift } from "./choices.ts";
import { type ExpectedState, ScriptedLog } from "./scripted-log.ts";
import type { CrashScript } from "./scripts.ts";

/** How thoroughly to explore crash states. */
export interface CrashSettings {
  readonly seed: number;
  /**
   * Number of random orders in which to submit and execute calls, in addition to three fixed orders. With 0,
   * only oldest-first is used.
   */
  readonly orders: number;
  /**
   * A crash with up to this many states is tested exhaustively. Otherwise twice this many states are tested.
   */
  readonly subsetsMax: number;
  /** The same limit for a crash during recovery. */
  readonly recoverySubsetsMax: number;
  /**
   * Also crash the recovery from every killed process's page cache, and from every Nth state. 0 disables
   * this.
   */
  readonly recoveryEvery: number;
}

/** A state that failed a check. */
export interface CrashFailure {
  readonly script: string;
  readonly order: string;
  /** Disk calls executed before the crash. */
  readonly calls: number;
  /** Disk calls executed before a second crash, during recovery. */
  readonly recoveryCalls: number | undefined;
  readonly choices: Choices;
  readonly what: string;
}

/** Statistics over the crash states of one or more scripts. */
export class CrashTally {
  /** Distinct disks. */
  readonly disks: Set<string> = new Set<string>();
  /** Distinct combinations of a disk and its expected contents. Each is opened once. */
  opened = 0;
  /** States visited, including duplicates. */
  met = 0;
  /** Number of crashes that were tested exhaustively, and number that were sampled. */
  whole = 0;
  sampled = 0;
  readonly failures: CrashFailure[] = [];
}

interface Order {
  readonly name: string;
  /** @returns the queue position of the call to execute, or -1 to run the script's next step. */
  next(waiting: number, stepsLeft: number): number;
}

function ordersOf({ seed, orders }: CrashSettings): Order[] {
  const firstSteps = (pick: (waiting: number) => number): Order["next"] => {
    return (waiting, stepsLeft) => (stepsLeft > 0 ? -1 : pick(waiting));
  };
  const all: Order[] = [{ name: "oldest first", next: firstSteps(() => 0) }];
  if (orders > 0) {
    all.push({ name: "newest first", next: firstSteps((waiting) => waiting - 1) });
    all.push({ name: "step by step", next: (waiting, left) => (waiting === 0 && left > 0 ? -1 : 0) });
  }
  for (let n = 0; n < orders; n++) {
    const random = new Xorshift(seed + n);
    const next = (waiting: number, stepsLeft: number): number => {
      const step = stepsLeft > 0 && (waiting === 0 || random.below(4) === 0);
      return step ? -1 : random.below(waiting);
    };
    all.push({ name: `random, seed ${seed + n}`, next });
  }
  return all;
}

/**
 * Crashes one script at every call, in every order. Yields between crashes, so that the caller can do other
 * work.
 */
export function* crashScript(
  script: CrashScript,
  settings: CrashSettings,
  tally: CrashTally,
): Generator<void> {
  const seen = new Set<string>();
  for (const order of ordersOf(settings)) {
    const log = new ScriptedLog(script.options, script.disk?.());
    for (const step of script.before) {
      log.apply(step);
      log.settle();
    }
    let next = 0;
    let before = "";
    for (let calls = 0; ;) {
      const crash = new Crash({ script, order: order.name, calls, log, settings, tally, seen });
      const now = `${changes(log.disk)} ${crash.promise}`;
      if (now !== before) yield* crash.run();
      before = now;
      const { waiting } = log.disk;
      if (waiting === 0 && next === script.steps.length) break;
      const place = order.next(waiting, script.steps.length - next);
      const step = script.steps[next];
      if (place < 0 && step !== undefined) {
        log.apply(step);
        next += 1;
      } else {
        log.execute(place);
        calls += 1;
      }
    }
  }
}

interface CrashPoint {
  readonly script: CrashScript;
  readonly order: string;
  readonly calls: number;
  readonly log: ScriptedLog;
  readonly settings: CrashSettings;
  readonly tally: CrashTally;
  /** Combinations of a disk and its expected contents that were already opened. */
  readonly seen: Set<string>;
}

/** One moment at which the power fails, or the process is killed. */
class Crash {
  private readonly at: CrashPoint;
  private readonly promised: ExpectedState;
  /** A fingerprint of the expected contents: equal strings mean equal expectations. */
  readonly promise: string;
  private readonly random: Xorshift;

  constructor(at: CrashPoint) {
    this.at = at;
    this.promised = at.log.promised;
    const { acked, versions, savedMin, savedMax, stages, trimmed } = this.promised;
    const ends = versions.map((version) => version[version.length - 1]?.chainCrc ?? 0);
    const last = acked[acked.length - 1]?.chainCrc ?? 0;
    this.promise = [acked.length, last, ends, savedMin, savedMax, stages, trimmed].join(";");
    this.random = new Xorshift(at.settings.seed + at.calls);
  }

  *run(): Generator<void> {
    const { log, settings } = this.at;
    const fresh: MemoryDisk[] = [];
    this.explore(log.disk, settings.subsetsMax, undefined, fresh);
    yield;
    // The page cache survives a killed process, and the power may then fail during recovery.
    if (settings.recoveryEvery === 0) return;
    const killed = log.disk.killed();
    if (this.isNew("killed", killed)) yield* this.recover(killed);
    for (let at = 0; at < fresh.length; at += settings.recoveryEvery) {
      const disk = fresh[at];
      if (disk !== undefined) yield* this.recover(disk);
    }
  }

  /** Crashes the recovery of a disk at every call. */
  private *recover(disk: MemoryDisk): Generator<void> {
    const { script, settings } = this.at;
    const nothing = (): void => undefined;
    const copy = disk.killed();
    const events = { synced: nothing, saved: nothing, failed: nothing };
    openStore(copy, script.options, () => identity, events, nothing);
    let before = changes(copy);
    for (let calls = 1; copy.step(); calls++) {
      const now = changes(copy);
      if (now === before) continue;
      before = now;
      this.explore(copy, settings.recoverySubsetsMax, calls, undefined);
      yield;
    }
  }

  private explore(
    disk: MemoryDisk,
    subsetsMax: number,
    recoveryCalls: number | undefined,
    fresh: MemoryDisk[] | undefined,
  ): void {
    const { tally } = this.at;
    const whole = exploreChoices(
      (choose, made) => {
        const after = disk.crashed(choose);
        tally.met += 1;
        if (!this.isNew("crashed", after)) return;
        fresh?.push(after);
        this.open(after, made, recoveryCalls);
      },
      subsetsMax,
      this.random,
    );
    if (whole) tally.whole += 1;
    else tally.sampled += 1;
  }

  private isNew(how: "crashed" | "killed", disk: MemoryDisk): boolean {
    const { tally, seen } = this.at;
    const digest = digestOf(disk);
    tally.disks.add(digest);
    const key = `${how} ${digest} ${this.promise}`;
    if (seen.has(key)) return false;
    seen.add(key);
    return true;
  }

  private open(disk: MemoryDisk, choices: Choices, recoveryCalls: number | undefined): void {
    const { script, order, calls, log, tally } = this.at;
    tally.opened += 1;
    try {
      checkState(disk.killed(), script.options, this.promised, log);
    } catch (error) {
      const what = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
      tally.failures.push({
        script: script.name,
        order,
        calls,
        recoveryCalls,
        choices: choices.slice(),
        what,
      });
    }
  }
}

/** How many calls may have changed what is on the disk. */
function changes(disk: MemoryDisk): number {
  return disk.done.reduce((sum, { kind }) => sum + (kind === "read" || kind === "other" ? 0 : 1), 0);
}

function digestOf(disk: MemoryDisk): string {
  const hash = createHash("sha1");
  for (const name of disk.files()) {
    const content = disk.content(name);
    hash.update(`${name} ${content.length}\n`).update(content);
  }
  return hash.digest("base64");
}
