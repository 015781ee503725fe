import type { ByteWriter } from "#core/base/bytes";
import { openAcl } from "#core/metadata/acl";
import { operations } from "#core/metadata/codes";
import { createRequest, multiEnd, multiHeader, pathWatch, setDataRequest } from "#core/metadata/records";
import { retry } from "#harness/processes";
import { PlainClient, type Reply } from "./plain-client.ts";

export const createsPerMulti = 500;
const multisInFlight = 4;
const wideChildrenMax = 100_000;
const childrenPerDirectory = 1_000;
/** Apache ZooKeeper keeps this many transactions in memory. Small ones replace the multis there. */
const cachedTransactions = 500;
const sessionMsMax = 180_000;

/** A tree of `count` leaves: a tenth in one wide directory, and the rest in directories of a thousand. */
export class LargeTree {
  readonly wideChildren: number;
  private readonly count: number;
  private readonly data: Uint8Array;
  private readonly directories: readonly string[];

  constructor(count: number, bytes: number) {
    this.count = count;
    this.data = new Uint8Array(bytes).fill(65);
    this.wideChildren = Math.min(Math.ceil(count / 10), wideChildrenMax);
    const length = Math.ceil((count - this.wideChildren) / childrenPerDirectory);
    this.directories = [
      "/bench",
      "/bench/wide",
      ...Array.from({ length }, (_, n) => `/bench/directory-${n}`),
    ];
  }

  private pathOf(leaf: number): string {
    const directory = 2 + Math.floor((leaf - this.wideChildren) / childrenPerDirectory);
    return `${this.directories[leaf < this.wideChildren ? 1 : directory]}/node-${String(leaf).padStart(10, "0")}`;
  }

  load(port: number): Promise<void> {
    return withClient(port, async (client) => {
      for (let at = 0; at < this.directories.length; at += createsPerMulti)
        await this.create(client, this.directories.slice(at, at + createsPerMulti));
      let next = 0;
      const work = async (): Promise<void> => {
        while (next < this.count) {
          const length = Math.min(createsPerMulti, this.count - next);
          await this.create(
            client,
            Array.from({ length }, () => this.pathOf(next++)),
          );
        }
      };
      await Promise.all(Array.from({ length: multisInFlight }, work));
      const touch = (w: ByteWriter): void =>
        setDataRequest.put(w, { path: "/bench", data: null, version: -1 });
      await Promise.all(
        Array.from({ length: cachedTransactions }, () => call(client, operations.setData, touch)),
      );
    });
  }

  private async create(client: PlainClient, paths: readonly string[]): Promise<void> {
    const { body } = await call(client, operations.multi, (w) => {
      for (const path of paths) {
        multiHeader.put(w, { type: operations.create, done: false, err: -1 });
        createRequest.put(w, { path, data: this.data, acl: openAcl, flags: 0 });
      }
      multiHeader.put(w, multiEnd);
    });
    if (multiHeader.get(body).type === operations.error) throw new Error(`the multi for ${paths[0]} failed`);
  }

  /** Waits until the server can read the last leaf. */
  readLast(port: number): Promise<void> {
    const put = (w: ByteWriter): void =>
      pathWatch.put(w, { path: this.pathOf(this.count - 1), watch: false });
    return withClient(port, async (client) => void (await call(client, operations.getData, put)));
  }

  /** Lists the wide directory and counts all znodes, and checks both results. */
  list(port: number, times: number): Promise<void> {
    return withClient(port, async (client) => {
      for (let left = times; left > 0; left--) {
        const names = await call(client, operations.getChildren, (w) =>
          pathWatch.put(w, { path: "/bench/wide", watch: false }),
        );
        const all = await call(client, operations.getAllChildrenNumber, (w) => w.text("/bench"));
        if (
          names.body.u32() !== this.wideChildren ||
          all.body.u32() !== this.count + this.directories.length - 1
        )
          throw new Error("the server does not have all znodes");
      }
    });
  }
}

async function withClient(port: number, use: (client: PlainClient) => Promise<void>): Promise<void> {
  const { client } = await retry(
    "a session",
    () => PlainClient.connect({ port, timeOut: 40_000 }),
    sessionMsMax,
  );
  try {
    await use(client);
  } finally {
    await client.disconnect();
  }
}

async function call(client: PlainClient, type: number, put: (w: ByteWriter) => void): Promise<Reply> {
  const reply = await client.call(type, put);
  if (reply.err !== 0) throw new Error(`operation ${type} failed with error ${reply.err}`);
  return reply;
}
