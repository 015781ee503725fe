/** The process of Apache's client. Its argument is the proxy's address. It answers each request once that is done. */
import { Producer, SimpleConsumer } from "rocketmq-client-nodejs";
import { each, timeoutMs } from "./case.ts";

export type ProxyRequest = { readonly topic: string; readonly count: number } & (
  | { readonly kind: "send"; readonly inFlight: number }
  | { readonly kind: "receive" }
);

const options = { endpoints: process.argv[2] as string, namespace: "", requestTimeout: timeoutMs };
const body = Buffer.alloc(1_024, 65);
const producer = new Producer(options);
const started = producer.startup();

async function receive(topic: string, count: number): Promise<void> {
  const consumer = new SimpleConsumer({
    ...options,
    consumerGroup: topic,
    subscriptions: new Map([[topic, "*"]]),
  });
  await consumer.startup();
  for (let left = count; left > 0;) {
    const messages = await consumer.receive(32, 30_000);
    await Promise.all(messages.map((message) => consumer.ack(message)));
    left -= messages.length;
  }
  await consumer.shutdown();
}

async function serve(request: ProxyRequest): Promise<void> {
  const { topic, count } = request;
  await started;
  if (request.kind === "receive") await receive(topic, count);
  else await each(count, request.inFlight, () => producer.send({ topic, body }));
  process.send?.("done");
}

process.on("message", (request: ProxyRequest) => void serve(request));
process.on("disconnect", () => process.exit());
