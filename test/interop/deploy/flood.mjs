// `SERVICE SECONDS` sends a service far more than it can take, and prints how many writes it acknowledged and left waiting.
import { setTimeout as pause } from "node:timers/promises";
import * as bullmq from "bullmq";
import { LogClient, QueueClient, StreamClient } from "quorumlog";
import { openJobs } from "quorumlog/bullmq";

const [service, seconds] = process.argv.slice(2);
const options = { hosts: process.env.QUORUMLOG_HOSTS, timeoutMs: 30_000 };
const [clients, writersPerClient] = [4, 1_000];
const [small, large] = [100, 100_000].map((bytes) => "x".repeat(bytes));

const connect = {
  async log() {
    const log = new LogClient(options);
    return (text) => log.append(text);
  },
  async jobs() {
    const { backend } = await openJobs({ bullmq, ...options });
    const queue = new bullmq.Queue("flood", { connection: {} }, backend).on("error", () => undefined);
    return (text) => queue.add("j", text);
  },
  async topics() {
    const queue = new QueueClient(options);
    await queue.create("flood");
    return (text) => queue.send("flood", text);
  },
  async streams(n) {
    const streams = new StreamClient(options);
    await streams.create(`flood${n}`);
    return (text) => streams.append(`flood${n}`, text);
  },
};

const counts = { acknowledged: 0, refused: 0, waiting: 0 };
async function write(send, text) {
  for (;;) {
    counts.waiting += 1;
    const outcome = await send(text).then(
      () => "acknowledged",
      () => pause(10, "refused"),
    );
    counts.waiting -= 1;
    counts[outcome] += 1;
  }
}

const senders = [];
for (let n = 0; n < clients; n++) senders.push(await connect[service](n));
for (const send of senders)
  for (let n = 0; n < writersPerClient; n++) void write(send, n % 50 === 0 ? large : small);
await pause(seconds * 1_000);
console.log(JSON.stringify(counts));
process.exit(0);
