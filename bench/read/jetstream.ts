import type { Processes } from "#harness/servers/processes";
import { connectCluster, createStream, type NatsClient, throwOnError } from "../peers/nats.ts";
import type { Store } from "./backlog.ts";

const stream = "backlog";
/** Two pulls are in flight, so the server never waits for the next request. */
const pullMessages = 4_096;
const idleMsMax = 30_000;
/** The settings of an ordered consumer in NATS's clients: no acknowledgements, and unreplicated state in memory. */
const consumerConfig = { deliver_policy: "all", ack_policy: "none", num_replicas: 1, mem_storage: true };

const json = (value: object): Buffer => Buffer.from(JSON.stringify(value));

/** A file-backed stream with three replicas. */
export async function openJetStream(processes: Processes, program?: string): Promise<Store> {
  const clientOf = await connectCluster(processes, { program, always: false });
  const leader = clientOf(await createStream(clientOf(0), stream));
  let consumers = 0;
  return {
    version: leader.serverVersion,
    pids: processes.pids,
    partitions: 1,
    append: async (record) => throwOnError(await leader.request(stream, record)),
    readAll: async (receive) => {
      const name = `reader-${consumers++}`;
      const request = json({ stream_name: stream, config: { name, ...consumerConfig } });
      const created = await leader.request(`$JS.API.CONSUMER.CREATE.${stream}.${name}`, request);
      throwOnError(created);
      // The consumer is placed on any replica. Another server would have to forward its messages.
      const host = clientOf(Number(JSON.parse(created).cluster?.leader?.slice(1)));
      // The server deletes the consumer once it is inactive.
      await consume(host, name, (record) => receive(record, 0));
    },
  };
}

/** Pulls until a message reports that no other is pending. */
function consume(client: NatsClient, consumer: string, receive: (record: Uint8Array) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const inbox = `pulled.${consumer}`;
    const pull = (): void => {
      idle.refresh();
      client.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, inbox, json({ batch: pullMessages }));
    };
    const end = (error?: unknown): void => {
      clearTimeout(idle);
      unsubscribe();
      if (error === undefined) resolve();
      else reject(error);
    };
    const idle = setTimeout(() => end(new Error(`a pull stalled for ${idleMsMax / 1_000} s`)), idleMsMax);
    let received = 0;
    const unsubscribe = client.subscribe(inbox, (payload, replyTo) => {
      try {
        // Only a status, such as "409 Leadership Change", has no reply subject.
        if (replyTo === undefined) throw new Error(payload.toString().trim());
        receive(payload);
        // The last token of the reply subject is the number of pending messages.
        if (replyTo.endsWith(".0")) end();
        else if (++received % pullMessages === 0) pull();
      } catch (error) {
        end(error);
      }
    });
    pull();
    pull();
  });
}
