import { setImmediate as realTurn } from "node:timers/promises";
import { type Micros, second } from "../../../core/base/units.ts";
import type { RunViolation } from "../../../sim/engine/scenario.ts";
import type { Simulation } from "../../../sim/engine/simulation.ts";
import { isNemesisKnob, knobPaths } from "../../../sim/faults/settings.ts";
import { settleHttp2 } from "../bindings/http2.ts";
import { openDatabases } from "../databases/database.ts";
import { resetSharedBuffers } from "../process/shared-buffers.ts";
import { routeHooks } from "../process/thread-hooks.ts";
import type { RaceProgress, RunOutcome, RunRequest } from "../protocol.ts";
import { beginRun } from "./begin.ts";
import { prepare, startWithin } from "./preparation.ts";
import { RunState } from "./run-state.ts";
import { clientName, type Timeline } from "./timeline.ts";

/** After the faults, hosts get at least this long to show that they can start from what is on their disks. */
const recoveryTime: Micros = second;
/** Not one that users pick: a run with the same seed would generate the ids that the reused databases already hold. */
const trialStartSeed = 7_919_104_729_015;

/**
 * Simulates one seed. Only one run may be in progress in a process.
 * @param onTurn called before each turn of a simulated process.
 * @param onProgress called during a search for races.
 */
export async function runPlan(
  request: RunRequest,
  onTurn: (host: string, at: Micros) => void = () => undefined,
  onProgress: (progress: RaceProgress) => void = () => undefined,
): Promise<RunOutcome> {
  const { plan } = request;
  if (plan.races !== undefined) {
    const { RaceSession } = await import("../races/session.ts");
    // It is a single run, so trial starts would save nothing.
    const state = new RunState(plan, onTurn, { listeners: plan.hosts.map(({ name }) => name) });
    const session = new RaceSession(state, plan.races, onProgress);
    state.races = session;
    return session.withoutCredentials(await simulate(request, state));
  }
  const preparation = await prepare(plan, (tried) =>
    simulate({ plan, seed: trialStartSeed }, new RunState(plan, onTurn, tried, true)),
  );
  return simulate(request, new RunState(plan, onTurn, preparation));
}

async function simulate(request: RunRequest, state: RunState): Promise<RunOutcome> {
  const { plan: _, seed, decisions = "record", until, ...attempt } = request;
  const { timeline } = state;
  await openDatabases(state);
  const run = await beginRun(state, seed, {
    ...attempt,
    decisions: attempt.faultKinds === undefined ? decisions : "record",
    listener: ({ event }) => event.kind === "fault" && timeline.fault(event.node, event.fault, event.detail),
  });
  if (until !== undefined) state.after(until, () => state.fail("timeout", "", "The run was stopped", ""));
  resetSharedBuffers();
  const stopRouting = routeHooks();
  try {
    await drive(run, state);
  } finally {
    state.disposeAll();
    // Native objects complete their destruction on the real event loop.
    await realTurn();
    stopRouting();
    resetSharedBuffers();
  }
  const result = run.result();
  if (result.violation !== undefined) failInSimulator(state, result.violation);
  return {
    seed,
    faultsBeganAt: state.faultsBeganAt,
    coverage: {
      ...timeline.activity.coverage(result.decisions ?? []),
      injected: Object.keys(result.disturbances),
      listenedAt: state.listenedAt,
      exited: [...state.exited],
      failing: state.failing,
      diskWriters: [...timeline.diskWriters].filter(
        (host) => host !== clientName && !timeline.databases.has(host),
      ),
    },
    failure: state.failure,
    returned: state.returned,
    idle: idleReason(timeline.client),
    inconclusive: state.inconclusive,
    sometimes: [...state.sometimes],
    gaps: timeline.gaps,
    hasCertificates: timeline.hasCertificates,
    missingPaths: [...timeline.missingPaths],
    missingInCwd: timeline.missingInCwd,
    unknownNames: [...timeline.unknownNames],
    fixedPorts: timeline.fixedPorts,
    traceHash: result.traceHash,
    events: result.events,
    simulatedMicros: result.simulatedMicros,
    requests: timeline.requests,
    starts: state.starts,
    faults: result.faults,
    settings: result.settings,
    decisions: result.decisions ?? [],
    timeline: timeline.all(state.failure?.keys),
    timelineDropped: timeline.dropped,
  };
}

async function drive(run: Simulation, state: RunState): Promise<void> {
  const hasFaults = knobPaths.some((path) => isNemesisKnob(path) && run.settings[path] > 0);
  const earliestEnd = (): Micros => (hasFaults && !state.isTrialStart ? run.faultsEndAt + recoveryTime : 0);
  const { clientWithin } = state.plan;
  while (state.failure === undefined && !(state.returned !== undefined && run.now >= earliestEnd())) {
    state.current = undefined as RunState["current"];
    if (run.advance(1)) return;
    if (state.current !== undefined && state.current.http2.sessions > 0) await settleHttp2(state.current);
    state.disposeRetired();
    const deadline = (state.isInSetup ? 2 * startWithin : run.faultsEndAt) + clientWithin;
    if (state.returned === undefined && run.now > deadline && state.races?.hasStarted !== true) {
      const message = state.isInSetup
        ? `The setup had not returned after ${deadline / second} s`
        : `The client had not returned ${clientWithin / second} s after the faults ended`;
      const remedy =
        state.pendingChecks > 0
          ? "checkNoLostWrites was still reading, one key at a time. Pass it an array of keys"
          : "Give each request a timeout";
      state.fail("timeout", clientName, message, `${remedy}, or raise \`timeoutSeconds\`.`);
    }
  }
}

function failInSimulator(state: RunState, { checker, message, explanation }: RunViolation): void {
  state.fail(
    "simulator",
    state.current?.host.name ?? "",
    `The simulator failed (${checker}): ${message}`,
    explanation,
  );
}

function idleReason({ connections, answers, successes }: Timeline["client"]): string | undefined {
  if (connections === 0 || successes > 0) return undefined;
  return answers === 0
    ? "The client never received an answer from a host."
    : "Every HTTP request of the client failed with a status of 400 or more.";
}
