/** The child process of `simulate`. It runs one `ChildRequest` at a time. */
import { inspect } from "node:util";
import { haveModulesChanged } from "../modules/changes.ts";
import type { ChildMessage, ChildRequest } from "../protocol.ts";
import { runPlan } from "../run/run.ts";
import { selfTest } from "./self-test.ts";
import { Watchdog } from "./watchdog.ts";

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
    send({ type: "outcome", outcome: await runPlan(request, (host, at) => watchdog.onTurn(host, at)) });
  } catch (error) {
    send({ type: "error", detail: inspect(error) });
  }
  watchdog.limit(0);
}

// Ctrl-C reaches the whole process group. The parent decides what it means.
process.on("SIGINT", () => undefined);
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));

watchdog.limit(selfTestMsMax);
const detail = await selfTest().catch(inspect);
watchdog.limit(0);
process.on("message", (request: ChildRequest) => void run(request));
send(detail === undefined ? { type: "ready" } : { type: "error", detail });
