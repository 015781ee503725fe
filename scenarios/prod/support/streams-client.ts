/** The client of `prod-streams`. */

import { LogError } from "#core/base/errors";
import { type Metadata, MetadataFault } from "#core/io/metadata";
import { parseNamespaceUri } from "#core/stream/namespace-uri";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { formatDlsn } from "#prod/clients/streams/stream-input";
import { withMetadata } from "#prod/servers/bookie/cluster-tools";
import { ensureFormatted, ensureNamespace } from "#prod/servers/write-proxy/provision";
import type { Simulation } from "#simulate/simulate";
import { type Append, History, ignoreFault, type Stored, stored } from "./history.ts";

export interface Cluster {
  readonly zkServers: string;
  readonly ledgersRoot: string;
  readonly namespace: string;
  readonly zkTimeoutMs: number;
  readonly bookies: number;
}

/** A stream or a ledger. */
export interface Sequence {
  readonly name: string;
  readonly appends: readonly Append[];
  readonly tailed: readonly Stored[];
  readonly contents: readonly Stored[];
}

type Sim = Simulation<Cluster>;

export default async function run(sim: Sim): Promise<readonly Sequence[]> {
  const { zkServers, ledgersRoot, namespace, zkTimeoutMs } = sim.data;
  // What `ledger format` and `namespace create` do. Those commands end their process when they fail.
  const provision = async (metadata: Metadata): Promise<void> => {
    await ensureFormatted(metadata, ledgersRoot);
    await ensureNamespace(metadata, parseNamespaceUri(namespace), { servers: zkServers, root: ledgersRoot });
  };
  await retry(sim, "provision", () =>
    withMetadata({ zkServers, zkTimeoutMs }, provision).catch((error) => {
      throw error instanceof MetadataFault ? new LogError("unavailable", error.message) : error;
    }),
  );

  const streams = [0, 1].map(() => new StreamClient({ namespace, zkTimeoutMs })) as [
    StreamClient,
    StreamClient,
  ];
  const ledgers = new LedgerClient({ zkServers, ledgersRoot, zkTimeoutMs });
  const useLedgers = async (): Promise<Sequence[]> => {
    const all: Sequence[] = [];
    for (let isLast = false; !isLast;) {
      isLast = !sim.faulty;
      all.push(await useLedger(sim, ledgers));
    }
    return all;
  };
  void expireSessions(sim);
  const sequences = await Promise.all([
    useStream(sim, streams, "a"),
    useStream(sim, streams, "b"),
    useLedgers(),
  ]);
  // Whatever happened to their sessions, all bookies are registered again, and either proxy can serve alone.
  await retry(sim, "use all bookies", () => ledgers.create({ ensembleSize: sim.data.bookies }));
  await sim.crash(`proxy${1 + (sim.seed % 2)}`);
  sequences.push(await useStream(sim, streams, "c"));
  await Promise.all([...streams, ledgers].map((client) => client.close()));
  return sequences.flat();
}

/** Random partitions cut the client off from only one host at a time, which its sessions survive. */
async function expireSessions(sim: Sim): Promise<void> {
  const servers = sim.data.zkServers.split(",").map((address) => address.replace(/:\d+$/, ""));
  for (await sim.sleep(Math.random() * 8_000); sim.faulty; await sim.sleep(Math.random() * 12_000)) {
    const partition = sim.partition(["client"], servers);
    await sim.sleep(Math.random() * 2 * sim.data.zkTimeoutMs);
    partition.heal();
  }
}

/** Repeats a call until no fault fails it. The run times out if that never happens. */
async function retry<T>(sim: Sim, what: string, call: () => Promise<T>): Promise<T> {
  for (; ; await sim.sleep(300)) {
    try {
      return await call();
    } catch (error) {
      ignoreFault(error);
      console.log(`${what}: ${(error as Error).message}`);
    }
  }
}

/** Some calls time out, before or after they are sent. */
function limits(): { timeoutMs?: number } {
  return Math.random() < 0.8 ? {} : { timeoutMs: Math.ceil(Math.random() * 1_000) };
}

/** Two clients append to a stream, and one of them follows it. */
async function useStream(sim: Sim, clients: [StreamClient, StreamClient], name: string): Promise<Sequence> {
  const [first, second] = clients;
  const history = new History();
  const append = (client: StreamClient, writer: string, options = {}): Promise<Append> =>
    history.append(writer, async (text) => formatDlsn(await client.append(name, text.padEnd(200), options)));
  await retry(sim, `create ${name}`, () => first.create(name));

  const write = async (client: StreamClient, writer: string): Promise<void> => {
    const calls = [];
    for (; sim.faulty; await sim.sleep(Math.random() * 1_000))
      for (let n = 0; n < 3; n++) calls.push(append(client, writer, limits()));
    await Promise.all(calls);
    while ((await append(client, writer)).outcome !== "acknowledged") await sim.sleep(300);
  };
  const tailed: Stored[] = [];
  let last: string | undefined;
  const stop = new AbortController();
  const follow = async (): Promise<void> => {
    const options = { after: tailed.at(-1)?.position, signal: stop.signal };
    for await (const { dlsn, data } of second.read(name, options))
      tailed.push(stored(formatDlsn(dlsn), data));
  };
  const finish = async (): Promise<void> => {
    await Promise.all([write(first, "first"), write(second, "second")]);
    while (last === undefined) last = (await append(first, "first")).position;
    while (!tailed.some(({ position }) => position === last)) await sim.sleep(100);
    stop.abort();
  };
  await Promise.all([retry(sim, `tail ${name}`, follow), finish()]);

  const contents = await retry(sim, `read ${name}`, async () => {
    const all: Stored[] = [];
    for await (const { dlsn, data } of first.tail(name, { follow: false }))
      all.push(stored(formatDlsn(dlsn), data));
    return all;
  });
  return { name: `stream ${name}`, appends: history.appends, tailed, contents };
}

/** Writes a ledger while a reader follows it. Then its writer closes it, or a reader fences it. */
async function useLedger(sim: Sim, client: LedgerClient): Promise<Sequence> {
  const history = new History();
  const writer = await retry(sim, "create a ledger", () => client.create());
  const id = writer.ledgerId;
  const name = `ledger ${id}`;
  const tailed: Stored[] = [];
  const follow = async (): Promise<void> => {
    const reader = await client.open(id, { recover: false });
    for await (const { entryId, data } of reader.tail({ from: tailed.length }))
      tailed.push(stored(entryId, data));
  };
  const following = retry(sim, `tail ${name}`, follow);

  const calls = [];
  for (let n = 0; n < 30; n++) {
    if (n % 3 === 0) await sim.sleep(Math.random() * 600);
    calls.push(history.append("writer", (text) => writer.append(text, limits())));
  }
  if (Math.random() < 0.5) await writer.close().catch(ignoreFault);
  const contents = await retry(sim, `recover ${name}`, async () => {
    const all: Stored[] = [];
    for await (const { entryId, data } of (await client.open(id)).read()) all.push(stored(entryId, data));
    return all;
  });
  await Promise.all([...calls, following]);
  await writer.close().catch(ignoreFault);
  return { name, appends: history.appends, tailed, contents };
}
