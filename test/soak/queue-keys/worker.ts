// A worker process of the soak test `queue-keys`. Arguments: the name server, and the journal.
import * as fs from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { QueueClient } from "#prod/index";
import { backlogKey, group, isFailing, type KeyEvent, leaseMs, topic } from "./plan.ts";

const [nameServers, journalFile = ""] = process.argv.slice(2);
const journal = fs.openSync(journalFile, "a");
const client = new QueueClient({ nameServers });
process.once("SIGTERM", () => void client.close());
process.stdout.write("ready\n");

// No job runs out of attempts, so a failing key is held for the whole run.
const options = {
  group,
  concurrency: 32,
  attempts: 10_000,
  backoffMs: 500,
  leaseMs,
  onError: () => undefined,
};
await client.work(topic, options, async ({ text, key = "" }) => {
  const position = Number(text);
  const record = (kind: KeyEvent["kind"]): void =>
    void fs.writeSync(journal, `${JSON.stringify({ kind, key, position })}\n`);
  record("started");
  await pause(key === backlogKey ? 100 : 1 + position);
  record(isFailing(key) ? "failed" : "completed");
  if (isFailing(key)) throw new Error("injected failure");
});
