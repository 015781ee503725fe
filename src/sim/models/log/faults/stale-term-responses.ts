import type { GroupId, NodeId } from "../../../../core/base/brand.ts";
import { majority } from "../../../../core/base/quorum.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { TraceEvent } from "../../../../core/io/trace.ts";
import type { Cut, FaultControls } from "../../../faults/fault-controls.ts";
import { type Every, nodeNamed, pick, within } from "../../../faults/helpers.ts";

/**
 * How long the witness's responses are delayed: enough for a successor to be elected, to crash and to be
 * replaced.
 */
const heldMin = 1_500 * millisecond;
const heldMax = 2_800 * millisecond;
/** Entries to the other nodes are delayed by this much longer. */
const extraDelay = 100 * millisecond;
/** For this long, only the old leader can request votes. */
const muteFor = 800 * millisecond;
const catchUpMax = 40 * millisecond;

/** The state of one occurrence. */
interface Attempt {
  readonly n: number;
  readonly group: GroupId;
  readonly leader: NodeId;
  readonly witness: NodeId;
  readonly rest: readonly NodeId[];
  readonly until: Micros;
  readonly cuts: readonly Cut[];
  stage: "alone" | "deposed" | "cut" | "again" | "over";
  successor: NodeId | undefined;
}

/**
 * Delivers responses from a former term to a re-elected leader:
 * 1. The leader and one witness are partitioned from the rest. The leader keeps appending, and the witness's
 *    responses are delayed.
 * 2. The rest elect a successor, which makes the old leader truncate its log and then crashes.
 * 3. The old leader is elected in a new term, but its entries reach less than a majority.
 * 4. The witness's responses arrive. They acknowledge entries that no longer exist.
 */
export function staleTermResponses(world: FaultControls, every: Every): void {
  let attempt: Attempt | undefined;
  world.repeat("former-answers", every, (n) => {
    if (attempt !== undefined && attempt.stage !== "over") return;
    attempt = begin(world, n);
  });
  world.watch(["role", "truncate", "commit"], (event) => {
    if (attempt !== undefined && "group" in event && event.group === attempt.group)
      advance(world, attempt, event);
  });
}

function begin(world: FaultControls, n: number): Attempt | undefined {
  const name = "former-answers";
  const value = world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => {
    const drawn = pick(world, { stream: `${name}.group`, key: n }, world.groups);
    const leads = drawn === undefined ? undefined : world.leaderOf(drawn);
    const who = pick(
      world,
      { stream: `${name}.who`, key: n },
      world.nodes.filter((node) => node !== leads),
    );
    return leads === undefined ? undefined : `${drawn} ${leads} ${who}`;
  });
  const [where, ...who] = value?.split(" ") ?? [];
  const group = world.groups.find((one) => one === where);
  const [leader, witness] = who.map((id) => nodeNamed(world, id));
  if (group === undefined || leader === undefined || witness === undefined) return undefined;
  const until =
    world.now() + within(world, { stream: `${name}.for`, key: n }, { low: heldMin, high: heldMax });
  const rest = world.nodes.filter((node) => node !== leader && node !== witness);
  world.clog(witness, leader, until, "control");
  const cuts = [world.cut([leader, witness], rest), world.cut(rest, [leader, witness])];
  const attempt: Attempt = {
    n,
    group,
    leader,
    witness,
    rest,
    until,
    cuts,
    stage: "alone",
    successor: undefined,
  };
  world.after(until - world.now() + 2 * extraDelay, () => end(attempt));
  return attempt;
}

function end(attempt: Attempt): void {
  attempt.stage = "over";
  for (const cut of attempt.cuts) cut.heal();
}

function advance(world: FaultControls, attempt: Attempt, event: TraceEvent): void {
  const { leader, rest } = attempt;
  const leads = event.kind === "role" && event.role === "leader" ? event.node : undefined;
  if (attempt.stage === "alone" && leads !== undefined && rest.includes(leads)) {
    attempt.stage = "deposed";
    attempt.successor = leads;
    for (const cut of attempt.cuts) cut.heal();
  } else if (attempt.stage === "deposed" && event.kind === "truncate" && event.node === leader) {
    attempt.stage = "cut";
    const catchUp = within(
      world,
      { stream: "former-answers.catch", key: attempt.n },
      { low: 0, high: catchUpMax },
    );
    world.after(catchUp, () => depose(world, attempt));
  } else if (attempt.stage === "cut" && leads === leader) attempt.stage = "again";
  else if (attempt.stage === "again" && event.kind === "commit" && event.leader && event.node === leader)
    starve(world, attempt);
}

/** Crashes the successor, and lets only the old leader request votes. */
function depose(world: FaultControls, { witness, rest, successor, stage }: Attempt): void {
  if (stage !== "cut" || successor === undefined) return;
  if (world.isUp(successor)) world.crash(successor, { how: "kill", downFor: second });
  const mute = [...rest.filter((node) => node !== successor), witness];
  for (const from of mute) {
    for (const to of mute) if (from !== to) world.clog(from, to, world.now() + muteFor, "control");
  }
}

/** Lets the old leader's entries reach one node fewer than it needs for a majority, and not the witness. */
function starve(world: FaultControls, attempt: Attempt): void {
  attempt.stage = "over";
  world.struck();
  const { leader, witness, rest, successor, until } = attempt;
  const recipients = rest.filter((node) => node !== successor).slice(0, majority(world.nodes.length) - 2);
  for (const to of [witness, ...rest]) {
    if (!recipients.includes(to)) world.clog(leader, to, until + extraDelay, "bulk");
  }
}
