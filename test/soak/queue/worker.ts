// A worker process of the soak test `queue`. Arguments: the name server, and the journal.
import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { QueueClient } from "#prod/index";
import { attempts, durationMsOf, fails, group, type HandlerEvent, leaseMs, topic } from "./plan.ts";

const [nameServers, journalFile = ""] = process.argv.slice(2);
// Appends to one file are ordered across processes, and survive SIGKILL.
const journal = fs.openSync(journalFile, "a");
const client = new QueueClient({ nameServers });
// Nothing calls process.exit: the test checks that a closed client lets the process exit.
process.once("SIGTERM", () => void client.close());
process.stdout.write("ready\n");

const options = { group, concurrency: 16, attempts, backoffMs: 50, leaseMs };
await client.work(topic, options, async ({ text, attempt, id, key }) => {
  const job = Number(text);
  const record = (kind: HandlerEvent["kind"]): void =>
    void fs.writeSync(journal, `${JSON.stringify({ kind, job, attempt, id, key })}\n`);
  record("started");
  await pause(durationMsOf(job));
  const hasFailed = fails(job, attempt);
  record(hasFailed ? "failed" : "completed");
  if (hasFailed) throw new Error("injected failure");
});
