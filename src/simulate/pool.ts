/** The child processes of all `simulate` calls. Idle ones are reused, and exit with this process. */

import * as os from "node:os";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { WorkerPool } from "../prod/platform/process/worker-pool.ts";
import { Child, type Reply } from "./child.ts";
import type { ChildRequest, Query, RaceProgress } from "./guest/protocol.ts";
import { selfTestFailure, untestedVersion } from "./node-version.ts";
import { remedyFor } from "./remedies.ts";
import { OptionError } from "./values.ts";

export interface Launch {
  /** For Node.js. A child is reused only with the same ones. */
  readonly flags: readonly string[];
  /** Raises the limit on concurrent runs, which is otherwise the number of cores. */
  readonly jobs: number;
  readonly onProgress?: (progress: RaceProgress) => void;
}

/** The simulator does not work on this version of Node.js. */
export class SelfTestError extends Error {}

/** A `check` that takes longer may be waiting for another simulation, so it stops counting as a concurrent run. */
const judgeCountsForMs = 1_000;
const pools = new Map<string, WorkerPool<Child>>();
const waiting = new Set<() => void>();
let running = 0;
let hasWarned = false;

/** Sends a query to the databases of the run that has just ended. Only one may be in flight. */
export type Ask = (query: Query) => Promise<Reply>;

/**
 * @param judge has the child to itself until it resolves.
 * @throws if the self-test fails or a database cannot start, or with the signal's reason.
 */
export async function runInChild<Verdict extends object>(
  request: ChildRequest,
  launch: Launch,
  signal: AbortSignal,
  judge: (reply: Reply, ask: Ask) => Promise<Verdict>,
): Promise<Verdict> {
  const key = launch.flags.join(" ");
  const pool = pools.getOrInsertComputed(key, () => new WorkerPool(() => new Child(launch.flags)));
  for (;;) {
    while (running >= Math.max(launch.jobs, os.availableParallelism())) await vacancy(signal);
    signal.throwIfAborted();
    const verdict = await pool.use(async (child) => {
      running += 1;
      let isCounted = true;
      const vacate = (): void => {
        if (isCounted) running -= 1;
        isCounted = false;
        // By then, this child is idle again unless it is still being judged.
        setImmediate(wakeWaiting);
      };
      let slowJudge: NodeJS.Timeout | undefined;
      try {
        if (!child.isTested) await awaitSelfTest(child, signal);
        const reply = await child.reply(request, signal, launch.onProgress);
        if (!isReusable(reply)) child.kill();
        if (reply.type === "setup")
          throw new OptionError(
            reply.feature === undefined ? reply.message : `${reply.message}. ${remedyFor(reply.feature)}`,
          );
        slowJudge = setTimeout(vacate, judgeCountsForMs);
        return reply.type === "stale" ? undefined : await judge(reply, (query) => child.reply(query, signal));
      } finally {
        clearTimeout(slowJudge);
        vacate();
      }
    });
    if (verdict !== undefined) return verdict;
  }
}

function wakeWaiting(): void {
  for (const wake of [...waiting]) wake();
}

function isReusable(reply: Reply): boolean {
  if (reply.type !== "outcome") return false;
  const { kind, detail = "" } = reply.outcome.failure ?? {};
  // After a failure of the simulator itself, the state of its process is unknown. A module that is missing now
  // would stay missing in its caches.
  return kind !== "simulator" && !detail.includes("MODULE_NOT_FOUND");
}

/** Ends the idle children that have these flags. */
export function closeChildren({ flags }: Launch): void {
  for (const child of pools.get(flags.join(" "))?.idle ?? []) child.kill();
}

function vacancy(signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  return new Promise((resolve) => {
    const wake = (): void => {
      waiting.delete(wake);
      signal.removeEventListener("abort", wake);
      resolve();
    };
    waiting.add(wake);
    signal.addEventListener("abort", wake);
  });
}

async function awaitSelfTest(child: Child, signal: AbortSignal): Promise<void> {
  const reply = await child.reply(undefined, signal);
  if (reply.type === "error" || reply.type === "death") {
    child.kill();
    const detail =
      reply.type === "error" ? reply.detail : `Its process ended (${reply.how}).\n${reply.stderr}`;
    throw new SelfTestError(selfTestFailure(process.versions.node, detail));
  }
  const warning = hasWarned ? undefined : untestedVersion(process.versions.node);
  hasWarned = true;
  if (warning !== undefined) process.emitWarning(warning, "SimulationWarning");
  child.isTested = true;
}
