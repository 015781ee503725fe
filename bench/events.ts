import * as os from "node:os";
import { freePort } from "#harness/free-ports";
import { cpuSecondsOf, memoryOf } from "#harness/process-stats";
import { Processes } from "#harness/servers/processes";
import { logNode, peerList } from "#harness/servers/roles";
import { table } from "#harness/table";
import { EventClient } from "#prod/index";
import { UsageError } from "#prod/platform/process/usage-error";
import { Options } from "./compare/command.ts";

const usage = `Usage: npm run bench -- events [options]

Appends events of about 100 bytes to one log node, each in an append of its own, and ten to a stream. Then it kills the
node with SIGKILL, restarts it, and reads streams. Needs Linux.

  --events N,N       the sizes to measure (100000,1000000)
  --json             one JSON object instead of the table`;

const exitUsage = 64;
const eventsPerStream = 10;
const writers = 500;
const reads = 500;

/** `npm run bench -- events`. @returns the exit code. */
export async function benchmark(args: readonly string[]): Promise<number> {
  if (args.includes("--help") || args.includes("-h")) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  try {
    const options = new Options(usage, args);
    const results: { readonly [figure: string]: number }[] = [];
    for (const events of options.integers("events", [100_000, 1_000_000], 10_000_000, eventsPerStream))
      results.push(await measure(Math.floor(events / eventsPerStream)));
    const rows = Object.keys(results[0] ?? {}).map((name) => [
      name,
      ...results.map((one) => `${Number(one[name]?.toFixed(2))}`),
    ]);
    const text = options.flag("json")
      ? JSON.stringify({ results })
      : table(rows, (_, column) => column > 0).join("\n");
    process.stdout.write(`${text}\n`);
    return 0;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`bench events: ${error.message}\n${usage}\n`);
    return exitUsage;
  }
}

async function measure(streams: number): Promise<{ readonly [figure: string]: number }> {
  const processes = Processes.temporary("bench-events");
  const port = await freePort();
  const peers = peerList([port]);
  const client = new EventClient({ peers, timeoutMs: 300_000 });
  try {
    const node = await (await logNode(processes, { id: "n0", port, peers }, ["--program", "events"])).start();
    const cpuSeconds = (): number => cpuSecondsOf(node.pid) ?? Number.NaN;
    const residentMiB = (): number => memoryOf(node.pid)?.residentMiB ?? Number.NaN;
    const emptyMiB = residentMiB();
    const loadMs = await timed(() => load(client, streams));
    const loaded = {
      "load, s": loadMs / 1_000,
      "load, CPU s of the node": cpuSeconds(),
      "RSS after the load, MiB": residentMiB(),
    };
    await node.kill();
    const restartMs = await timed(async () => {
      await node.start();
      await read(client, 0);
    });
    const restarted = {
      "restart until a read, s": restartMs / 1_000,
      "restart, CPU s": cpuSeconds(),
      "RSS after the restart, MiB": residentMiB(),
    };
    const readMs: number[] = [];
    for (let n = 0; n < reads; n++) readMs.push(await timed(() => read(client, (n * 7_919) % streams)));
    readMs.sort((a, b) => a - b);
    return {
      events: streams * eventsPerStream,
      streams,
      "RSS when empty, MiB": emptyMiB,
      ...loaded,
      ...restarted,
      "read of a stream, median ms": readMs[reads / 2] as number,
      "read of a stream, p99 ms": readMs[reads * 0.99] as number,
      "read of a stream, CPU ms of the node": ((cpuSeconds() - restarted["restart, CPU s"]) * 1_000) / reads,
      "load average": os.loadavg()[0] as number,
    };
  } finally {
    await client.close();
    await processes.dispose();
  }
}

/** Each round adds one event to every stream, so a stream's events are spread over the whole log. */
async function load(client: EventClient, streams: number): Promise<void> {
  for (let version = 0; version < eventsPerStream; version++) {
    const event = { type: "deposited", amount: version, note: "x".repeat(60) };
    let next = 0;
    const write = async (): Promise<void> => {
      while (next < streams) await client.append(`account-${next++}`, [event], { expectedVersion: version });
    };
    await Promise.all(Array.from({ length: writers }, write));
  }
}

async function read(client: EventClient, stream: number): Promise<void> {
  let count = 0;
  for await (const { events } of client.read(`account-${stream}`)) count += events.length;
  if (count !== eventsPerStream) throw new Error(`account-${stream} has ${count} events`);
}

async function timed(run: () => Promise<void>): Promise<number> {
  const begun = performance.now();
  await run();
  return performance.now() - begun;
}
