import { startDlogLocal } from "#harness/servers/stream-cluster";
import type { LedgerClient, StreamClient } from "#prod/index";
import {
  type Cases,
  closing,
  each,
  type Group,
  newName,
  type Prepare,
  readAll,
  repeating,
  timeoutMs,
} from "./case.ts";

const data = new Uint8Array(1_024).fill(65);

export function streamCases(client: StreamClient): Cases {
  /** The first record makes a write proxy open the stream. */
  const open = async (): Promise<string> => {
    const name = newName();
    await client.create(name);
    await client.append(name, data);
    return name;
  };
  const appending =
    (inFlight: number): Prepare =>
    async (count) => {
      const name = await open();
      return () => each(count, inFlight, () => client.append(name, data));
    };
  const reading: Prepare = async (count) => {
    const name = await open();
    await each(count - 1, 256, () => client.append(name, data));
    return () => readAll(client.read(name, { follow: false }), count);
  };
  return {
    "append, 1 in flight": { count: 100, prepare: appending(1) },
    "append, 256 in flight": { count: 3_000, prepare: appending(256) },
    read: { count: 3_000, prepare: reading },
    "create and append once": repeating(10, 1, open),
  };
}

export const streams: Group = async (build) => {
  const { namespace } = await startDlogLocal(build.processes);
  return streamCases(closing(build, new build.clients.StreamClient({ namespace, timeoutMs })));
};

export function ledgerCases(client: LedgerClient): Cases {
  const write = async (count: number, inFlight: number) => {
    const ledger = await client.create();
    await each(count, inFlight, () => ledger.append(data));
    await ledger.close();
    return ledger.ledgerId;
  };
  const reading: Prepare = async (count) => {
    const id = await write(count, 256);
    return async () => readAll((await client.open(id)).read(), count);
  };
  return {
    "append, 1 in flight": { count: 100, prepare: async (count) => () => write(count, 1) },
    "append, 256 in flight": { count: 3_000, prepare: async (count) => () => write(count, 256) },
    read: { count: 3_000, prepare: reading },
    "create, append once and close": repeating(10, 1, () => write(1, 1)),
  };
}

export const ledgers: Group = async (build) => {
  const { servers, ledgersRoot } = await startDlogLocal(build.processes);
  return ledgerCases(
    closing(build, new build.clients.LedgerClient({ zkServers: servers, ledgersRoot, timeoutMs })),
  );
};
