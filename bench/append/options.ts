import * as os from "node:os";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

export const usage = `Usage: npm run bench -- append [options]

Measures appends to three local nodes, alternating with NATS JetStream (default and synced), etcd and DLedger if they
are installed. Compare results only within one run.

  --bytes N,N        entry sizes (128,1024,16384)
  --in-flight N,N    appends in flight (1,16,256,1024)
  --seconds N        duration of each load, after a one-second warm-up (3)
  --rounds N         rounds per system; the median is reported (3)
  --only NAME,NAME   any of quorumlog, nats, nats-always, etcd, dledger
  --alone            the same as --only quorumlog
  --tls              also measure quorumlog with TLS for nodes and clients
  --build COMMIT|DIR also measure another build: a commit, or a folder with a build
  --retention BYTES  also measure quorumlog with this retentionBytes
  --nats-server FILE the NATS server (nats-server)
  --dledger DIR      DLedger's programs (bench/peers/dledger)
  --dir DIR          data directory (the system's temporary directory)
  --json             one JSON object instead of the table`;

const systemNames = ["quorumlog", "nats", "nats-always", "etcd", "dledger"] as const;
export type SystemName = (typeof systemNames)[number];

export interface AppendOptions {
  readonly seconds: number;
  readonly rounds: number;
  readonly bytes: readonly number[];
  readonly inFlight: readonly number[];
  readonly only: readonly SystemName[];
  /** Also measure quorumlog with TLS. */
  readonly tls: boolean;
  /** Another build to compare with this one. */
  readonly build: string | undefined;
  /** Also measure quorumlog with this retention limit. */
  readonly retention: string | undefined;
  readonly natsServer: string;
  readonly dledger: string;
  readonly directory: string;
  readonly json: boolean;
}

const root = fileURLToPath(new URL("../../../", import.meta.url));

/** @throws Error if an option is invalid. */
export function parseOptions(args: readonly string[]): AppendOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seconds: { type: "string", default: "3" },
      rounds: { type: "string", default: "3" },
      bytes: { type: "string", default: "128,1024,16384" },
      "in-flight": { type: "string", default: "1,16,256,1024" },
      only: { type: "string", default: systemNames.join(",") },
      alone: { type: "boolean", default: false },
      tls: { type: "boolean", default: false },
      build: { type: "string" },
      retention: { type: "string" },
      "nats-server": { type: "string", default: "nats-server" },
      dledger: { type: "string", default: path.resolve(root, "bench/peers/dledger") },
      dir: { type: "string", default: os.tmpdir() },
      json: { type: "boolean", default: false },
    },
  });
  const seconds = Number(values.seconds);
  if (!(seconds >= 0.1 && seconds <= 3_600))
    throw new Error(`--seconds is ${values.seconds}; expected 0.1 to 3600`);
  return {
    seconds,
    rounds: numbers("rounds", values.rounds)[0] ?? 1,
    bytes: numbers("bytes", values.bytes),
    inFlight: numbers("in-flight", values["in-flight"]),
    only: values.alone ? ["quorumlog"] : systems(values.only),
    tls: values.tls,
    build: values.build,
    retention: values.retention,
    natsServer: values["nats-server"],
    dledger: values.dledger,
    directory: values.dir,
    json: values.json,
  };
}

export function numbers(name: string, text: string): number[] {
  const all = text.split(",").map(Number);
  if (all.some((value) => !Number.isSafeInteger(value) || value < 1))
    throw new Error(`--${name} is ${text}; expected integers of at least 1`);
  return all;
}

function systems(text: string): SystemName[] {
  const wanted = text.split(",");
  const unknown = wanted.find((name) => !systemNames.includes(name as SystemName));
  if (unknown !== undefined)
    throw new Error(`unknown system ${unknown}; expected one of ${systemNames.join(", ")}`);
  return systemNames.filter((name) => wanted.includes(name));
}
