/** The long timers of the service. They reveal work that begins too late, or recurs too seldom, to be recorded. */
import { basename } from "node:path";
import { getCallSites } from "node:util";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import type { StartedTimer } from "../net/interceptor.ts";
import type { RunState } from "../run/run-state.ts";
import type { Gaps } from "./gaps.ts";
import { serviceHostsOf } from "./service.ts";

interface Timer extends StartedTimer {
  readonly startedAt: Micros;
  /** The innermost calls that started it. Equal for the rounds of a loop. */
  readonly origin: string;
  /** The file of the innermost call. */
  readonly file: string;
}

/** Their timers say little about the period of a schedule, because they may tick more often. */
const scheduler =
  /\/node_modules\/(node-cron|cron|croner|node-schedule|long-timeout|toad-scheduler|@breejs\/later)\//;
const framesMax = 12;
const originFrames = 3;

export class Timers {
  /** Cleared once the script has been recorded. */
  isWatching = true;
  private readonly run: RunState;
  /** Those of the service's own code, since the last call of a `note` method. */
  private started: Timer[] = [];
  private readonly schedulers = new Set<string>();
  /** The origins of the timers that the service starts without a request. */
  private idleOrigins: ReadonlySet<string> = new Set();
  /** What the timers may hide. */
  private readonly missed = new Map<string, string>();

  constructor(run: RunState) {
    this.run = run;
  }

  /** Call it from the code that starts the timer, because it reads the stack. */
  add(timer: StartedTimer): void {
    if (!this.isWatching || timer.delayMs * millisecond < second) return;
    if (!serviceHostsOf(this.run).some(({ name }) => name === timer.host)) return;
    const stack = getCallSites(framesMax);
    const isOfNode = ({ scriptName }: { scriptName: string }): boolean => !/^(file:)?\//.test(scriptName);
    const callers = stack.slice(stack.findIndex(isOfNode)).filter((frame) => !isOfNode(frame));
    const file = callers[0]?.scriptName;
    const name = scheduler.exec(file ?? "")?.[1];
    if (name !== undefined) this.schedulers.add(name === "long-timeout" ? "node-schedule" : name);
    // Libraries start many timers for timeouts and for their own upkeep.
    if (file === undefined || file.includes("/node_modules/")) return;
    const origin = callers
      .slice(0, originFrames)
      .map(({ scriptName, lineNumber, columnNumber }) => `${scriptName}:${lineNumber}:${columnNumber}`)
      .join(" ");
    this.started.push({ ...timer, startedAt: this.run.now, origin, file: basename(file) });
  }

  /** Call it after the idle service has been watched. @param periodMax of the work that has been noticed meanwhile. */
  noteIdle(periodMax: Micros): void {
    this.idleOrigins = new Set(this.started.map(({ origin }) => origin));
    const limit = Math.floor(periodMax / (10 * second)) * 10;
    for (const timer of this.takePending().filter(({ delayMs }) => delayMs * millisecond > periodMax))
      this.missed.set(
        `the work of ${describe(timer)}`,
        `If it uses the data, shorten it to ${limit} s or less for the test.`,
      );
  }

  /** Call it after the work of a request has been recorded. @param pauseMax the longest pause that was waited for. */
  noteRequest(route: string, sentAt: Micros, pauseMax: Micros): void {
    for (const timer of this.takePending())
      if (timer.startedAt >= sentAt && !this.idleOrigins.has(timer.origin))
        this.missed.getOrInsert(
          `the work of ${describe(timer)}`,
          `${route} starts it. If it uses the data, shorten it to less than ${pauseMax / second} s for the test.`,
        );
  }

  addGapsTo(gaps: Gaps): void {
    for (const [subject, reason] of this.missed) gaps.add(subject, reason);
    for (const name of this.schedulers) gaps.addSchedule(`slow schedules of ${name}`);
  }

  private takePending(): Timer[] {
    return this.started.splice(0).filter(({ isPending }) => isPending());
  }
}

function describe({ delayMs, file }: Timer): string {
  const seconds = Math.round(delayMs / 1_000);
  return `a timer of ${seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`} in ${file}`;
}
