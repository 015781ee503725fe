import { setTimeout as pause } from "node:timers/promises";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { PlainClient, type PlainClientOptions } from "#bench/metadata/plain-client";
import { requests } from "#core/broker/protocol/codes";
import { errors, operations } from "#core/metadata/codes";
import { createRequest } from "#core/metadata/records";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import type { WireTls } from "#prod/platform/wire/wire-tcp";
import { BrokerSender } from "../nodes/broker-sender.ts";
import type { Writer } from "../nodes/service-loads.ts";

/**
 * Clients that reconnect or fetch the route as early as their protocols allow, so that a gap is the server's.
 * Apache's Java clients wait longer.
 */
type EagerClient = Omit<Writer, "stored">;

const sessionMs = 6_000;
const sendMsMax = 3_000;
const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];

/** Creates a znode for each write. It repeats one after a lost connection, as ZooKeeper requires. */
export function znodeClient(ports: readonly number[], parent: string): EagerClient {
  let [turn, lastZxidSeen, isClosed] = [0, 0n, false];
  let session: PlainClientOptions["session"];
  let client: PlainClient | undefined;
  let connection = new AbortController();
  /** @returns undefined if the connection is lost. */
  const within = <T>(ms: number, call: Promise<T>): Promise<T | undefined> => {
    const timer = setTimeout(() => connection.abort(), ms);
    return call.catch(() => undefined).finally(() => clearTimeout(timer));
  };
  async function connect(): Promise<PlainClient> {
    for (let attempt = 0; !isClosed; attempt++) {
      if (attempt >= ports.length) await pause(50);
      connection = new AbortController();
      const port = ports[turn++ % ports.length] ?? 0;
      const options = { port, timeOut: sessionMs, session, lastZxidSeen, signal: connection.signal };
      const connected = await within(sessionMs / ports.length, PlainClient.connect(options));
      if (connected === undefined) continue;
      session = connected.session;
      if (session.sessionId === 0n) throw new Error("the session has expired");
      return connected.client;
    }
    throw new Error("the client is closed");
  }
  return {
    async write(number) {
      const request = { path: `${parent}/${number}`, data: new Uint8Array(0), acl, flags: 0 };
      for (let isRepeated = false; ; isRepeated = true, client = undefined) {
        client ??= await connect();
        const reply = await within(
          (sessionMs * 2) / 3,
          client.call(operations.create, (w) => createRequest.put(w, request)),
        );
        if (reply === undefined) continue;
        lastZxidSeen = BigInt(reply.zxid);
        if (reply.err === errors.ok || (isRepeated && reply.err === errors.nodeExists)) return;
        throw new Error(`error ${reply.err}`);
      }
    },
    close() {
      isClosed = true;
      connection.abort();
    },
  };
}

/** As many attempts as RocketMQ's producers make. */
async function threeAttempts(
  attempt: () => Promise<unknown>,
  failed: (error: Error) => void,
): Promise<unknown> {
  for (let left = 2; ; left--) {
    try {
      return await attempt();
    } catch (error) {
      failed(error as Error);
      if (left === 0) throw error;
    }
  }
}

/** Keeps its route until an attempt fails. */
export function remotingProducer(nameServers: readonly string[], topic: string, tls?: WireTls): EagerClient {
  const client = new RemotingClient(tls);
  let leader: string | undefined;
  let isClosed = false;
  const send = async (number: number): Promise<void> => {
    for (const address of nameServers)
      if (!isClosed) leader ??= (await client.routes(address, topic).catch(() => []))[0]?.leader;
    if (leader === undefined) throw new Error("the route has no leader");
    const { code, remark } = await client.send(
      leader,
      requests.sendMessageV2,
      { b: topic, e: "0" },
      Buffer.from(`message ${number}`),
      sendMsMax,
    );
    if (code !== 0) throw new Error(remark);
  };
  const forgetRoute = (): void => {
    leader = undefined;
  };
  return {
    write: (number) => threeAttempts(() => send(number), forgetRoute),
    close() {
      isClosed = true;
      return client.close();
    },
  };
}

/** Moves to the next proxy when one does not respond. */
export function grpcProducer(
  proxies: readonly string[],
  topic: string,
  security?: ChannelCredentials,
): EagerClient {
  const senders = proxies.map((address) => new BrokerSender(address, topic, security));
  let turn = 0;
  const moveOn = (error: Error): void => {
    if ("code" in error) turn += 1;
  };
  return {
    write: (number) =>
      threeAttempts(() => (senders[turn % senders.length] as BrokerSender).send(number), moveOn),
    close() {
      for (const sender of senders) sender.stop();
    },
  };
}
