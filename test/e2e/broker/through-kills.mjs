// Sends, receives and acknowledges messages through a proxy, using RocketMQ's unmodified Node.js client,
// while each successive leader is killed and restarted.
// Arguments: KILLS PID-DIRECTORY CONFIGURATION-DIRECTORY. The last line is JSON.
import { spawn } from "node:child_process";
import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import client from "rocketmq-client-nodejs";
import { RemotingClient } from "../../../dist/prod/clients/queues/remoting-client.js";

const { Producer, SimpleConsumer } = client;
const [kills, pids, configurations] = process.argv.slice(2);
const program = new URL("../../../dist/cli/mq.js", import.meta.url).pathname;
const endpoints = "127.0.0.1:8081";
const topic = "TopicTest";
const sent = new Set();
const received = new Map();
let faults = 0;
let isStopping = false;
/** Sending has finished: a message that does not arrive from now on is lost. */
let isAllSent = false;
/**
 * Milliseconds from each kill to the next acknowledged send, and until the name server reports a new leader.
 */
const sends = [];
const elections = [];

/** Ports by BID, according to the name server. */
const names = new RemotingClient();
const brokers = async () => {
  const { body } = await names.send("127.0.0.1:9876", 106);
  const found = new TextDecoder().decode(body).matchAll(/(\d+):"127\.0\.0\.1:(\d+)"/g);
  return new Map([...found].map(([, id, port]) => [Number(id), Number(port)]));
};
const until = async (holds) => {
  for (const late = performance.now() + 30_000; !holds(await brokers()); await pause(10))
    if (performance.now() > late) throw new Error(`no end of: ${holds}`);
};

const producer = new Producer({ endpoints });
const subscriptions = new Map([[topic, "*"]]);
const consumer = new SimpleConsumer({
  consumerGroup: "readers",
  endpoints,
  subscriptions,
  awaitDuration: 2_000,
});
await producer.startup();
await consumer.startup();

let killedAt;
const sending = (async () => {
  for (let n = 0; !isStopping; n++) {
    const begunAt = performance.now();
    try {
      await producer.send({ topic, body: Buffer.from(`message ${n}`) });
      sent.add(`message ${n}`);
      // A send that started before the kill may have been acknowledged by the old leader.
      if (begunAt >= killedAt) {
        sends.push(Math.round(performance.now() - killedAt));
        killedAt = undefined;
      }
    } catch {
      faults += 1;
    }
    await pause(20);
  }
})();
const receiving = (async () => {
  const isMissing = () => [...sent].some((body) => !received.has(body));
  for (const isDone = () => isAllSent && !isMissing(); !isDone();) {
    for (const message of await consumer.receive(32, 5_000).catch(() => [])) {
      const body = message.body.toString();
      received.set(body, (received.get(body) ?? 0) + 1);
      await consumer.ack(message).catch(() => undefined);
    }
  }
})();

for (let kill = 0; kill < Number(kills); kill++) {
  const port = (await brokers()).get(0);
  const pidFile = `${pids}/dlog-mqbroker-${port}.pid`;
  process.kill(Number.parseInt(fs.readFileSync(pidFile, "utf8"), 10), "SIGKILL");
  killedAt = performance.now();
  const at = killedAt;
  await until((now) => ![undefined, port].includes(now.get(0)));
  elections.push(Math.round(performance.now() - at));
  const configuration = `${configurations}/broker-n${(port - 30_911) / 10}.conf`;
  // `fast-try.sh stop` recognizes a daemon by this variable.
  const env = { ...process.env, _DLOG_PID_FILE: pidFile };
  const broker = spawn(process.execPath, [program, "mqbroker", "-c", configuration], {
    env,
    stdio: "ignore",
  });
  fs.writeFileSync(pidFile, `${broker.pid}\n`);
  await until((now) => now.size === 3);
  await pause(300);
}
isStopping = true;
await sending;
isAllSent = true;
await Promise.race([receiving, pause(30_000)]);
const lost = [...sent].filter((body) => !received.has(body));
console.log(JSON.stringify({ sent: sent.size, lost, sends, elections, faults }));
process.exit(0);
