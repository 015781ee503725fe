/** The recordings of the script. A new one renews what has expired, and what the service keeps in memory. */
import { type Micros, second } from "../../../core/base/units.ts";
import { allStepsOf } from "./aftermath.ts";
import { Caches, findCaches } from "./caches.ts";
import type { Context } from "./context.ts";
import { changedRows, type State, tablesOf } from "./data.ts";
import { changedColumns } from "./effects.ts";
import { findSlowWork, postponementOf } from "./late-work.ts";
import { Postponement } from "./postponement.ts";
import { type Recorded, Recorder, type ScriptFailure } from "./recorder.ts";
import { renewedTables } from "./renewals.ts";
import { type Schedule, schedulesIn } from "./schedules.ts";
import { quietMin, type Step } from "./steps.ts";
import type { Row } from "./stores/store.ts";
import { sleep, type Task } from "./task.ts";

const strayWorkWithin: Micros = 30 * second;

export class Recordings {
  /** The first recording, which is complete, and the one in use, which may have been stopped early. */
  script: readonly Recorded[] = [];
  current: readonly Recorded[] = [];
  /** These three are derived from `current`. */
  postponement: Postponement = new Postponement([]);
  caches: Caches = new Caches([], new Set());
  renewed: readonly string[] = [];
  /** Both are derived from `script`. The background tables are those that only the idle service writes. */
  cacheTables: ReadonlySet<string> = new Set();
  background: ReadonlySet<string> = new Set();
  /** The columns of the other tables that the idle service changes again and again. */
  tickingColumns: ReadonlySet<string> = new Set();
  /** The tables that work has written long after the last response, so that its request is unknown. */
  strayTables: readonly string[] = [];
  schedules: readonly Schedule[] = [];
  /** How many requests may have slow work that the budget has left no time to look for. */
  unexplored = 0;
  private readonly context: Context;
  private origin: State = new Map();

  constructor(context: Context) {
    this.context = context;
  }

  /** @param hasSucceeded called as soon as the script has. */
  *recordFirst(hasSucceeded: () => void): Task<ScriptFailure | undefined> {
    const { run, data, log, timers, unrestored } = this.context;
    const [beforeIdle, idleFrom] = [yield* data.capture(), run.now];
    let early = beforeIdle;
    yield* log.watchIdle(function* () {
      early = yield* data.capture();
    });
    timers.noteIdle((run.now - idleFrom) / 2);
    unrestored.noteIdle();
    this.origin = yield* data.capture();
    this.schedules = yield* schedulesIn(data.stores);
    log.queues.scheduled = new Set(this.schedules.flatMap(({ queue }) => queue ?? []));
    const recording = yield* new Recorder(this.context).record();
    timers.isWatching = false;
    if (!Array.isArray(recording)) return this.explained(recording);
    hasSucceeded();
    this.script = recording;
    log.workers.shapesOfWork = new Set(recording.flatMap(allStepsOf).map(({ shape }) => shape));
    const stray = yield* this.watchStrayWork();
    yield* data.generateIdsFor("replaying");
    this.cacheTables = yield* findCaches(this.context, recording);
    this.unexplored = yield* findSlowWork(this.context, recording);
    this.use(recording);
    const steps = recording.flatMap(allStepsOf);
    const isUnexplained = ({ shape }: Step): boolean => steps.every((step) => step.shape !== shape);
    this.strayTables = [...new Set(stray.filter(isUnexplained).flatMap(({ writes }) => writes))];
    const written = new Set(steps.flatMap(({ writes }) => writes));
    const changed = tablesOf(changedRows(beforeIdle, this.origin)).values();
    this.background = new Set(
      changed.filter((table) => !written.has(table) && !log.queues.isBookkeeping(table)),
    );
    const lists = [changedRows(beforeIdle, early), changedRows(early, this.origin)].map((changes) => {
      const isShared = ({ table }: Row): boolean => written.has(table) && !log.queues.isBookkeeping(table);
      return changedColumns({
        removed: changes.removed.filter(isShared),
        added: changes.added.filter(isShared),
      });
    });
    this.tickingColumns = lists.reduce((one, other) => one.intersection(other));
    return undefined;
  }

  /** Records so many requests. @returns whether the script has sent the same ones as before. */
  *recordAgain(count: number): Task<boolean> {
    const { data, service, log, background } = this.context;
    yield* background.flush(quietMin);
    yield* service.start();
    yield* data.restore(this.origin);
    service.kill();
    yield* service.start();
    yield* log.settle(quietMin);
    yield* data.restore(this.origin);
    yield* data.generateIdsFor("recording");
    const recording = yield* new Recorder(this.context).record(count);
    yield* data.generateIdsFor("replaying");
    const isAlike = ({ index, request, status }: Recorded): boolean =>
      request.method === this.script[index]?.request.method && status === this.script[index].status;
    if (!Array.isArray(recording) || recording.length < count || !recording.every(isAlike)) return false;
    const hadSlowWork = ({ index }: Recorded): boolean => this.script[index]?.work.slow !== undefined;
    if ((yield* findSlowWork(this.context, recording, hadSlowWork)) > 0) return false;
    this.use(recording);
    return true;
  }

  /** Tables that the script has created remain, which may keep it from running again. Its first recording is still valid. */
  *recordAll(): Task {
    if (!(yield* this.recordAgain(this.script.length))) this.use(this.script);
  }

  private *watchStrayWork(): Task<Step[]> {
    const { run, log } = this.context;
    log.clear();
    yield* sleep(run, strayWorkWithin);
    return log.work.some(({ isPoll }) => isPoll) ? [] : log.work.filter(log.isBusiness);
  }

  private use(recording: readonly Recorded[]): void {
    this.current = recording;
    this.postponement = postponementOf(this.context, recording);
    this.caches = new Caches(recording, this.cacheTables);
    this.renewed = [...renewedTables(recording)];
  }

  private explained(failure: ScriptFailure): ScriptFailure {
    const { workers, writers, isBusiness } = this.context.log;
    const slow = workers
      .pollsAfter([...writers.values()])
      .find(({ step }) => workers.isSlow(step) && isBusiness(step));
    if (slow === undefined) return failure;
    const hint = `A worker polls only every ${Math.round(slow.period / second)} s, and the search does not wait for it. If the script needs its result, let the script wait.`;
    return { ...failure, detail: `${failure.detail}\n${hint}`.trim() };
  }
}
