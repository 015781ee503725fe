// What can happen at a step, or while it is held.

import type { GroupId, NodeId } from "../../../core/base/brand.ts";
import { runSteps, type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { errorKnobs } from "../../world/disk-operation.ts";
import type { Step } from "../../world/steps.ts";
import type { FaultControls } from "../fault-controls.ts";
import { type drawsOf, isolate, nodeNamed } from "../helpers.ts";

export const interferenceNames = [
  "delay",
  "lose",
  "fail",
  "cut-off",
  "compete",
  "compete-and-lose",
  "change-leader",
  "change-leader-and-back",
  "crash",
  "kill-then-lose-power",
  "shut-down",
  "pause",
  "crash-peer",
  "overlap",
  "overlap-and-lose",
] as const;
export type InterferenceName = (typeof interferenceNames)[number];

interface Context {
  readonly world: FaultControls;
  readonly step: Step;
  readonly draw: ReturnType<typeof drawsOf>;
}

/** @returns a function that starts it, or undefined if it does not apply to the step. */
type Interference = (context: Context, machine: NodeId | undefined) => (() => void) | undefined;

/** The longest outlasts a session and the timeout of a request. */
const spansMax: readonly Micros[] = [50 * millisecond, 400 * millisecond, 2 * second, 8 * second];
const quickRestartMax: Micros = 100 * millisecond;
/** The limit on waiting for an election, a restart or a competing operation. */
const waitMax: Micros = 1_500 * millisecond;
const pollInterval: Micros = 2 * millisecond;
const crashTurnsMax = 6;
const writeResponses = /^await (create|set|remove|multi) /;

const interferences: Readonly<Record<InterferenceName, Interference>> = {
  delay: (context) => holding(context, sleep(context.world, pickSpan(context))),
  lose: (context) =>
    context.step.medium === "message" ? holding(context, sleep(context.world, 0), true) : undefined,
  /** Only in runs that have disk errors anyway: not every service is meant to survive them. */
  fail: ({ world, step: { medium } }, machine) => {
    if (medium === "message" || machine === undefined) return undefined;
    const hasNemesis =
      world.settings["nemesis.stepError"] > 0 ||
      world.settings["nemesis.repairError"] > 0 ||
      (world.settings["nemesis.diskError"] > 0 && world.nodes.includes(machine));
    if (!hasNemesis && world.settings[errorKnobs[medium]] === 0) return undefined;
    return () => world.failDisk(machine, medium);
  },
  /** Retries fail too, so the error reaches the caller. */
  "cut-off": (context) => {
    const { cutOff } = context.step;
    function* meanwhile(): Task<void> {
      cutOff?.();
      yield* sleep(context.world, 0);
    }
    return cutOff && holding(context, meanwhile(), true);
  },
  compete: (context) => competing(context, false),
  /** The retry then finds the competitor's result. */
  "compete-and-lose": (context) => (context.step.medium === "message" ? competing(context, true) : undefined),
  overlap: (context) => overlapping(context, false),
  "overlap-and-lose": (context) =>
    context.step.medium === "message" ? overlapping(context, true) : undefined,
  "change-leader": (context) => changingLeader(context, false),
  "change-leader-and-back": (context) => changingLeader(context, true),
  crash: (context, machine) => machine && (() => crash(context, machine)),
  /** The next process builds on what the page cache holds, and then that is lost. */
  "kill-then-lose-power": (context, machine) =>
    machine && (() => runSteps(killThenLosePower(context, machine))),
  "shut-down": (context, machine) => machine && holding(context, shutDown(context, machine)),
  pause: (context, machine) => machine && (() => runSteps(pause(context, machine))),
  "crash-peer": (context, machine) => {
    const { world, step, draw } = context;
    const others = world.nodes.filter((node) => node !== machine);
    const peer =
      nodeNamed(world, step.peer) ??
      others.find((node) => node === world.leader()) ??
      others[draw("peer", 0, others.length - 1)];
    return peer === undefined || peer === machine ? undefined : holding(context, restart(context, peer));
  },
};

/** Has no effect until its result is called. Undefined if the interference does not apply to the step. */
export function prepareInterference(name: InterferenceName, context: Context): (() => void) | undefined {
  return interferences[name](context, nodeNamed(context.world, context.step.process));
}

/** Holds the step until `meanwhile` has finished. */
function holding({ world, step }: Context, meanwhile: Task<void>, isLost = false): () => void {
  return () => {
    const hold = step.hold();
    world.after(0, () => runSteps(meanwhile, () => hold.release(isLost)));
  };
}

function competing(context: Context, isLost: boolean): (() => void) | undefined {
  const compete = context.world.competitor(context.step.objects);
  function* meanwhile(): Task<void> {
    let isDone = false;
    compete?.(() => {
      isDone = true;
    });
    yield* until(context.world, () => isDone);
  }
  return compete && holding(context, meanwhile(), isLost);
}

/**
 * Unlike `compete`, it stalls the other operation after one of its first metadata writes, so that the step meets the
 * state in the middle of that operation. Any other process may be that writer.
 */
function overlapping(context: Context, isLost: boolean): (() => void) | undefined {
  const { world, step, draw } = context;
  const compete = world.competitor(step.objects);
  function* meanwhile(): Task<void> {
    let writesLeft = draw("writes", 0, 3) === 0 ? 2 : 1;
    const unwatch = world.watchSteps((other) => {
      const isWrite = other.process !== step.process && writeResponses.test(other.site.name);
      if (!isWrite || !areRelated(step.objects, other.objects) || --writesLeft !== 0) return false;
      holding({ ...context, step: other }, sleep(world, pickSpan(context)))();
      return true;
    });
    compete?.(() => undefined);
    yield* until(world, () => writesLeft <= 0);
    unwatch();
  }
  return compete && holding(context, meanwhile(), isLost);
}

/** Whether they name the same znode, or a parent and its child. A step that names no znode is related to all. */
function areRelated(objects: readonly string[], [written = ""]: readonly string[]): boolean {
  const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/"));
  return objects.some(
    (path) => !path.startsWith("/") || [path, parentOf(path)].includes(written) || path === parentOf(written),
  );
}

function changingLeader(context: Context, returns: boolean): (() => void) | undefined {
  const { world, draw } = context;
  const group = world.groups[draw("group", 0, world.groups.length - 1)];
  const leader = group && world.leaderOf(group);
  if (group === undefined || leader === undefined || world.nodes.length < 3) return undefined;
  return holding(context, changeLeader(context, { group, leader, returns }));
}

function* changeLeader(
  { world, draw }: Context,
  { group, leader, returns }: { group: GroupId; leader: NodeId; returns: boolean },
): Task<void> {
  const others = world.nodes.filter((node) => node !== leader);
  // A transfer is faster than most timeouts. Isolation leaves entries that the successor overwrites.
  const heal = draw("isolates", 0, 1) === 0 ? undefined : isolate(world, leader);
  if (heal === undefined) world.transferLeadership(group, others[draw("to", 0, others.length - 1)] ?? leader);
  // The old leader's log then has more entries, and the successor's has more bytes, which retention may delete.
  const diverges = heal !== undefined && draw("diverges", 0, 1) === 0;
  if (diverges) world.burst("abandoned-appends");
  yield* until(world, () => (world.leaderOf(group) ?? leader) !== leader);
  if (diverges) world.burst("appends");
  // Only the calls in flight then reach the successor, and no later one repairs what the change has left.
  if (draw("idles", 0, 1) === 0) {
    world.pauseClients(waitMax);
    if (heal !== undefined) yield* sleep(world, draw("isolated", 0, waitMax));
  }
  heal?.();
  if (returns) {
    yield* sleep(world, draw("away", 0, 300 * millisecond));
    world.transferLeadership(group, leader);
    yield* until(world, () => world.leaderOf(group) === leader);
  }
  yield* sleep(world, draw("linger", 0, 50 * millisecond));
}

function crash({ world, draw }: Context, machine: NodeId, how?: "kill" | "power"): void {
  world.crash(machine, {
    how: how ?? (draw("how", 0, 1) === 0 ? "kill" : "power"),
    afterTurns: draw("turns", 1, crashTurnsMax),
    downFor: draw("down", pollInterval, quickRestartMax),
  });
}

function* restart(context: Context, machine: NodeId, how?: "kill"): Task<void> {
  const { world } = context;
  crash(context, machine, how);
  yield* until(world, () => !world.isUp(machine));
  yield* until(world, () => world.hasStarted(machine));
}

function* killThenLosePower(context: Context, machine: NodeId): Task<void> {
  yield* restart(context, machine, "kill");
  yield* sleep(context.world, context.draw("alive", 0, 500 * millisecond));
  crash(context, machine, "power");
}

function* shutDown({ world, draw }: Context, machine: NodeId): Task<void> {
  world.shutDown(machine, draw("down", 0, quickRestartMax));
  yield* sleep(world, draw("linger", 0, 20 * millisecond));
}

function* pause(context: Context, machine: NodeId): Task<void> {
  context.world.pause(machine);
  yield* sleep(context.world, pickSpan(context));
  context.world.resume(machine);
}

function pickSpan({ draw }: Context): Micros {
  return draw("for", 5 * millisecond, spansMax[draw("scale", 0, spansMax.length - 1)] ?? second);
}

function* until(world: FaultControls, isDone: () => boolean): Task<void> {
  const deadline = world.now() + waitMax;
  while (!isDone() && world.now() < deadline) yield* sleep(world, pollInterval);
}

function sleep(world: FaultControls, span: Micros): Task<void> {
  return wait((done) => world.after(span, () => done(undefined, undefined)));
}
