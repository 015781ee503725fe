import { setTimeout as sleep } from "node:timers/promises";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runPlan } from "../../../dist/simulate/guest/run/run.js";

// This realm keeps its `gc`, but guests must not get one.
setFlagsFromString("--no-expose-gc");

async function countRealms() {
  for (let round = 0; round < 3; round++) {
    await sleep(10);
    globalThis.gc();
  }
  return getHeapStatistics().number_of_native_contexts;
}

process.on("message", async (request) =>
  process.send(await (request === "realms" ? countRealms() : runPlan(request))),
);
