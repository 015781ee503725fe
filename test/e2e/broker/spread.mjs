// Sends messages sequentially through a proxy, using RocketMQ's unmodified Node.js client.
// Arguments: COUNT TOPIC ENDPOINT [tls]. The last line is JSON: the acknowledged bodies and the errors.
import { setTimeout as pause } from "node:timers/promises";
import client from "rocketmq-client-nodejs";

const [count, topic, endpoints, security] = process.argv.slice(2);
const producer = new client.Producer({ endpoints, sslEnabled: security === "tls" });
await producer.startup();
const sent = [];
const faults = [];
for (let n = 0; n < Number(count); n++) {
  try {
    await producer.send({ topic, body: Buffer.from(`message ${n}`) });
    sent.push(`message ${n}`);
  } catch (error) {
    faults.push(String(error));
  }
  await pause(20);
}
await producer.shutdown();
process.stdout.write(`${JSON.stringify({ sent, faults })}\n`);
process.exit(0);
