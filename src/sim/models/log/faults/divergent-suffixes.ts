import type { NodeId } from "../../../../core/base/brand.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import type { CorruptionKind, FaultControls } from "../../../faults/fault-controls.ts";
import { drawsOf, type Every, isolate, nodeNamed, pick } from "../../../faults/helpers.ts";

const kinds: readonly CorruptionKind[] = ["headers", "headers", "header", "record", "body", "sector"];
/** Long enough for a few unreplicated batches. */
const isolatedMin = 100 * millisecond;
const isolatedMax = 700 * millisecond;
const downMax = 200 * millisecond;
/** After its restart, the first leader stays isolated with its corrupt log for up to this long. */
const isolatedAfterRestartMax = 150 * millisecond;
/**
 * A transient read fault may end as early as during recovery, or after the second leader's entries have
 * arrived.
 */
const hiddenMax = 800 * millisecond;
const giveUpAfter = 6 * second;

interface Rivals {
  readonly n: number;
  readonly first: NodeId;
  second: NodeId | undefined;
  heal: { first: () => void; second: () => void };
}

/**
 * Builds two divergent log suffixes with interleaved terms:
 * 1. The first leader appends while isolated.
 * 2. A second leader does the same in a later term.
 * 3. The first is re-elected and again appends while isolated, so its suffix spans several terms.
 * 4. The first restarts and cannot read part of that suffix. The second leader's entries replace it.
 *
 * Source: Raft §5.4.2, figure 8, without the unsafe commit.
 */
export function divergentSuffixes(world: FaultControls, every: Every): void {
  const name = "rival-tails";
  let rivals: Rivals | undefined;
  let wanted: number | undefined;
  world.repeat(name, every, (n) => {
    wanted = n;
    const leader = world.leader({ stream: name, key: n });
    if (leader !== undefined) begin(leader);
  });
  const begin = (leader: NodeId): void => {
    if (wanted === undefined || rivals !== undefined) return;
    const n = wanted;
    wanted = undefined;
    const first = nodeNamed(
      world,
      world.decide({ kind: name, key: `${name}#${n}`, prepares: true }, () => leader),
    );
    if (first === undefined || !world.isUp(first)) return;
    rivals = { n, first, second: undefined, heal: { first: isolate(world, first), second: () => undefined } };
    world.after(giveUpAfter, () => end(n));
  };
  const end = (n: number): void => {
    if (rivals?.n !== n) return;
    rivals.heal.first();
    rivals.heal.second();
    rivals = undefined;
  };
  world.watch(["role"], (event) => {
    if (event.kind !== "role" || event.role !== "leader") return;
    begin(event.node);
    if (rivals === undefined) return;
    const { n, first, second: rival, heal } = rivals;
    const draw = drawsOf(world, name, n);
    if (rival === undefined && event.node !== first) {
      rivals.second = event.node;
      heal.second = isolate(world, event.node);
      const { first: healFirst } = heal;
      world.after(draw("second", isolatedMin, isolatedMax), healFirst);
    } else if (rival !== undefined && event.node === first) {
      heal.first = isolate(world, first);
      world.after(draw("first", isolatedMin, isolatedMax), () => {
        if (rivals?.n === n) inject(world, name, rivals);
      });
    }
  });
}

/**
 * Restarts the first leader with a partly unreadable suffix of several terms, while the second takes over.
 */
function inject(world: FaultControls, name: string, { n, first, heal }: Rivals): void {
  const draw = drawsOf(world, name, n);
  const kind = pick(world, { stream: `${name}.kind`, key: n }, kinds);
  const where = world.draw(`${name}.where`, n);
  world.crash(first, { how: "kill" });
  const down = draw("down", 0, downMax);
  const hidden = draw("passes", 0, 3) === 0 ? undefined : draw("hidden", down, down + hiddenMax);
  if (kind !== undefined) {
    const corrupted =
      hidden === undefined ? world.damage(first, kind, where) : world.hide(first, kind, where, hidden);
    if (corrupted) world.struck();
  }
  heal.second();
  world.after(down, () => world.restart(first));
  world.after(down + draw("lonely", 0, isolatedAfterRestartMax), heal.first);
}
