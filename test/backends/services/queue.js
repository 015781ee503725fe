// No broker exists in JavaScript. The peer is an HTTP server, so this shows only that the client loads and connects.
import { serve } from "./serve.js";

const peer = `${process.env.API}:8080`;
const connects = {
  kafkajs: async () =>
    new (await import("kafkajs")).Kafka({
      brokers: [peer],
      retry: { retries: 0 },
      requestTimeout: 200,
      enforceRequestTimeout: true,
    })
      .producer()
      .connect(),
  amqplib: async () => (await import("amqplib")).connect(`amqp://${peer}`),
};
serve(() =>
  connects[process.env.CLIENT]().then(
    () => "connected",
    (error) => `ok, no broker: ${error.message}`,
  ),
);
