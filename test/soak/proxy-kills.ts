import { setTimeout as pause } from "node:timers/promises";
import { encodeDlsn, firstDlsn } from "#core/stream/dlsn";
import { missingJava } from "#harness/java";
import { retry } from "#harness/processes";
import { ApacheDriver, type ApacheRecord } from "#harness/servers/apache-driver";
import { Processes } from "#harness/servers/processes";
import type { Server } from "#harness/servers/server";
import { startStreamCluster } from "#harness/servers/stream-cluster";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { formatDlsn } from "#prod/clients/streams/stream-input";
import { UsageError } from "#prod/platform/process/usage-error";
import { type Signal, signals } from "./gaps/cell.ts";
import { type StoredRecord, StreamLoad } from "./nodes/stream-load.ts";
import { integerOption, type Soak, type SoakContext, type SoakResult } from "./support/soak.ts";

const defaults = { kills: 50, shortKills: 2, streams: 3, clients: 3 };
/** Ends each stream, so that Apache's reader knows where to stop. */
const lastRecord = "end";
const reopensMax = 20;

export const soak: Soak = {
  summary: "Kills write proxies under load: every record is stored exactly once and in order.",
  usage: "[--kills N] [--signal NAME] [--streams N] [--clients N] [--no-apache]",
  optionHelp: [
    `--kills N          times to kill the proxy with the most streams (${defaults.kills}; --short ${defaults.shortKills})`,
    `--signal NAME      ${signals.join(", ")} (SIGKILL)`,
    `--streams N        streams (${defaults.streams})`,
    `--clients N        clients, each of which writes to all streams (${defaults.clients})`,
    "--no-apache        do not read with Apache DistributedLog, which needs a JDK and Maven",
  ],
  run,
};

/** @returns the milliseconds of the longest append, until every client has written to every stream again. */
async function killOwner(proxies: readonly Server[], load: StreamLoad, signal: Signal): Promise<number> {
  const countStreams = (): Promise<number[]> =>
    Promise.all(proxies.map((proxy) => proxy.metric("quorumlog_proxy_streams")));
  const counts = await retry("reading the proxies' metrics", countStreams);
  const victim = proxies[counts.indexOf(Math.max(...counts))] as Server;
  load.stalls();
  if (signal === "SIGSTOP") victim.signal(signal);
  else await victim.stop(signal);
  await load.writeToAll();
  const gapMs = load.stalls().appendMs;
  if (signal === "SIGSTOP") victim.signal("SIGCONT");
  else await victim.start();
  await victim.ready();
  await pause(Math.random() * 300);
  return gapMs;
}

async function readWithOurs(client: StreamClient, stream: string): Promise<StoredRecord[]> {
  const records: StoredRecord[] = [];
  for await (const { dlsn, data } of client.tail(stream, { follow: false }))
    records.push({ text: Buffer.from(data).toString(), position: formatDlsn(dlsn) });
  return records;
}

async function readWithApache(
  apache: ApacheDriver,
  namespace: string,
  stream: string,
  count: number,
): Promise<StoredRecord[]> {
  const records: StoredRecord[] = [];
  let from = firstDlsn;
  for (let reopens = 0; ; reopens++) {
    await apache.run("stream-reader", stream, namespace, stream, encodeDlsn(from));
    try {
      while (records.at(-1)?.text !== lastRecord) {
        const batch = Math.max(1, Math.min(1_000, count - records.length));
        for (const { dlsn, data } of await apache.run<readonly ApacheRecord[]>("read", stream, batch)) {
          records.push({ text: Buffer.from(data, "base64").toString(), position: dlsn.join(":") });
          from = { segment: dlsn[0], entryId: dlsn[1], slot: dlsn[2] + 1 };
        }
      }
      return records;
    } catch (error) {
      // DistributedLog 4.17 can start a read of a segment that it has finished, and then cancel it by moving on.
      if (!`${error}`.includes("ReadCancelledException") || reopens === reopensMax) throw error;
    }
  }
}

async function run({ values, short, progress, onStop }: SoakContext): Promise<SoakResult> {
  const kills = integerOption(values, "kills", short ? defaults.shortKills : defaults.kills, 1);
  const clients = integerOption(values, "clients", defaults.clients, 1);
  const streams = Array.from(
    { length: integerOption(values, "streams", defaults.streams, 1) },
    (_, n) => `s${n}`,
  );
  const signal = signals.find((name) => name === (values["signal"] ?? "SIGKILL"));
  if (signal === undefined) throw new UsageError(`--signal must be one of ${signals.join(", ")}`);
  const usesApache = values["no-apache"] !== true;
  const missing = usesApache ? missingJava() : undefined;
  if (missing !== undefined)
    throw new UsageError(`${missing}; pass --no-apache to read only with our client`);
  const processes = Processes.temporary("proxy-kills");
  onStop(() => void processes.stop());
  const gapsMs: number[] = [];
  let apache: ApacheDriver | undefined;
  let client: StreamClient | undefined;
  let load: StreamLoad | undefined;
  try {
    const cluster = await startStreamCluster(processes);
    const { namespace } = cluster;
    await Promise.all([0, 1, 2].map(() => cluster.startBookie()));
    const proxies = await Promise.all([0, 1, 2].map(() => cluster.startProxy()));
    client = new StreamClient({ namespace });
    for (const stream of streams) await client.create(stream);
    load = new StreamLoad(namespace, streams, clients);
    onStop(() => void load?.close());
    await load.writeToAll();
    progress.begin(`${signal} of a write proxy`, kills);
    while (gapsMs.length < kills) {
      progress.step(gapsMs.push(await killOwner(proxies, load, signal)));
      await progress.yieldToEventLoop();
    }
    await load.stop();
    for (const stream of streams) await client.append(stream, lastRecord);
    // That completes the segments, so that Apache's reader does not wait for a confirmation.
    await Promise.all(proxies.map((proxy) => proxy.stop()));
    if (usesApache) apache = await ApacheDriver.start();
    progress.begin("reading the streams", streams.length);
    for (const [at, stream] of streams.entries()) {
      const records = await readWithOurs(client, stream);
      load.verify("our client", stream, records.slice(0, -1));
      if (apache !== undefined)
        load.verify(
          "Apache's reader",
          stream,
          (await readWithApache(apache, namespace, stream, records.length)).slice(0, -1),
        );
      progress.step(at + 1);
    }
  } finally {
    await Promise.all([load?.close(), client?.close(), apache?.stop()]);
    await processes.dispose();
  }
  const sorted = gapsMs.toSorted((a, b) => a - b);
  const { acknowledged, problems } = load;
  const replay = `npm run soak -- proxy-kills --kills ${kills} --signal ${signal} --streams ${streams.length} --clients ${clients}`;
  return {
    title: `${clients} clients write to ${streams.length} streams through three proxies`,
    columns: ["kills", "records", "median gap, ms", "longest gap, ms"],
    rows: [[kills, acknowledged, sorted[kills >> 1] ?? 0, sorted.at(-1) ?? 0]],
    notes: [`All records were read by our client${usesApache ? " and by Apache DistributedLog" : ""}.`],
    figures: { acknowledged, gapsMs },
    failures: problems.map((what) => ({ what, replay })),
  };
}
