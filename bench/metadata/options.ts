import * as os from "node:os";
import { parseArgs } from "node:util";
import { numbers } from "../append/options.ts";

export const usage = `Usage: npm run bench -- metadata [options]

Measures local metadata servers, alternating with Apache ZooKeeper if it is installed. Both sync each write before
they respond. Compare results only within one run.

  --seconds N        duration of each load, after a one-second warm-up (3)
  --servers N,N      1, 3 or both (1,3)
  --in-flight N,N    requests in flight, on one connection to the leader (1,100)
  --bytes N          znode data size (256)
  --alone            without Apache ZooKeeper
  --dir DIR          data directory (the system's temporary directory)
  --json             one JSON object instead of the table`;

export interface MetadataBenchOptions {
  readonly seconds: number;
  readonly servers: readonly number[];
  readonly inFlight: readonly number[];
  readonly bytes: number;
  readonly alone: boolean;
  readonly directory: string;
  readonly json: boolean;
}

/** @throws Error if an option is invalid. */
export function parseOptions(args: readonly string[]): MetadataBenchOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seconds: { type: "string", default: "3" },
      servers: { type: "string", default: "1,3" },
      "in-flight": { type: "string", default: "1,100" },
      bytes: { type: "string", default: "256" },
      alone: { type: "boolean", default: false },
      dir: { type: "string", default: os.tmpdir() },
      json: { type: "boolean", default: false },
    },
  });
  const seconds = Number(values.seconds);
  if (!(seconds >= 0.1 && seconds <= 3_600))
    throw new Error(`--seconds is ${values.seconds}; expected 0.1 to 3600`);
  const servers = numbers("servers", values.servers);
  if (servers.some((count) => count !== 1 && count !== 3))
    throw new Error(`--servers is ${values.servers}; expected 1 or 3`);
  const inFlight = numbers("in-flight", values["in-flight"]);
  if (Math.max(...inFlight) > inFlightMax)
    throw new Error(`--in-flight is ${values["in-flight"]}; expected 1 to ${inFlightMax}`);
  const [bytes = 0, ...more] = numbers("bytes", values.bytes);
  if (more.length > 0 || bytes > bytesMax)
    throw new Error(`--bytes is ${values.bytes}; expected one number up to ${bytesMax}`);
  const { alone, dir: directory, json } = values;
  return { seconds, servers, inFlight, bytes, alone, directory, json };
}

/** Beyond this, requests only queue up in front of the servers. */
const inFlightMax = 1_000;
/** Three values of this size must fit in the frame of a multi request. */
const bytesMax = 262_144;
