/** The child process of `simulate`. It runs one `ChildRequest` at a time. */
import { createRequire } from "node:module";
import { inspect } from "node:util";
import { DatabaseSetupError, queryDatabase } from "../databases/database.ts";
import { haveModulesChanged } from "../modules/changes.ts";
import type { ChildMessage, ChildRequest, Query } from "../protocol.ts";
import { sendNow } from "./send-now.ts";
import { Watchdog } from "./watchdog.ts";

// `require` reads these hundreds of modules without the thread pool, which takes a fifth less time.
const load = createRequire(import.meta.url);
const { runPlan }: typeof import("../run/run.ts") = load("../run/run.js");
const { selfTest }: typeof import("./self-test.ts") = load("./self-test.js");

const selfTestMsMax = 30_000;
const watchdog = new Watchdog();

function send(message: ChildMessage): void {
  // The only possible error is that the parent has exited, and then so does this process.
  process.send?.(message, () => undefined);
}

async function run({ request, turnMsMax }: ChildRequest): Promise<void> {
  if (haveModulesChanged()) return send({ type: "stale" });
  watchdog.limit(turnMsMax);
  try {
    const outcome = await runPlan(
      request,
      (host, at) => watchdog.onTurn(host, at),
      (progress) => sendNow({ type: "progress", progress } satisfies ChildMessage),
    );
    send({ type: "outcome", outcome });
  } catch (error) {
    if (error instanceof DatabaseSetupError)
      send({ type: "setup", message: error.message, feature: error.feature });
    else send({ type: "error", detail: inspect(error) });
  }
  watchdog.limit(0);
}

// Ctrl-C reaches the whole process group. The parent decides what it means.
process.on("SIGINT", () => undefined);
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));

watchdog.limit(selfTestMsMax);
const detail = await selfTest().catch(inspect);
watchdog.limit(0);
process.on("message", (message: ChildRequest | Query) => {
  if ("request" in message) void run(message);
  else queryDatabase(message, (result) => send({ type: "answer", result }));
});
send(detail === undefined ? { type: "ready" } : { type: "error", detail });
