/** Records the steps of a run, and whose they are. */
import { type Micros, second } from "../../../core/base/units.ts";
import { clientName } from "../run/timeline.ts";
import { Queues } from "./queues.ts";
import { type Call, hasFailed, resultOf, type Side, type Step, touched } from "./steps.ts";
import { callFootprint } from "./stores/stand-in.ts";
import type { Footprint, Store } from "./stores/store.ts";
import { sleep, type Task, type Time, until } from "./task.ts";
import { promptPeriodMax, Workers } from "./workers.ts";

/** A worker must poll twice in this time to be noticed. A busy service is watched only for its prompt workers. */
const idleWatchMax: Micros = 125 * second;
const idleStepsMax = 500;
const openPollsMax = 200;
const settleMax: Micros = 30 * second;

export class StepLog {
  /** Since the last `clear`. */
  steps: Step[] = [];
  readonly workers: Workers;
  readonly queues: Queues = new Queues();
  /** One step of each shape that has ever written, other than a worker's routine. */
  readonly writers: Map<string, Step> = new Map();
  /** The shapes of the polls that have ever found something. */
  readonly productive: Set<string> = new Set();
  /** The events of the polls that have found nothing, and of the idle service. */
  readonly idleEvents: WeakSet<object> = new WeakSet();
  onStep: ((step: Step) => void) | undefined;
  private readonly time: Time;
  private readonly stores: readonly Store[];
  private ownerOf: (step: Step) => Side | undefined = () => undefined;
  /** The part of `steps` that is not routine. A poll is added once it has found something. */
  private worked: Step[] = [];
  /** The polls whose results have not been examined, each with the BEGIN before it. They outlast `clear`. */
  private readonly openPolls = new Map<Step, Step | undefined>();
  /** The last poll that may have found only a job of a schedule. It counts once a step follows that is not routine. */
  private doubtful: { readonly poll: Step; readonly begin: Step | undefined } | undefined;
  /** The latest step of each connection. */
  private readonly latest = new Map<string, Step>();

  constructor(time: Time, stores: readonly Store[]) {
    this.time = time;
    this.stores = stores;
    this.workers = new Workers(time);
  }

  /** The steps that a request has caused, directly or through a worker. */
  get work(): readonly Step[] {
    this.examinePolls();
    return this.worked;
  }

  /** From now on, this decides whose a step is. */
  attribute(owner: Side | undefined | ((step: Step) => Side | undefined)): void {
    this.examinePolls();
    this.ownerOf = typeof owner === "function" ? owner : () => owner;
  }

  clear(): void {
    this.examinePolls();
    this.steps = [];
    this.worked = [];
    this.doubtful = undefined;
    this.workers.requests.clear();
  }

  /** Whether it uses anything but the tables of a queue. */
  readonly isBusiness = ({ reads, writes, locks, unknown }: Footprint): boolean =>
    reads.length + writes.length === 0
      ? locks.length > 0 || unknown !== undefined
      : ![...reads, ...writes].every(this.queues.isBookkeeping);

  /** @param text and `values` are not truncated. */
  observe(event: Step["event"], text: string, values: readonly unknown[]): void {
    if (event.host === clientName) return;
    this.examinePolls();
    const connection = event.kind === "statement" ? event.connection : undefined;
    const call = this.describe({ host: event.host, to: event.to, connection, text, values });
    // The gate does not see the statements of SQLite.
    if (call.kind === "sqlite") this.noteArrival(call);
    const isPoll = call.control === undefined && this.workers.isRoutine(call);
    this.queues.learn(call);
    const isOfQueue = touched(call).length > 0 && !this.isBusiness(call);
    const step: Step = Object.assign(call, { event, isPoll, isOfQueue, by: undefined });
    const previous = this.latest.get(step.connection);
    const begin = previous?.control === "begin" ? previous : undefined;
    // Workers and requests begin and end transactions alike, so these belong to the statements between them.
    if (isPoll) {
      this.workers.noteSent(step);
      this.idleEvents.add(event);
      // A connection that has ended leaves its poll without a result.
      for (const [oldest] of this.openPolls.size < openPollsMax ? [] : this.openPolls.entries().take(1))
        this.openPolls.delete(oldest);
      this.openPolls.set(step, begin);
    } else if (step.control === undefined) {
      const { doubtful } = this;
      if (doubtful?.poll.host === step.host && this.workers.requests.size === 0 && this.isBusiness(step)) {
        this.addWork(doubtful.poll, doubtful.begin);
        this.doubtful = undefined;
      }
      this.addWork(step, begin);
      if (step.writes.length > 0 || step.unknown === "writes") this.writers.set(step.shape, step);
    } else if (step.control !== "begin" && previous?.by !== undefined) {
      step.by = previous.by;
      this.worked.push(step);
    }
    if (step.control !== undefined || touched(step).length > 0 || step.by !== undefined)
      this.latest.set(step.connection, step);
    this.steps.push(step);
    this.onStep?.(step);
  }

  noteArrival(call: Call): void {
    this.workers.noteArrival(
      call,
      this.isBusiness(call) && this.worked.every(({ writes }) => writes.length === 0),
    );
  }

  /** @param call one without a connection is an HTTP request. */
  describe(call: {
    readonly host: string;
    readonly to: string;
    readonly connection: string | undefined;
    readonly text: string;
    readonly values: readonly unknown[];
  }): Call {
    const { host, to, connection = `${host} ${to}`, text, values } = call;
    const stores = this.stores.filter(({ target }) => target === to);
    const [store] = stores;
    if (call.connection === undefined || store?.kind === "stand-in")
      return { ...callFootprint(to, text), kind: "http", host, connection };
    const footprints = stores.map((one) => one.footprint(text, values));
    // The lists of a single footprint are shared, because its store may still add to them.
    const all = (name: "reads" | "writes" | "locks"): readonly string[] =>
      footprints.length === 1 ? (footprints[0] as Footprint)[name] : footprints.flatMap((one) => one[name]);
    return {
      shape: text,
      ...footprints[0],
      reads: all("reads"),
      writes: all("writes"),
      locks: all("locks"),
      get unknown() {
        return footprints.find(({ unknown }) => unknown !== undefined)?.unknown;
      },
      kind: store?.kind ?? "sqlite",
      host,
      connection,
    };
  }

  /** Learns which steps occur without a request. @param between runs once each prompt worker has had its first turn. */
  *watchIdle(between: () => Task): Task {
    this.clear();
    const from = this.time.now;
    yield* sleep(this.time, promptPeriodMax);
    yield* between();
    yield* sleep(this.time, promptPeriodMax + second);
    while (this.time.now < from + idleWatchMax && this.steps.length < idleStepsMax)
      yield* sleep(this.time, second);
    this.workers.learn(this.steps);
    for (const { event } of this.steps) this.idleEvents.add(event);
    this.writers.clear();
  }

  /** When the last step ended that was not routine, or now if one is in progress. */
  activeAt(): Micros {
    return this.work.reduce((latest, { event }) => Math.max(latest, event.end?.at ?? this.time.now), 0);
  }

  /** Waits until the service has done nothing but poll for `quiet`. */
  *settle(quiet: Micros, stop: () => boolean = () => false): Task {
    const from = this.time.now;
    const isQuiet = (): boolean => this.time.now >= Math.max(from, this.activeAt()) + quiet;
    yield* until(this.time, settleMax + 3 * quiet, () => stop() || isQuiet());
  }

  private addWork(step: Step, begin: Step | undefined): void {
    step.by = this.ownerOf(step);
    if (begin !== undefined) begin.by = step.by;
    this.worked.push(step);
    this.idleEvents.delete(step.event);
    if (step.isPoll) this.productive.add(step.shape);
  }

  private examinePolls(): void {
    for (const [poll, begin] of this.openPolls) {
      if (poll.event.end === undefined) continue;
      this.openPolls.delete(poll);
      const isMaintenance = this.workers.isSlow(poll) && !this.isBusiness(poll);
      if (isMaintenance || hasFailed(poll) || !this.workers.hasFoundWork(poll) || this.isRepetition(poll))
        continue;
      if (this.workers.findsByItself(poll)) {
        this.doubtful = poll.isBlocking ? this.doubtful : { poll, begin };
        continue;
      }
      // It may have begun to wait long ago.
      if (poll.isBlocking) this.steps = [...this.steps.filter((step) => step !== poll), poll];
      this.addWork(poll, begin);
    }
  }

  /** A worker may list the same rows in every round, and find nothing to do for them. */
  private isRepetition(poll: Step): boolean {
    if (poll.writes.length > 0) return false;
    const since = this.worked.slice(this.worked.findLastIndex(({ writes }) => writes.length > 0) + 1);
    return since.some((step) => step.shape === poll.shape && resultOf(step) === resultOf(poll));
  }
}
