import { LedgerClient } from "quorumlog";
import type { ApacheDriver } from "#harness/servers/apache-driver";
import type { KillableBookies } from "./killable-bookies.ts";

const password = "secret";

/** What both clients can do. Entries are numbers, padded with dots to ten characters. */
export interface InteropClient {
  /** @returns the ledger's id. It is open under that name. */
  create(): Promise<bigint>;
  append(id: bigint, first: number, count: number): Promise<unknown>;
  /** Fences the writer. */
  recover(id: bigint): Promise<readonly string[]>;
  tail(id: bigint, count: number): Promise<readonly string[]>;
  remove(id: bigint): Promise<unknown>;
  close(): Promise<void>;
}

export function ourClient({ servers, ledgersRoot }: KillableBookies): InteropClient {
  const client = new LedgerClient({ zkServers: servers, ledgersRoot });
  const written = new Map<bigint, Awaited<ReturnType<LedgerClient["create"]>>>();
  return {
    create: async () => {
      const ledger = await client.create({ password, ackQuorumSize: 2 });
      written.set(ledger.ledgerId, ledger);
      return ledger.ledgerId;
    },
    append: (id, first, count) =>
      Promise.all(
        Array.from({ length: count }, (_, at) => written.get(id)?.append(`${first + at}`.padEnd(10, "."))),
      ),
    recover: async (id) => {
      const read: string[] = [];
      const ledger = await client.open(id, { password });
      for await (const { data } of ledger.read()) read.push(Buffer.from(data).toString());
      return read;
    },
    tail: async (id, count) => {
      const read: string[] = [];
      const ledger = await client.open(id, { password, recover: false });
      for await (const { data } of ledger.tail())
        if (read.push(Buffer.from(data).toString()) === count) break;
      return read;
    },
    remove: (id) => client.delete(id),
    close: () => client.close(),
  };
}

export function apacheClient({ servers, ledgersRoot }: KillableBookies, apache: ApacheDriver): InteropClient {
  const uri = `zk+hierarchical://${servers}${ledgersRoot}`;
  const decoded = (all: readonly string[]): readonly string[] =>
    all.map((data) => Buffer.from(data, "base64").toString());
  return {
    create: async () => {
      const id = BigInt(await apache.run<string>("create-ledger", "new", uri, "CRC32C"));
      await apache.run("name-ledger", "new", id);
      return id;
    },
    append: (id, first, count) => apache.run("append", id, first, count, 10),
    recover: async (id) => decoded(await apache.run("read-ledger", uri, id, "CRC32C", true)),
    tail: async (id, count) => decoded(await apache.run("tail-ledger", uri, id, count)),
    remove: (id) => apache.run("delete-ledger", uri, id),
    close: () => apache.stop(),
  };
}
