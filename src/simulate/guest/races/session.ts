/** Joins a search for races to the run that it takes place in. */
import type { Guest } from "../guest.ts";
import type { RacePlan, RaceProgress, RunOutcome } from "../protocol.ts";
import type { ClientMachine } from "../run/client.ts";
import type { RunState } from "../run/run-state.ts";
import type { Supervisor } from "../run/supervisor.ts";
import { clientName } from "../run/timeline.ts";
import { Background } from "./background.ts";
import { Budget } from "./budget.ts";
import type { Context } from "./context.ts";
import { Data } from "./data.ts";
import { Gate } from "./gate.ts";
import { SearchedJobsClient } from "./jobs/client.ts";
import { Search } from "./search.ts";
import { Secrets } from "./secrets.ts";
import { Service } from "./service.ts";
import { StepLog } from "./step-log.ts";
import { StoreError } from "./stores/store.ts";
import { resultOf, sleep, startTask, type Task } from "./task.ts";
import { Timers } from "./timers.ts";
import { Unrestored } from "./unrestored.ts";

/** What a service does right after it has begun to listen is not background work. */
const startUpMicros = 2_000_000;

export class RaceSession {
  readonly gate: Gate;
  readonly data: Data;
  hasStarted = false;
  private readonly run: RunState;
  private readonly plan: RacePlan;
  private readonly onProgress: (progress: RaceProgress) => void;
  private readonly secrets = new Secrets();
  private readonly budget: Budget;
  private readonly timers: Timers;
  private readonly unrestored: Unrestored;
  /** Set once the script has succeeded. */
  private searching: Context | undefined;

  constructor(run: RunState, plan: RacePlan, onProgress: (progress: RaceProgress) => void) {
    this.run = run;
    this.plan = plan;
    this.onProgress = onProgress;
    this.data = new Data(run);
    this.budget = new Budget(plan.budgetMs);
    this.timers = new Timers(run);
    this.unrestored = new Unrestored(run, (host, path) => this.data.isSqliteFile(host, path));
    this.gate = new Gate((timer) => this.timers.add(timer), this.unrestored);
  }

  /** Gives a new process what `quorumlog/bullmq` looks for. See src/prod/clients/jobs/race-search.ts. */
  spawned(guest: Guest): void {
    const value = {
      opening: (directory: string | undefined) => this.unrestored.openingJobs(guest, directory),
      connect: (cluster: string) =>
        new SearchedJobsClient(this.run, guest, this.data.jobs.clusterOf(cluster)),
    };
    Object.defineProperty(guest.realm.global, Symbol.for("quorumlog.raceSearch"), { value });
  }

  /** Called after the setup, in place of the client. */
  start(machine: ClientMachine, supervisors: ReadonlyMap<string, Supervisor>): void {
    this.hasStarted = true;
    startTask(this.run, this.search(machine, supervisors));
  }

  /** @returns whether the search takes over, and starts the host again. */
  hostExited(host: string, how: string): boolean {
    const { searching } = this;
    if (searching?.service.includes(host) !== true) return false;
    searching.service.exited(host);
    searching.exits.push(`${host} ${how}`.replace(/\.?$/, "."));
    return true;
  }

  /** The timeline of a search that has completed is of no use, and neither are the polls of its workers. */
  withoutCredentials(outcome: RunOutcome): RunOutcome {
    const { secrets } = this;
    const isNews = (event: object): boolean => this.gate.search?.log.idleEvents.has(event) !== true;
    const timeline = outcome.failure === undefined ? [] : outcome.timeline.filter(isNews);
    // The requests of the setup were not recorded.
    for (const event of timeline)
      if (event.kind === "http") for (const part of [event, event.response ?? event]) secrets.learn(part);
    return {
      ...outcome,
      timeline: secrets.masked(timeline),
      failure: secrets.masked(outcome.failure),
      decisions: [],
    };
  }

  private *search(machine: ClientMachine, supervisors: ReadonlyMap<string, Supervisor>): Task {
    const { run, data, gate, secrets, budget, timers, unrestored } = this;
    const service = new Service(run, supervisors, yield* resultOf<Guest>(machine.startIdle));
    const log = new StepLog(run, data.stores);
    const background = new Background(run, log);
    const context: Context = {
      run,
      machine,
      service,
      data,
      gate,
      log,
      background,
      secrets,
      budget,
      timers,
      unrestored,
      exits: [],
    };
    let sentVersion = 0;
    const search: Search = new Search(context, this.plan, () => {
      const { findings, ...counts } = search.result;
      this.onProgress(
        secrets.masked(search.findingsVersion === sentVersion ? counts : { ...counts, findings }),
      );
      sentVersion = search.findingsVersion;
    });
    try {
      yield* sleep(run, startUpMicros);
      yield* data.open(supervisors, () => service.kill());
      gate.search = context;
      unrestored.isStarting = () => service.isStarting;
      unrestored.isWatching = true;
      run.timeline.onCall = (...call) => log.observe(...call);
      const failure = yield* search.run(() => {
        this.searching = context;
      });
      if (failure !== undefined) return run.fail(failure.kind, clientName, failure.message, failure.detail);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      search.error = `It cannot read or restore the data: ${error.message}`;
    }
    run.returned = { value: secrets.masked(search.result), at: run.now };
  }
}
