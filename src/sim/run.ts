import { AssertionError, assertions } from "../core/base/assert.ts";
import { type GroupId, groupId, type NodeId } from "../core/base/brand.ts";
import { pageSizes } from "../core/base/page-size.ts";
import { type Micros, millisecond, second } from "../core/base/units.ts";
import type { Report, Violation } from "./engine/checker.ts";
import { loadOf, scenarioOf, settingsOf } from "./engine/effective.ts";
import { FaultBudget } from "./engine/fault-budget.ts";
import type { History } from "./engine/history.ts";
import { Nemesis } from "./engine/nemesis.ts";
import type {
  RunOptions,
  RunResult,
  RunViolation,
  Scenario,
  Verdict,
  WorkloadPort,
} from "./engine/scenario.ts";
import { ServiceRun } from "./engine/service-run.ts";
import { drawGroups, drawNodes } from "./engine/topology.ts";
import { workloadWorld } from "./engine/workload-world.ts";
import type { NemesisFault } from "./faults/catalogue.ts";
import { parseOverrides } from "./faults/overrides.ts";
import { startFaults } from "./faults/plan.ts";
import { addAliasKeys, checkerAliases, withStandardKeys } from "./faults/released-names.ts";
import { drawSettings, type FaultSettings, healSettings } from "./faults/settings.ts";
import { AnsweredCalls, busyFor, followWithin } from "./models/log/answered-calls.ts";
import { checkActions } from "./models/log/checker/actions.ts";
import { allCheckers, type Checkers } from "./models/log/checker/all.ts";
import { progressWithin } from "./models/log/checker/liveness/liveness.ts";
import { majorityWithin } from "./models/log/checker/liveness/majority-makes-progress.ts";
import { tailsWithin } from "./models/log/checker/liveness/tails-catch-up.ts";
import { Cluster } from "./models/log/cluster.ts";
import { coreNode } from "./models/log/core-node.ts";
import { DiskOracle } from "./models/log/disk-oracle.ts";
import { FaultyMinority } from "./models/log/faulty-minority.ts";
import { failLastReads } from "./models/log/last-errors.ts";
import { planQuiet } from "./models/log/quiet.ts";
import { Settled } from "./models/log/settled.ts";
import { Situations } from "./models/log/situations.ts";
import { UnhealedMinority } from "./models/log/unhealed-minority.ts";
import { createWorkload } from "./models/log/workload/workload.ts";
import { SeededRandom } from "./world/random.ts";
import { World } from "./world/world.ts";

/** Counts occurrences by name. */
class Tally<Name extends string> {
  private readonly counts = new Map<Name, number>();

  count(name: Name): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  /** The nonzero counts. */
  get counted(): Readonly<Partial<Record<Name, number>>> {
    return Object.fromEntries(this.counts) as Partial<Record<Name, number>>;
  }
}

/** How often the phases after the faults check whether they are complete. */
const pollEvery: Micros = 20 * millisecond;
/** The time limit for the final read, and again for convergence. */
const finishWithin: Micros = 10 * second;
/** Paused clients stay paused until all members have converged, which must happen without a new append. */
const quietWithin: Micros = 8 * second;

type Phase = "faults" | "majority" | "quiet" | "progress" | "busy" | "finish" | "watch" | "settle" | "over";

/** One simulation in progress. Call `advance` until it returns true, then call `result`. */
export class SimRun {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly duration: Micros;
  readonly settings: Readonly<FaultSettings>;
  readonly world: World<FaultSettings>;
  readonly cluster: Cluster;
  /** Called inside the turn that violates a property. */
  onViolation: (() => void) | undefined;
  private readonly options: RunOptions;
  private readonly groups: readonly GroupId[];
  private readonly nemesis: Nemesis;
  private readonly checkers: Checkers;
  private readonly situations: Situations;
  private readonly injections = new Tally<NemesisFault>();
  private readonly workload: WorkloadPort;
  private readonly service: ServiceRun;
  private readonly answeredCalls: AnsweredCalls;
  private readonly settled: Settled;
  private readonly missing: UnhealedMinority;
  /** By this time, every connection or dial that stalled during the faults has timed out. */
  private timeoutsExpiredAt: Micros = Number.POSITIVE_INFINITY;
  private phase: Phase = "faults";
  private quiet = false;
  private deadline: Micros;
  private isPastHalfway = false;
  /** When the phase is polled next. It does not depend on how the run is sliced. */
  private pollAt: Micros;
  private finished = false;
  private elections = 0;
  private verdict: Verdict = "pass";
  private violation: RunViolation | undefined;

  /** @throws SettingError for an unknown or invalid override. */
  constructor(requested: Scenario, seed: number, options: RunOptions = {}) {
    const scenario = scenarioOf(requested, seed, options.nodes);
    this.scenario = scenario;
    this.seed = seed;
    this.options = options;
    this.duration = options.duration ?? scenario.duration;
    this.deadline = this.duration;
    this.pollAt = this.duration;
    const random = new SeededRandom(seed);
    const overrides = parseOverrides(options.overrides ?? {});
    const drawn = options.settings ?? settingsOf(scenario, random);
    this.settings = addAliasKeys(drawSettings(withStandardKeys(drawn), random, overrides));
    const { decisions } = options;
    this.world = new World({
      seed,
      settings: addAliasKeys({ ...this.settings }),
      recording: decisions !== undefined,
      replay: decisions === "record" ? undefined : decisions,
      faultKinds: options.faultKinds,
    });
    const nodes = options.nodes ?? drawNodes(scenario, random);
    this.groups = Array.from({ length: drawGroups(scenario, random) }, (_, i) => groupId(`g${i}`));
    const budget = new FaultBudget(
      scenario.budget,
      nodes,
      (node) => this.cluster.isWhole(node),
      (node) => this.checkers.model.countsOn(node) && !this.cluster.seconds.mayLoseVote(node),
    );
    const report: Report = { fail: (violation) => this.failed(violation) };
    this.cluster = new Cluster(this.world, {
      report,
      budget,
      nodes,
      joiners: scenario.joiners ?? 0,
      groups: this.groups,
      createNode: options.createNode ?? coreNode,
    });
    const { world, cluster } = this;
    this.service = new ServiceRun(scenario, { world, cluster, random, report, roles: options.roles });
    const topology = { ...cluster.topology, others: this.service.voters, observers: this.service.observers };
    this.checkers = allCheckers(report, topology, new DiskOracle(cluster));
    this.situations = new Situations(this.checkers.model);
    this.world.trace.add(this.situations);
    for (const checker of this.checkers.all) this.world.trace.add(checker);
    // Another implementation of the node has other files and frames.
    if (options.createNode === undefined)
      checkActions(report, this.checkers.model, world, (node) => cluster.diskOf(node));
    this.nemesis = new Nemesis(this.world, this.cluster, {
      duration: this.duration,
      crashWithin: scenario.crashWithin,
      budgetOf: (node) => this.service.budgetOf(node) ?? budget,
      competitor: (objects) => this.service.competitor(objects),
      serviceVoters: this.service.voters,
    });
    this.world.trace.add({
      kinds: ["role"],
      onEvent: (event) => {
        if (event.kind === "role" && event.role === "leader") this.elections += 1;
      },
    });
    if (options.listener !== undefined) this.world.trace.listen(options.listener);
    const load = loadOf(scenario, this.settings);
    const clientsWorld = workloadWorld(this.world, this.cluster, report);
    this.workload = (options.createWorkload ?? createWorkload)(clientsWorld, load);
    this.nemesis.clients = this.workload;
    this.settled = new Settled(this.checkers.model, this.cluster);
    this.missing = new UnhealedMinority(this.world, this.cluster, budget);
    const latencyMax = this.settings["network.latencyMax"];
    this.answeredCalls = new AnsweredCalls(this.workload, this.groups, this.settled, latencyMax);
    this.guard(() => this.begin());
  }

  /** The group names, for the header of a trace file. */
  get groupNames(): readonly GroupId[] {
    return this.groups;
  }

  /** The client operations so far, one history per group. */
  get histories(): readonly History[] {
    return [...this.workload.histories, ...this.service.histories];
  }

  get over(): boolean {
    return this.phase === "over";
  }

  /** Simulated time so far. */
  get now(): Micros {
    return this.world.scheduler.now;
  }

  /**
   * Executes at most `eventsMax` events. With `eventsMax` 1, it also returns after each call into the
   * workload, even if no event caused it.
   * @returns whether the run is over.
   */
  advance(eventsMax: number = Number.POSITIVE_INFINITY): boolean {
    const { scheduler } = this.world;
    const last = scheduler.events + eventsMax;
    while (!this.over && scheduler.events < last) {
      const stop = this.guard(() => scheduler.run(this.pollAt, last - scheduler.events));
      // The determinism check stops the second run at the first difference.
      if (stop === "stopped") return true;
      if (stop === "stuck") {
        this.end("liveness", {
          checker: "liveness",
          message: "time has stopped advancing: too many events at one instant",
          explanation: `A process keeps scheduling events at ${this.now} us.`,
        });
      } else if (stop !== undefined && stop !== "slice" && !this.over) {
        this.guard(() => this.poll());
        this.pollAt = Math.min(this.deadline, this.now + pollEvery);
        if (eventsMax === 1) return this.over;
      }
    }
    return this.over;
  }

  /** The result. Call it when the run is over. */
  result(): RunResult {
    const { violation } = this;
    const base = {
      scenario: this.scenario.name,
      seed: this.seed,
      verdict: this.verdict,
      simulatedMicros: this.now,
      events: this.world.scheduler.events,
      acked: this.workload.acked + this.service.acked,
      elections: this.elections,
      faults: Object.fromEntries([...this.world.faults].sort(([a], [b]) => (a < b ? -1 : 1))),
      traceHash: this.world.hash.digest(),
      settings: this.settings,
      nodes: this.cluster.nodes.length,
      machines: this.cluster.machines.length,
      roles: this.service.counts,
      situations: this.situations.counted,
      disturbances: addAliasKeys({ ...this.injections.counted }),
      atEnd: this.settled.nodesAtEnd(),
    };
    const withDecisions =
      this.options.decisions === undefined ? base : { ...base, decisions: this.world.decisions.made };
    return violation === undefined ? withDecisions : { ...withDecisions, violation };
  }

  private begin(): void {
    for (const node of this.cluster.machines) this.cluster.start(node);
    this.workload.start();
    this.service.start(this.nemesis);
    startFaults(
      this.nemesis,
      withStandardKeys(this.scenario.disturbances ?? {}),
      (name) => this.injections.count(name),
      this.scenario.restrictFault,
    );
    this.scenario.nemesis?.(this.nemesis);
    if (this.scenario.hasFaultyMinority === true) {
      const report: Report = { fail: (violation) => this.failed(violation) };
      return new FaultyMinority(this.nemesis, this.checkers.model, this.workload, report).start();
    }
    if (this.scenario.budget === "unrestricted") return;
    planQuiet(this.world, this.duration, () => {
      this.quiet = true;
      this.service.isQuiet = true;
      this.nemesis.pauseClientsIndefinitely();
    });
  }

  /** Checks whether the current phase has completed or timed out. */
  private poll(): void {
    const due = this.now >= this.deadline;
    const unanswered = this.answeredCalls.overdue(this.now);
    if (unanswered !== undefined) return this.end("liveness", unanswered);
    // A membership change can complete after the faults have ended.
    if (this.phase !== "faults") this.avoid(this.phase === "majority" ? this.missing.missing : []);
    if (this.phase === "faults") {
      if (due) this.heal();
    } else if (this.phase === "majority") this.pollMajority(due);
    else if (this.phase === "quiet") this.pollQuiet(due);
    else if (this.phase === "progress") this.pollProgress(due);
    else if (this.phase === "busy") {
      if (this.now >= this.timeoutsExpiredAt && this.answeredCalls.begins(this.now))
        this.enter("busy", busyFor);
      else if (due) this.finish();
    } else if (this.phase === "finish") {
      if (this.finished) this.pollTails(false);
      else if (due) this.stalled(`the final reads did not complete: ${this.workload.waitingFor()}`);
    } else if (this.phase === "watch") this.pollTails(due);
    else if (this.phase === "settle") this.pollQuiescence(due);
  }

  private enter(phase: Phase, within: Micros): void {
    this.phase = phase;
    this.deadline = this.now + within;
    this.isPastHalfway = false;
  }

  private heal(): void {
    this.nemesis.end();
    healSettings(this.world.settings);
    this.cluster.heal();
    failLastReads(this.world, this.cluster);
    // If clients are paused, skip the majority phase: that run tests convergence without new appends.
    if (this.quiet || !this.missing.begin()) return this.allHealed();
    this.workload.patient?.(true);
    this.avoid(this.missing.missing);
    this.checkers.majority.begins(this.now, this.missing);
    this.enter("majority", majorityWithin);
  }

  private avoid(nodes: readonly NodeId[]): void {
    this.workload.avoid?.([...this.settled.outsiders, ...nodes]);
  }

  private pollMajority(due: boolean): void {
    const { histories } = this.workload;
    if (this.reachesHalfway(majorityWithin) && this.checkers.majority.lacksAppendCall(histories))
      this.workload.appendNow?.();
    if (due) this.checkers.majority.overdue(this.now, histories);
    else if (!this.checkers.majority.isOver(this.now, histories)) return;
    if (this.over) return;
    this.missing.end();
    this.workload.patient?.(false);
    this.allHealed();
  }

  private allHealed(): void {
    this.timeoutsExpiredAt = this.now + this.world.settings["network.timeout"];
    this.avoid([]);
    this.checkers.liveness.healed(this.now);
    this.world.trace.fault("", "healed", "");
    if (!this.quiet) return this.enter("progress", progressWithin);
    this.enter("quiet", quietWithin);
    this.pollQuiet(false);
  }

  /** The effects of lost messages must be repaired even though nothing new is appended. */
  private pollQuiet(due: boolean): void {
    const settled = this.settled.isSettled();
    if (!settled && !due) return;
    if (!settled && !this.settled.anyMemberUnavailable()) {
      // Appends that the clients queued before their pause can keep a slow group busy past the deadline.
      const lastAppends = this.workload.histories.map(
        ({ group }) => this.checkers.applied.of(group).lastDataAt,
      );
      this.deadline = Math.max(0, ...lastAppends) + quietWithin;
      if (this.now >= this.deadline)
        this.stalled("the members did not converge while no entries were appended");
      return;
    }
    this.workload.pause?.(false);
    this.checkers.liveness.healed(this.now);
    this.enter("progress", progressWithin);
  }

  private pollProgress(due: boolean): void {
    const { histories } = this.workload;
    if (this.scenario.budget === "unrestricted" || this.checkers.liveness.progressed(histories)) {
      if (this.scenario.budget === "unrestricted") this.finish();
      else this.enter("busy", Math.max(0, this.timeoutsExpiredAt - this.now) + followWithin);
    } else if (due) {
      this.checkers.liveness.overdue(this.now, histories);
      if (!this.over) this.stalled(this.workload.waitingFor());
    } else if (this.reachesHalfway(progressWithin)) this.workload.appendNow?.();
  }

  /** True once per phase: the time to prompt an append, which a light load may not make before the deadline. */
  private reachesHalfway(phaseLength: Micros): boolean {
    if (this.isPastHalfway || this.now < this.deadline - phaseLength / 2) return false;
    this.isPastHalfway = true;
    return true;
  }

  private finish(): void {
    this.workload.stop();
    this.service.finish();
    this.workload.finish((error) => {
      if (error === undefined) this.finished = true;
      else this.stalled(`the final read failed: ${error.message}`);
    });
    this.enter("finish", finishWithin);
  }

  /** After the final read, waits a limited time for the tailing clients to catch up with it. */
  private pollTails(due: boolean): void {
    const { histories } = this.workload;
    const { tails } = this.checkers;
    if (this.scenario.budget === "unrestricted" || !tails.isBehind(histories)) {
      this.enter("settle", this.service.restWithin);
    } else if (this.phase === "finish") this.enter("watch", tailsWithin);
    else if (due) tails.overdue(this.now, histories);
  }

  /** Waits for every group to converge and for the service to quiesce. */
  private pollQuiescence(due: boolean): void {
    const waiting = this.service.waitingFor();
    if (due && waiting !== undefined) {
      const message = "the service did not quiesce after all faults ended";
      this.end("liveness", { checker: "service-quiesces", message, explanation: waiting });
    } else if (due || (waiting === undefined && this.settled.isSettled())) this.checkEnd();
  }

  private checkEnd(): void {
    const end = { nodes: this.settled.nodesAtEnd(), histories: this.histories };
    this.situations.atEnd(end.histories, (history) => this.checkers.applied.of(history.group).keys);
    for (const checker of this.checkers.all) {
      checker.atEnd?.(end);
      if (this.over) return;
    }
    this.service.checkEnd(end);
    if (!this.over) this.close("pass");
  }

  private stalled(message: string): void {
    if (this.scenario.budget === "unrestricted") {
      if (this.service.waitingFor() === undefined) return this.checkEnd();
      return this.enter("settle", this.service.restWithin);
    }
    this.end("liveness", {
      checker: "liveness",
      message: `no progress within ${progressWithin / second} s of healing`,
      explanation: message,
    });
  }

  private failed(violation: Violation): void {
    this.end(violation.kind === "liveness" ? "liveness" : "safety", violation);
  }

  private end(
    verdict: Verdict,
    { checker, message, explanation, about }: Omit<RunViolation, "atMicros">,
  ): void {
    if (this.over) return;
    this.onViolation?.();
    // Services identify their servers by address. Any other text may be a user's own.
    const named = (text: string): string => (about && text ? this.world.network.withNames(text) : text);
    this.violation = {
      checker: checkerAliases.get(checker) ?? checker,
      message: named(message),
      explanation: named(explanation),
      ...(about && { about: about.map(named) }),
      atMicros: this.now,
    };
    this.close(verdict);
  }

  private close(verdict: Verdict): void {
    this.verdict = verdict;
    this.phase = "over";
    this.world.trace.close();
    this.world.scheduler.stop();
  }

  /** Runs a part of the simulation. An exception counts as a crash of the process whose turn it was. */
  private guard<T>(part: () => T): T | undefined {
    const before = assertions.enabled;
    const pageSizeMax = pageSizes.max;
    assertions.enabled = this.options.assertions ?? true;
    pageSizes.max = this.settings["process.pageSizeMax"] || pageSizeMax;
    try {
      return part();
    } catch (error) {
      const where = this.world.scheduler.current?.host?.id ?? "the simulator";
      this.end("crash", thrown(error, where, this.now));
      return undefined;
    } finally {
      assertions.enabled = before;
      pageSizes.max = pageSizeMax;
    }
  }
}

/** Converts an exception into a violation. @param where the process whose turn it was. */
function thrown(error: unknown, where: string, at: Micros): Omit<RunViolation, "atMicros"> {
  if (error instanceof AssertionError) {
    return {
      checker: "assertion",
      message: error.invariant,
      explanation: `The assertion failed on ${where} at ${at} us.`,
    };
  }
  const { name, message, stack = "" } = error instanceof Error ? error : new Error(String(error));
  const frames = stack.slice(Math.max(0, stack.indexOf("\n    at ")));
  return {
    checker: "exception",
    message: `${name}: ${message}`,
    explanation: `${where} threw it at ${at} us.${frames}`,
  };
}
