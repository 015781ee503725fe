// `write FILE` writes to every service until FILE.stop exists. `check FILE` reads back what was acknowledged.
import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import * as bullmq from "bullmq";
import { EventClient, LedgerClient, LockClient, LogClient, QueueClient, StreamClient } from "quorumlog";
import { openJobs } from "quorumlog/bullmq";

const [mode, file] = process.argv.slice(2);
const { QUORUMLOG_HOSTS: hosts, QUORUMLOG_CLIENT_CA: ca, QUORUMLOG_CLIENT_LOGIN: login } = process.env;
const tls = ca && { ca, cert: process.env.QUORUMLOG_CLIENT_CERT, key: process.env.QUORUMLOG_CLIENT_KEY };
const options = { ...(hosts && { hosts }), ...(tls && { tls }), timeoutMs: 30_000 };
const secured = { ...options, ...(login && { login, zkEnableSecurity: true }) };
const [log, events, queue] = [LogClient, EventClient, QueueClient].map((Client) => new Client(options));
const [streams, ledgers, locks] = [StreamClient, LedgerClient, LockClient].map(
  (Client) => new Client(secured),
);
const { backend } = await openJobs({ bullmq, hosts: "127.0.0.1", ...options });
const jobs = new bullmq.Queue("q", { connection: {} }, backend).on("error", () => undefined);
const textOf = ({ data }) => new TextDecoder().decode(data);

const writers = {
  log: (text) => log.append(text).then(() => text),
  events: (text) => events.append("s", [text], { expectedVersion: "any" }).then(() => text),
  jobs: (text) => jobs.add("j", {}, { jobId: text }).then(() => text),
  topics: (text) => queue.send("t", text).then(() => text),
  streams: (text) => streams.append("s", text).then(() => text),
  async ledgers(text) {
    const ledger = await ledgers.create();
    await ledger.append(text);
    await ledger.close();
    return `${ledger.ledgerId} ${text}`;
  },
  async locks() {
    const lock = await locks.acquire("l");
    await lock.release();
    return String(lock.token);
  },
};

const readers = {
  log: () => Array.fromAsync(log.tail({ follow: false }), textOf),
  events: () => Array.fromAsync(events.read("s"), (commit) => commit.events[0]),
  jobs: async () => (await jobs.getWaiting()).map(({ id }) => id),
  async topics(wanted) {
    const seen = new Set();
    void queue.work(
      "t",
      { group: `g${Date.now()}`, from: "start", concurrency: 64 },
      (job) => void seen.add(job.text),
    );
    for (let n = 0; n < 200 && !wanted.every((text) => seen.has(text)); n++) await pause(100);
    return [...seen];
  },
  streams: () => Array.fromAsync(streams.tail("s", { follow: false }), textOf),
  ledgers: (wanted) =>
    Promise.all(
      wanted.map(async (one) => {
        const [id] = one.split(" ");
        return `${id} ${await Array.fromAsync((await ledgers.open(BigInt(id))).read(), textOf)}`;
      }),
    ),
  async locks(wanted) {
    const tokens = [...wanted, await writers.locks()].map(BigInt);
    return wanted.filter((_, at) => tokens[at] < tokens[at + 1]);
  },
};

async function write(name) {
  const acknowledged = [];
  const times = [];
  let failure;
  for (let n = 0; failure !== undefined || !fs.existsSync(`${file}.stop`); n++, await pause(250)) {
    try {
      acknowledged.push(await writers[name](`${file}-${n}`));
      times.push(Date.now());
      failure = undefined;
      fs.writeFileSync(`${file}.${name}.progress`, "");
    } catch (error) {
      failure = error;
      console.error(new Date(), name, error.message);
    }
  }
  return [name, { acknowledged, times }];
}

if (mode === "write") {
  await Promise.all([queue.create("t"), streams.create("s")]);
  const { signal } = await locks.acquire(file);
  const services = await Promise.all(Object.keys(writers).map(write));
  fs.writeFileSync(file, JSON.stringify({ services, hasKeptLock: !signal.aborted }));
} else {
  const checks = JSON.parse(fs.readFileSync(file)).services.map(async ([name, { acknowledged }]) => {
    const found = await readers[name](acknowledged);
    const lost = acknowledged.filter((one) => !found.includes(one));
    if (lost.length > 0 || acknowledged.length === 0) throw new Error(`${name} lost: ${lost}`);
  });
  await Promise.all(checks);
}
process.exit(0);
