import { type Choice, coldSystemOf, systemOf } from "../append/systems.ts";
import { plainLog, quorumlogBrokers } from "../broker/systems.ts";
import type { Options } from "../compare/command.ts";
import type { Load, System } from "../compare/system.ts";
import { ledgerSystems } from "../ledger/systems.ts";
import { ensemblesOf } from "../metadata/ensembles.ts";
import { jetStreamReader, quorumlogReader, readerName, readers } from "../read/systems.ts";
import { quorumlogStreams, quorumlogTail, tailLoad } from "../stream/systems.ts";

/** Rows with the same work share one comparison, in which each system runs once. */
export interface Work {
  /** The `operation` of its loads. */
  readonly operation: string;
  readonly load?: Load;
  /** Reads do not wait for a sync, and are not timed individually. */
  readonly isRead?: boolean;
}

export interface Side {
  /** The name of the system, which identifies its cells in a saved result. */
  readonly name: string;
  system(options: Options): System | undefined;
}

export interface Row {
  /** For `--only`. */
  readonly id: string;
  readonly title: string;
  readonly work: Work;
  readonly ours: Side;
  readonly peer?: Side;
  /** One line for each. */
  readonly inFlight: readonly number[];
  /** The ratio of the two rates, quorumlog's latency, or the two times to ready. */
  readonly result: "ratio" | "latency" | "ready";
}

const sideOf = (system: System): Side => ({ name: system.name, system: () => system });

function logSide(name: Choice["name"], of = systemOf): Side {
  return {
    name: of({ name }).name,
    system: (options) => of({ name, natsServer: options.text("nats-server") }),
  };
}

/** The fields that the rows of one work have in common. */
function workOf(operation: string, ours: Side): Pick<Row, "title" | "work" | "ours" | "result"> {
  return { title: operation, work: { operation }, ours, result: "ratio" };
}

const ledgers = ledgerSystems({ alone: false, readsBack: false });
const append = workOf("append", logSide("quorumlog"));
const cold: Row = {
  id: "append-cold",
  ...workOf("append, cold", logSide("quorumlog", coldSystemOf)),
  peer: logSide("nats-always", coldSystemOf),
  inFlight: [1],
};
const read: Work = { operation: "read", isRead: true };

export const rows: readonly Row[] = [
  { id: "append-synced", ...append, peer: logSide("nats-always"), inFlight: [1, 256] },
  { id: "append-unsynced", ...append, peer: logSide("nats"), inFlight: [1, 256] },
  { id: "append-floor", ...append, peer: logSide("floor"), inFlight: [1] },
  { id: "append-floor-inline", ...append, peer: logSide("floor-inline"), inFlight: [1] },
  cold,
  { ...cold, title: "time to ready", result: "ready" },
  {
    id: "metadata",
    ...workOf("metadata write", {
      name: "quorumlog",
      system: (options) => ensemblesOf(options, 3, "set")[0],
    }),
    peer: { name: "ZooKeeper", system: (options) => ensemblesOf(options, 3, "set")[1] },
    inFlight: [1, 100],
  },
  {
    id: "ledger",
    ...workOf("ledger add", { name: "quorumlog", system: () => ledgers[0] }),
    peer: { name: "BookKeeper", system: () => ledgers[1] },
    inFlight: [1, 256],
  },
  {
    id: "stream",
    ...workOf("stream write", sideOf(quorumlogStreams(1))),
    peer: logSide("nats"),
    inFlight: [500],
  },
  {
    id: "broker",
    ...workOf("broker send", sideOf(quorumlogBrokers)),
    peer: sideOf(plainLog),
    inFlight: [256],
  },
  ...readers.map(
    (reader): Row => ({
      id: `read-${reader.kind}`,
      title: `${reader.kind} read${reader.copy === false ? ", no copy" : ""}`,
      work: read,
      ours: { name: readerName(reader), system: (options) => quorumlogReader(reader, options) },
      peer: { name: logSide("nats").name, system: jetStreamReader },
      inFlight: [1],
      result: "ratio",
    }),
  ),
  {
    id: "tail",
    title: "stream write to reader",
    work: { operation: "stream write to reader", load: tailLoad },
    ours: sideOf(quorumlogTail),
    inFlight: [1],
    result: "latency",
  },
];
