/** Producers and consumers that use RocketMQ's official client, through the proxy. */
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { MessageView } from "rocketmq-client-nodejs";
import rocketmq from "rocketmq-client-nodejs";
import { codes } from "#prod/servers/broker/proxy/grpc-status";
import { portOf, topic } from "./cluster.ts";
import type { Call, Delivery, Group, History, Send } from "./history.ts";

const { ClientException, ConsumeResult, Producer, PushConsumer, SimpleConsumer } = rocketmq;
const ignore = (): void => undefined;
const common = {
  endpoints: `proxy:${portOf.proxy}`,
  namespace: "",
  logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
};
const subscriptions = new Map([[topic, "*"]]);
const invisibleMs = 1_500;
/** The share of deliveries that a consumer fails to process. */
const failureRate = 0.1;

// grpc-js has no timeout for the HTTP/2 handshake. If the connection is lost silently at that moment, only
// TCP keepalive ends the wait, and RocketMQ's client has no option for it.
subscribe("net.client.socket", (message) => {
  const { socket } = message as { socket: Socket };
  socket.once("connect", () => socket.remotePort === portOf.proxy && socket.setKeepAlive(true, 10_000));
});

export async function startProducer(): Promise<(send: Send) => Promise<void>> {
  const rolledBack = new Set<string>();
  // The values of `TransactionResolution`, which the library does not export.
  const checker = { check: async ({ body }: MessageView) => (rolledBack.has(body.toString()) ? 2 : 1) };
  // With retries, an error would describe only the last attempt.
  const producer = new Producer({ ...common, topic, checker, maxAttempts: 1 });
  await producer.startup();
  return async (send) => {
    const { body, messageGroup, dueAt, decision } = send;
    if (decision !== undefined) {
      if (decision === "rollback") rolledBack.add(body);
      const transaction = producer.beginTransaction();
      await producer.send({ topic, body: Buffer.from(body) }, transaction);
      // If the decision is not sent, or is lost, the broker must ask for it.
      if (Math.random() < 0.6) await transaction[decision]().catch(ignore);
      return;
    }
    try {
      const receipt = await producer.send({
        topic,
        body: Buffer.from(body),
        ...(messageGroup === undefined ? {} : { messageGroup }),
        ...(dueAt === undefined ? {} : { deliveryTimestamp: new Date(dueAt) }),
      });
      send.offset = receipt.offset;
    } catch (error) {
      if (error instanceof ClientException && error.code !== codes.outcomeUnknown) send.outcome = "rejected";
      throw error;
    }
  };
}

function record(history: History, group: Group, message: MessageView): Delivery {
  const [queue, offset, attempt] = message.receiptHandle.replace(/^.* /, "").split(":");
  const delivery = {
    group,
    body: message.corrupted ? `${message.body} (corrupt)` : message.body.toString(),
    position: `${queue}:${offset}`,
    attempt: Number(attempt),
    at: Date.now(),
    invisibleUntil: 0,
  };
  history.deliveries.push(delivery);
  return delivery;
}

/** @returns a function that receives and processes one batch. */
export async function startSimpleConsumer(history: History): Promise<() => Promise<void>> {
  const options = { consumerGroup: "simple", subscriptions, awaitDuration: 5_000 };
  const consumer = new SimpleConsumer({ ...common, ...options });
  await consumer.startup();
  const consume = async (message: MessageView, askedAt: number): Promise<void> => {
    const delivery = record(history, "simple", message);
    delivery.invisibleUntil = askedAt + invisibleMs;
    if (Math.random() < failureRate) return;
    if (Math.random() < failureRate) {
      const until = Date.now() + 2 * invisibleMs;
      await consumer.changeInvisibleDuration(message, 2 * invisibleMs);
      delivery.invisibleUntil = until;
      await pause(invisibleMs);
    }
    const acknowledgement: Call = { startedAt: Date.now(), outcome: "unknown" };
    delivery.acknowledgement = acknowledgement;
    await consumer.ack(message);
    acknowledgement.outcome = "acknowledged";
  };
  return async () => {
    const askedAt = Date.now();
    for (const message of await consumer.receive(8, invisibleMs)) consume(message, askedAt).catch(ignore);
  };
}

export async function startPushConsumer(history: History): Promise<void> {
  const consume = (message: MessageView) => {
    const delivery = record(history, "push", message);
    if (Math.random() < failureRate) return ConsumeResult.FAILURE;
    // The library does not report the outcome.
    delivery.acknowledgement = { startedAt: Date.now(), outcome: "unknown" };
    return ConsumeResult.SUCCESS;
  };
  const options = { consumerGroup: "push", subscriptions, messageListener: { consume } };
  await new PushConsumer({ ...common, ...options }).startup();
}
