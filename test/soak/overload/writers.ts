import { responseCodes } from "#core/broker/protocol/codes";
import { LedgerClient, LogClient, StreamClient } from "#prod/index";
import { eventually, failure, idOf, range, within } from "./basics.ts";
import { TopicClient } from "./topic-client.ts";
import { ZnodeSession } from "./znode-session.ts";

export type Service = "log" | "metadata" | "ledger" | "stream" | "topic";

/** How clients reach a service. */
export interface Target {
  readonly service: Service;
  /** The peers, the metadata servers or the namespace. */
  readonly address: string;
  /** Of the metadata servers or the brokers, with the leader first. */
  readonly ports: readonly number[];
}

export interface WriterOptions {
  readonly timeoutMs?: number;
  /** For ZooKeeper: the number of sessions, and the writes that each keeps in flight. */
  readonly sessions?: number;
  readonly inFlightMax?: number;
}

export interface Writer {
  write(data: Uint8Array): Promise<unknown>;
  /** The ids of all stored writes. */
  read(): AsyncIterable<number>;
  expiries?(): number;
  close(): unknown;
}

type Open = (target: Target, name: string, options: WriterOptions) => Promise<Writer>;

const callOptions = ({ timeoutMs }: WriterOptions) => (timeoutMs === undefined ? {} : { timeoutMs });

async function* idsOf(entries: AsyncIterable<{ readonly data: Uint8Array }>): AsyncIterable<number> {
  for await (const { data } of entries) yield idOf(data);
}

const log: Open = async ({ address }, _name, options) => {
  const client = new LogClient({ peers: address });
  return {
    write: (data) => client.append(data, callOptions(options)),
    read: () => idsOf(client.tail({ follow: false })),
    close: () => client.close(),
  };
};

const ledger: Open = async ({ address }, _name, options) => {
  const client = new LedgerClient({ zkServers: address });
  const handle = await client.create();
  return {
    write: (data) => handle.append(data, callOptions(options)),
    async *read() {
      await within(10_000, Promise.allSettled([handle.close()]));
      yield* idsOf((await client.open(handle.ledgerId)).read());
    },
    close: () => client.close(),
  };
};

const stream: Open = async ({ address }, name, options) => {
  const client = new StreamClient({ namespace: address });
  await client.create(name);
  return {
    write: (data) => client.append(name, data, callOptions(options)),
    read: () => idsOf(client.tail(name, { follow: false })),
    close: () => client.close(),
  };
};

const metadata: Open = async (
  { ports },
  name,
  { inFlightMax = Number.POSITIVE_INFINITY, sessions: count = 4 },
) => {
  const sessions = range(count).map((n) => new ZnodeSession(ports, n + 1));
  let turn = 0;
  await sessions[0]?.create(`/${name}`, "");
  return {
    async write(data) {
      const session = sessions[turn++ % count] as ZnodeSession;
      if (session.inFlight >= inFlightMax) throw failure("held-back", "later");
      await session.create(`/${name}/${idOf(data)}-`, data, true);
    },
    async *read() {
      const reader = new ZnodeSession(ports);
      await reader.sync();
      const names = await reader.read("getChildren", `/${name}`).finally(() => reader.close());
      for (let at = 4; at < names.length; at += 4 + names.readInt32BE(at)) yield idOf(names.subarray(at + 4));
    },
    expiries: () => sessions.reduce((sum, { expiries }) => sum + expiries, 0),
    close: () => sessions.map((session) => session.close()),
  };
};

/** Where the body of a stored message begins. */
const bodyOffset = 88;

const topic: Open = async ({ ports: [port = 0] }, name, { timeoutMs }) => {
  const client = new TopicClient(port);
  await eventually(10_000, () => client.createTopic(name).then(() => true));
  return {
    // Apache's producers time out after 3 s.
    write: (data) => client.send(name, data, timeoutMs === undefined ? 120_000 : 3_000),
    async *read() {
      for (let offset = 0; ;) {
        const { code, remark, body = Buffer.alloc(0), extFields } = await client.pull(name, offset);
        if (code === responseCodes.pullNotFound) return;
        if (code !== responseCodes.success) throw new Error(`a pull failed with ${code} ${remark}`);
        for (let at = 0; at < body.length; at += body.readUInt32BE(at))
          yield idOf(body.subarray(at + bodyOffset));
        offset = Number(extFields?.["nextBeginOffset"]);
      }
    },
    close: () => client.close(),
  };
};

/** @param name separates the data of different writers. */
export const openWriter: Open = (target, name, options) =>
  ({ log, metadata, ledger, stream, topic })[target.service](target, name, options);
