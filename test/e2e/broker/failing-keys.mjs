// Consumes a topic as a push consumer of RocketMQ's unmodified Node.js client. Messages with the body `fails` always do.
// Arguments: GROUP TOPIC ENDPOINT. It prints the key and the body of each message that its listener receives.
import client from "rocketmq-client-nodejs";

const [consumerGroup, topic, endpoints] = process.argv.slice(2);
const consumer = new client.PushConsumer({
  consumerGroup,
  endpoints,
  subscriptions: new Map([[topic, "*"]]),
  messageListener: {
    async consume({ messageGroup, body }) {
      process.stdout.write(`${messageGroup} ${body}\n`);
      return `${body}` === "fails" ? client.ConsumeResult.FAILURE : client.ConsumeResult.SUCCESS;
    },
  },
});
await consumer.startup();
