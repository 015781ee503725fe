/** The client of `prod-all`. */

import { EventClient } from "#prod/clients/events/event-client";
import { LogClient } from "#prod/clients/log/log-client";
import { StreamClient } from "#prod/clients/streams/stream-client";
import { formatDlsn } from "#prod/clients/streams/stream-input";
import type { Simulation } from "#simulate/simulate";
import { type Append, History, ignoreFault, type Stored, stored } from "./history.ts";

export interface Sequence {
  readonly name: string;
  readonly appends: readonly Append[];
  readonly contents: readonly Stored[];
}

export default async function run(
  sim: Simulation<{ readonly hosts: string[] }>,
): Promise<readonly Sequence[]> {
  const options = { hosts: sim.data.hosts, timeoutMs: 30_000 };
  const [log, events, streams] = [
    new LogClient(options),
    new EventClient<string>(options),
    new StreamClient(options),
  ];
  /** Writes until an append is acknowledged after the faults. */
  const use = async (
    name: string,
    send: (text: string) => Promise<string | number>,
    read: () => Promise<Stored[]>,
  ): Promise<Sequence> => {
    const history = new History();
    while ((await history.append(name, send)).outcome !== "acknowledged" || sim.faulty) await sim.sleep(200);
    return { name, appends: history.appends, contents: await read() };
  };
  const useStream = async (): Promise<Sequence> => {
    while ((await streams.create("s").catch(ignoreFault)) === undefined) await sim.sleep(200);
    return await use(
      "stream",
      async (text) => formatDlsn(await streams.append("s", text)),
      () =>
        Array.fromAsync(streams.tail("s", { follow: false }), ({ dlsn, data }) =>
          stored(formatDlsn(dlsn), data),
        ),
    );
  };
  const sequences = await Promise.all([
    use(
      "log",
      async (text) => (await log.append(text)).index,
      () => Array.fromAsync(log.tail({ follow: false }), ({ index, data }) => stored(index, data)),
    ),
    use(
      "events",
      async (text) => (await events.append("s", [text], { expectedVersion: "any" })).version,
      () =>
        Array.fromAsync(events.read("s"), (commit) => ({
          position: `${commit.version}`,
          text: `${commit.events}`,
        })),
    ),
    useStream(),
  ]);
  await Promise.all([log.close(), events.close(), streams.close()]);
  return sequences;
}
