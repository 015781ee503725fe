import { once } from "node:events";
import * as path from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { freePort } from "#harness/free-ports";
import { spawnOwned } from "#harness/processes";
import { compiledProgram } from "#harness/project";
import { startBrokerGroup } from "#harness/servers/broker-group";
import { logNode } from "#harness/servers/roles";
import { localAddress } from "#harness/servers/server";
import {
  type Build,
  type Case,
  checkCount,
  closing,
  type Group,
  newName,
  type Prepare,
  patientElections,
  repeating,
  timeoutMs,
} from "./case.ts";
import { startLogNodes } from "./log.ts";

/** Runs Node.js to its end. @returns the number of lines of its output. */
async function node(args: readonly string[], input = ""): Promise<number> {
  const child = spawnOwned(process.execPath, args, ["pipe", "pipe", "pipe"]);
  child.stdin?.on("error", () => undefined).end(input);
  const outputs = [child.stdout, child.stderr].map((stream) => (stream === null ? "" : text(stream)));
  const [[code], output = "", errors] = await Promise.all([once(child, "close"), ...outputs]);
  if (code !== 0) throw new Error(`${args.join(" ")} exited with ${code}: ${errors}`);
  return output.split("\n").length - 1;
}

const quorumlog = ({ root }: Build, args: readonly string[], input?: string): Promise<number> =>
  node([compiledProgram("quorumlog", root), ...args], input);
const linesOf = (count: number): string => `${"x".repeat(99)}\n`.repeat(count);
const patient = ["--timeout", `${timeoutMs}ms`];

export const logCommand: Group = async (build) => {
  const peers = await startLogNodes(build);
  const log = (args: readonly string[], input?: string) =>
    quorumlog(build, ["log", ...args, "--peers", peers, ...patient], input);
  const append = (count: number) => log(["append", "-", "--lines"], linesOf(count));
  const tailing =
    (...flags: readonly string[]): Prepare =>
    async (count) => {
      await append(count);
      return async () => checkCount(await log(["tail", "--count", `${count}`, ...flags]), count);
    };
  return {
    "append --lines": { count: 10_000, prepare: async (count) => () => append(count) },
    tail: { count: 10_000, prepare: tailing() },
    "tail --json": { count: 10_000, prepare: tailing("--json") },
  };
};

export const topicCommand: Group = async (build) => {
  const { nameServer } = await startBrokerGroup(build.processes, patientElections);
  const topic = (args: readonly string[], input?: string) =>
    quorumlog(build, ["topic", ...args, "--name-server", nameServer, ...patient], input);
  const sending = async (count: number, name: string = newName()) => {
    await topic(["create", name]);
    return () => topic(["send", name, "-", "--lines"], linesOf(count));
  };
  const tailing: Prepare = async (count) => {
    const name = newName();
    await (await sending(count, name))();
    return async () => checkCount(await topic(["tail", name]), count);
  };
  return { "send --lines": { count: 10_000, prepare: sending }, tail: { count: 10_000, prepare: tailing } };
};

/** An operation is a whole process. */
export const start: Group = async (build) => {
  const { processes, root, clients } = build;
  const running = (run: () => Promise<unknown>): Case => ({ ...repeating(3, 1, run), hasOneSize: true });
  const script = (code: string): Case => running(() => node(["--input-type=module", "-e", code]));
  const urlOf = (file: string): string =>
    JSON.stringify(pathToFileURL(path.join(root, "dist/prod", file)).href);
  const cluster = (service: string): Case =>
    script(`const { startCluster } = await import(${urlOf("testing/start-cluster.js")});
      await (await startCluster({ services: ["${service}"] })).close();`);
  const firstAppend = async (): Promise<void> => {
    const port = await freePort();
    const id = `n${port}`;
    const peers = `${id}-${localAddress(port)}`;
    const server = await (await logNode(processes, { id, port, peers }, [])).start();
    const client = closing(build, new clients.LogClient({ peers, timeoutMs }));
    await client.append("first");
    await client.close();
    await server.kill();
  };
  return {
    "an empty script": script(""),
    'import "quorumlog"': script(`await import(${urlOf("index.js")})`),
    "import of QueueClient alone": script(`await import(${urlOf("clients/queues/queue-client.js")})`),
    "quorumlog --help": running(() => quorumlog(build, ["--help"])),
    "a log node until its first append": running(firstAppend),
    "startCluster, log": cluster("log"),
    "startCluster, brokers": cluster("brokers"),
  };
};
