import { coldSystemOf, systemOf } from "../append/systems.ts";
import type { Cell } from "../compare/cell.ts";
import type { Options } from "../compare/command.ts";
import type { Session } from "../compare/session.ts";
import type { Load, System } from "../compare/system.ts";
import { ledgerSystems } from "../ledger/systems.ts";
import { ensemblesOf } from "../metadata/ensembles.ts";
import { quorumlogStreams, quorumlogTail, tailLoad } from "../stream/systems.ts";

/** What quorumlog aims for under one load. Ratios are quorumlog's figure divided by the peer's. */
export interface Goal {
  readonly inFlight: number;
  readonly ratioMin?: number;
  readonly p99RatioMax?: number;
  readonly p50MsMax?: number;
  readonly p99MsMax?: number;
}

/** Rows with the same work share one comparison. */
interface Work {
  /** The `operation` of its loads. */
  readonly title: string;
  readonly load?: Load;
  ours(options: Options): System;
}

export interface Row {
  readonly id: string;
  readonly work: Work;
  readonly peer?: (options: Options) => System | undefined;
  /** The name of that peer, which identifies its cells in a saved result. */
  readonly peerName?: string;
  readonly goals: readonly Goal[];
}

type PeerOf = Pick<Row, "peer" | "peerName">;

function logPeer(name: Parameters<typeof systemOf>[0]["name"], of = systemOf): PeerOf {
  return {
    peer: (options) => of({ name, natsServer: options.text("nats-server") }),
    peerName: of({ name }).name,
  };
}

const ledgers = ledgerSystems({ alone: false, readsBack: false });
const append: Work = { title: "append", ours: () => systemOf({ name: "quorumlog" }) };

export const rows: readonly Row[] = [
  {
    id: "append-synced",
    work: append,
    ...logPeer("nats-always"),
    goals: [
      { inFlight: 1, ratioMin: 1.3 },
      { inFlight: 256, ratioMin: 2.5 },
    ],
  },
  {
    id: "append-unsynced",
    work: append,
    ...logPeer("nats"),
    goals: [{ inFlight: 1 }, { inFlight: 256, ratioMin: 1.5 }],
  },
  { id: "append-floor", work: append, ...logPeer("floor"), goals: [{ inFlight: 1, ratioMin: 0.75 }] },
  { id: "append-floor-inline", work: append, ...logPeer("floor-inline"), goals: [{ inFlight: 1 }] },
  {
    id: "append-cold",
    work: { title: "append, cold", ours: () => coldSystemOf({ name: "quorumlog" }) },
    ...logPeer("nats-always", coldSystemOf),
    goals: [{ inFlight: 1 }],
  },
  {
    id: "metadata",
    work: { title: "metadata write", ours: (options) => ensemblesOf(options, 3, "set")[0] as System },
    peer: (options) => ensemblesOf(options, 3, "set")[1],
    peerName: "ZooKeeper",
    goals: [
      { inFlight: 1, ratioMin: 1.2 },
      { inFlight: 100, ratioMin: 3 },
    ],
  },
  {
    id: "ledger",
    work: { title: "ledger add", ours: () => ledgers[0] as System },
    peer: () => ledgers[1],
    peerName: "BookKeeper",
    goals: [{ inFlight: 1 }, { inFlight: 256, ratioMin: 3, p99RatioMax: 0.5 }],
  },
  {
    id: "stream",
    work: { title: "stream write", ours: () => quorumlogStreams(1) },
    ...logPeer("nats"),
    goals: [{ inFlight: 500, ratioMin: 1 }],
  },
  {
    id: "tail",
    work: { title: "stream write to reader", load: tailLoad, ours: () => quorumlogTail },
    goals: [{ inFlight: 1, p50MsMax: 3, p99MsMax: 20 }],
  },
];

export async function measureRows(session: Session, options: Options, wanted: readonly Row[]): Promise<void> {
  // All systems are created first, so that an invalid option is reported before any measurement.
  const comparisons = [...new Set(wanted.map(({ work }) => work))].map((work) => {
    const own = wanted.filter((row) => row.work === work);
    const peers = options.flag("alone") ? [] : own.flatMap((row) => row.peer?.(options) ?? []);
    const counts = new Set(own.flatMap(({ goals }) => goals.map(({ inFlight }) => inFlight)));
    const loads = [...counts].map((inFlight) => ({
      ...work.load,
      operation: work.title,
      bytes: 1_024,
      inFlight,
    }));
    return { systems: [work.ours(options), ...peers], loads };
  });
  for (const { systems, loads } of comparisons) session.checkSynced(await session.compare(systems, loads));
}

/** One line of the summary. */
export interface Line {
  readonly row: string;
  readonly work: string;
  readonly peerName: string | undefined;
  readonly goal: Goal;
  readonly ours: Cell;
  readonly theirs: Cell | undefined;
  readonly ratio: number | undefined;
  readonly p99Ratio: number | undefined;
  /** Undefined without a target, or if the peer was not measured. */
  readonly isMet: boolean | undefined;
}

/** The lines for which quorumlog was measured. */
export function linesOf(wanted: readonly Row[], cells: readonly Cell[]): Line[] {
  return wanted.flatMap(({ id, work, peerName, goals }) =>
    goals.flatMap((goal): Line[] => {
      const [ours, theirs] = ["quorumlog", peerName].map((name) =>
        cells.find(
          (cell) => cell.name === name && cell.operation === work.title && cell.inFlight === goal.inFlight,
        ),
      );
      if (ours === undefined) return [];
      const ratio = theirs && ours.perSecond / theirs.perSecond;
      const p99Ratio = theirs && ours.p99Ms / theirs.p99Ms;
      const { ratioMin = 0, p99RatioMax = Infinity, p50MsMax = Infinity, p99MsMax = Infinity } = goal;
      const canJudge = Object.keys(goal).length > 1 && (peerName === undefined || theirs !== undefined);
      const isMet = canJudge
        ? (ratio ?? 0) >= ratioMin &&
          (p99Ratio ?? 0) <= p99RatioMax &&
          ours.p50Ms <= p50MsMax &&
          ours.p99Ms <= p99MsMax
        : undefined;
      return [{ row: id, work: work.title, peerName, goal, ours, theirs, ratio, p99Ratio, isMet }];
    }),
  );
}
