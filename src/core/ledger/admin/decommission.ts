import { type Task, wait } from "../../base/task.ts";
import { type Micros, second } from "../../base/units.ts";
import { anyVersion, type MetadataResult } from "../../io/metadata.ts";
import { pause } from "../../io/pause.ts";
import type { ClientContext } from "../client/context.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import {
  decommissioningDirectory,
  decommissioningPath,
  isSwitchSet,
  setSwitch,
} from "../metadata/switches.ts";
import { enrolledBookies } from "./cookies.ts";
import { Evacuation, type EvacuationOptions, type Progress } from "./evacuation.ts";

/** Longer than the registration of a killed bookie usually lasts. */
export const readOnlyWithin: Micros = 40 * second;
/** Apache's writers, and those of 0.5 and earlier, still record a bookie that they picked before it became read-only. */
const settleDelay: Micros = second;

export type DecommissionOptions = Omit<EvacuationOptions, "ledgerId" | "skipsOpen">;

/**
 * Removes a bookie from the cluster. If it is running, no entry ever has fewer copies than before.
 *
 * 1. Mark the bookie. It becomes read-only, so writers leave it and no repair picks it.
 * 2. Move its share of every ledger to other bookies, until no ledger names it, and read the copies back.
 * 3. Delete its cookie and the mark. It then refuses writes, and does not start again from its disk.
 *
 * It can be repeated after an interruption or an error.
 * @returns ledgers in `remaining` if it gave up. The bookie then stays marked.
 * @throws LedgerFault bad-arguments, not-enough-bookies, MetadataFault
 */
export function* decommission(
  context: ClientContext,
  id: BookieId,
  options: DecommissionOptions,
): Task<Progress> {
  const { clock, store } = context;
  const { port, root } = store;
  const mark = decommissioningPath(id);
  const evacuation = new Evacuation(context, [id], options);
  const before = yield* evacuation.dependents();
  const isResumed = yield* isSwitchSet(port, root, mark);
  const isNamed = [...before.values()].some((metadata) => typeof metadata !== "string");
  if (!isResumed && !isNamed && !(yield* enrolledBookies(store)).includes(id))
    throw refusal(`${id} is not a bookie of this cluster, or has been decommissioned already`);
  if (!isResumed) yield* evacuation.requireSpares(before);
  yield* setSwitch(port, root, mark, true);
  const obstacle = yield* obstacleTo(context, evacuation, id);
  if (obstacle !== undefined) {
    yield* setSwitch(port, root, mark, false);
    throw refusal(obstacle);
  }
  yield* pause(clock, settleDelay);
  if (!(yield* evacuation.run(before))) return evacuation.progress;
  if (!(yield* isSwitchSet(port, root, mark))) throw refusal(`the decommissioning of ${id} was cancelled`);
  const paths = (yield* enrolledBookies(store)).includes(id) ? [mark, `cookies/${id}`] : [mark];
  const removals = paths.map((path) => ({
    type: "remove" as const,
    path: `${root}/${path}`,
    version: anyVersion,
  }));
  yield* wait<readonly MetadataResult[]>((done) => port.multi(removals, done));
  return evacuation.progress;
}

function* obstacleTo(
  { store }: ClientContext,
  evacuation: Evacuation,
  id: BookieId,
): Task<string | undefined> {
  // Two at once could move entries to each other, and each finish before the other has recorded them.
  const directory = `${store.root}/${decommissioningDirectory}`;
  const marked = yield* wait<readonly string[]>((done) => store.port.children(directory, done));
  const other = marked.find((bookie) => bookie !== id);
  if (other !== undefined)
    return `${other} is being decommissioned. Finish that first, or cancel it with \`decommissionbookie -cancel -bookieid ${other}\``;
  if ((yield* evacuation.awaitReadOnly(readOnlyWithin)) === undefined) return undefined;
  return `${id} is still writable. Stop it or restart it in read-only mode: a bookie does not switch automatically if it is Apache's or of an earlier version, or cannot reach the metadata`;
}

function refusal(text: string): LedgerFault {
  return new LedgerFault("bad-arguments", text);
}
