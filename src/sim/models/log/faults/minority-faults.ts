import type { NodeId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { isolate } from "../../../faults/helpers.ts";

/** One fault on one node, while all others are healthy. */
export interface MinorityFault {
  readonly world: FaultControls;
  readonly node: NodeId;
  readonly leader: NodeId;
  readonly span: Micros;
  draw(stream: string, low: number, high: number): number;
}

interface Kind {
  /** Set if a healthy majority cannot work around this fault on the leader, or on a follower. */
  readonly only?: "leader" | "follower";
  /** Whether the node keeps serving. If so, calls that name a node all go to it, and otherwise none does. */
  readonly keepsServing?: boolean;
  /** A fixed duration. */
  readonly span?: Micros;
  start(fault: MinorityFault): void;
}

const othersOf = ({ world, node }: MinorityFault): NodeId[] => world.nodes.filter((one) => one !== node);

function cut({ world, span }: MinorityFault, from: readonly NodeId[], to: readonly NodeId[]): void {
  const { heal } = world.cut(from, to);
  world.after(span, heal);
}

/** Calls `act` at this interval for as long as the fault lasts. */
function during({ world, span }: MinorityFault, interval: Micros, act: (n: number) => void): void {
  for (let n = 0; (n + 1) * interval <= span; n++) world.after(n * interval, () => act(n));
}

/** The ways in which a single node can fail for a long time. */
export const minorityFaults: { readonly [name: string]: Kind } = {
  crash: { start: ({ world, node, span }) => world.crash(node, { how: "kill", downFor: span }) },
  power: { start: ({ world, node, span }) => world.crash(node, { how: "power", downFor: span }) },
  pause: {
    start: ({ world, node, span }) => {
      world.pause(node);
      world.after(span, () => world.resume(node));
    },
  },
  isolation: { start: ({ world, node, span }) => world.after(span, isolate(world, node)) },
  "cannot-send": { start: (fault) => cut(fault, [fault.node], othersOf(fault)) },
  "cannot-receive": { start: (fault) => cut(fault, othersOf(fault), [fault.node]) },
  "cannot-reach-leader": {
    only: "follower",
    start: (fault) => {
      cut(fault, [fault.node], [fault.leader]);
      cut(fault, [fault.leader], [fault.node]);
    },
  },
  "full-disk": {
    start: ({ world, node, span }) => {
      world.fillDisk(node, 0);
      world.after(span, () => world.fillDisk(node, Number.POSITIVE_INFINITY));
    },
  },
  // Large appends soon fill the memory that a leader has for unsynced entries.
  "hung-disk": {
    only: "leader",
    start: ({ world, node, span }) => {
      world.stallDisk(node, span);
      for (let n = 0; n < 4; n++) world.after(n * 200 * millisecond, () => world.burst("appends"));
    },
  },
  // The follower answers pings and knows its leader, but cannot serve a read.
  "late-entries": {
    only: "follower",
    start: ({ world, node, leader, span }) => world.clog(leader, node, world.now() + span, "bulk"),
  },
  // The follower needs entries that the leader no longer has in memory, and the leader's first reads fail.
  "read-error-on-return": {
    only: "follower",
    start: ({ world, node, leader, span }) => {
      world.crash(node, { how: "kill", downFor: span });
      world.burst("appends");
      world.after(span, () => world.failReads(leader, true));
      world.after(span + 300 * millisecond, () => world.failReads(leader, false));
    },
  },
  // A read index arrives after the follower has asked again, and after newer entries have committed.
  "late-responses": {
    only: "follower",
    keepsServing: true,
    start: (fault) =>
      during(fault, 350 * millisecond, (n) => {
        const { world, node, leader, draw } = fault;
        world.clog(leader, node, world.now() + draw(`clog${n}`, 100, 280) * millisecond, "control");
      }),
  },
  // The follower forgets what it knew to be committed, and no new entry tells it.
  "restart-while-idle": {
    only: "follower",
    span: 500 * millisecond,
    start: ({ world, node, span, draw }) => {
      world.pauseClients(7_000 * millisecond);
      world.after(draw("idle", 10, 60) * millisecond, () =>
        world.crash(node, { how: "power", downFor: span >>> 1 }),
      );
    },
  },
};
