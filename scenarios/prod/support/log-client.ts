/** The client of `prod-log`. */

import { LogClient } from "#prod/clients/log/log-client";
import type { Simulation } from "#simulate/simulate";
import { type Append, History, ignoreFault, type Stored, stored } from "./history.ts";

export interface LogResult {
  readonly appends: readonly Append[];
  readonly tailed: readonly Stored[];
  readonly contents: readonly Stored[];
}

/** More than the 4,096 appends that the client accepts before calls wait in its queue. */
const burstAppends = 4_300;
const patient = { timeoutMs: 30_000 };

export default async function run(
  sim: Simulation<{ readonly peers: string; readonly nodes: readonly string[] }>,
): Promise<LogResult> {
  const { peers } = sim.data;
  const history = new History();
  const [first, second, reader] = [
    new LogClient({ peers }),
    new LogClient({ peers }),
    new LogClient({ peers }),
  ];
  const append = (
    client: LogClient,
    options: Parameters<LogClient["append"]>[1],
    bytes = 0,
  ): Promise<Append> =>
    history.append(
      client === first ? "first" : "second",
      async (text) => (await client.append(text.padEnd(bytes), options)).index,
    );
  /** Some calls time out or are cancelled while they are queued, and some while they are in flight. */
  const limits = (): Parameters<LogClient["append"]>[1] => {
    const ms = Math.ceil(Math.random() * 1_000);
    return Math.random() < 0.8 ? {} : ms % 2 === 0 ? { timeoutMs: ms } : { signal: AbortSignal.timeout(ms) };
  };

  const write = async (client: LogClient): Promise<void> => {
    const calls = [];
    for (; sim.faulty; await sim.sleep(Math.random() * 300))
      for (let n = 0; n < 3; n++) calls.push(append(client, limits(), Math.random() * 2_000));
    await Promise.all(calls);
  };
  const burst = async (): Promise<void> => {
    await sim.sleep(Math.random() * 5_000);
    await Promise.all(
      Array.from({ length: burstAppends }, (_, n) => append(first, n < 4_000 ? {} : limits())),
    );
  };
  const read = async (): Promise<void> => {
    for (; sim.faulty; await sim.sleep(200)) {
      const last = history.appends.findLast(({ outcome }) => outcome === "acknowledged");
      if (last === undefined) continue;
      const index = Number(last.position);
      const entry = await reader.get(index).catch((error) => {
        return error.code === "index-out-of-range" ? Promise.reject(error) : ignoreFault(error);
      });
      if (entry !== undefined && stored(index, entry.data).text !== last.text)
        throw new Error(`a read of entry ${index} did not return "${last.text}"`);
    }
  };
  const tailed: Stored[] = [];
  const follow = async (): Promise<void> => {
    for await (const { index, data } of reader.tail()) {
      tailed.push(stored(index, data));
      if (tailed.at(-1)?.text.startsWith("last")) return;
    }
  };
  const finish = async (): Promise<void> => {
    await Promise.all([write(first), write(second), burst(), read()]);
    // After a disk error, a node stays `failed` until an operator restarts it.
    for (const node of sim.data.nodes) {
      const status = await reader.status(node).catch(ignoreFault);
      if (status?.standing === "failed") await sim.restart(node);
    }
    for (const client of [first, second]) {
      const { outcome } = await append(client, patient);
      if (outcome !== "acknowledged") throw new Error(`an append after the faults ended as ${outcome}`);
    }
    await history.append("last", async (text) => (await reader.append(text, patient)).index);
  };

  await Promise.all([follow(), finish()]);
  const contents: Stored[] = [];
  for await (const { index, data } of second.tail({ follow: false })) contents.push(stored(index, data));
  await Promise.all([first.close(), second.close(), reader.close()]);
  return { appends: history.appends, tailed, contents };
}
