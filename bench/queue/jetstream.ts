import { retry } from "#harness/processes";
import type { System } from "../compare/system.ts";
import {
  connectCluster,
  createStream,
  type NatsClient,
  type NatsOptions,
  nats,
  throwOnError,
} from "../peers/nats.ts";
import { type Consumer, measured, type OpenQueue, queueName } from "./job-queue.ts";

const consumerName = "workers";
/** A durable consumer has the stream's three replicas. */
const consumerConfig = { durable_name: consumerName, ack_policy: "explicit", max_ack_pending: -1 };
/** As in `QueueClient`: the acknowledgements that may be unconfirmed, beyond one for each handler. */
const unconfirmedMax = 64;
const acknowledgement = Buffer.from("+ACK");

const json = (value: object): Buffer => Buffer.from(JSON.stringify(value));

/** Keeps pulls waiting for as many jobs as there are handlers. The server confirms each acknowledgement. */
function work(client: NatsClient, { concurrency, handle, fail }: Consumer): void {
  const inbox = "pulled";
  let requested = 0;
  let unconfirmed = 0;
  let isPullScheduled = false;
  const pull = (): void => {
    isPullScheduled = false;
    if (requested === concurrency || unconfirmed >= concurrency + unconfirmedMax) return;
    const request = json({ batch: concurrency - requested });
    client.publish(`$JS.API.CONSUMER.MSG.NEXT.${queueName}.${consumerName}`, inbox, request);
    requested = concurrency;
  };
  const schedulePull = (): void => {
    if (!isPullScheduled) queueMicrotask(pull);
    isPullScheduled = true;
  };
  client.subscribe(inbox, (payload, replyTo) => {
    // Only a status, such as "409 Leadership Change", has no reply subject.
    if (replyTo === undefined) return fail(new Error(payload.toString().trim()));
    requested -= 1;
    unconfirmed += 1;
    handle(payload.toString());
    client.request(replyTo, acknowledgement).then((answer) => {
      if (answer !== "") return fail(new Error(answer.trim()));
      unconfirmed -= 1;
      schedulePull();
    }, fail);
    schedulePull();
  });
  pull();
}

/** A file-backed work queue with three replicas, and one pull consumer. */
export function jetStreamQueue(concurrency: number, options: NatsOptions): System {
  const open: OpenQueue = async (processes, consumer) => {
    const clientOf = await connectCluster(processes, options);
    const leader = clientOf(await createStream(clientOf(0), queueName, "workqueue"));
    const request = json({ stream_name: queueName, config: consumerConfig });
    const host = await retry("JetStream", async () => {
      const created = await leader.request(`$JS.API.CONSUMER.CREATE.${queueName}.${consumerName}`, request);
      throwOnError(created);
      // Any server other than the consumer's leader would have to forward its messages.
      return clientOf(Number(JSON.parse(created).cluster?.leader?.slice(1)));
    });
    work(host, consumer);
    return {
      version: leader.serverVersion,
      pids: processes.pids,
      send: async (data) => throwOnError(await leader.request(queueName, Buffer.from(data))),
    };
  };
  return { ...nats(options), start: measured(open, concurrency) };
}
