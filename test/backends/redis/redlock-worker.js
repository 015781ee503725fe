// Works under a lock as Redlock's README shows: it checks the signal before each step. It runs both really and simulated.
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import Redlock from "redlock";

const { SERVERS, RETRIES, HOSTNAME } = process.env;
const redlock = new Redlock(SERVERS.split(",").map((address) => new Redis(address).on("error", () => {})));

for (let turn = 0; ; turn++) {
  const routine = async (signal) => {
    for (let step = 0; step < 30 && !signal.aborted; step++) {
      console.log(`${Date.now()} step of ${HOSTNAME}-${turn}`);
      await sleep(100);
    }
    if (signal.aborted) console.log(`${Date.now()} aborted: ${signal.error.message}`);
  };
  await redlock.using(["report"], 1_000, { retryCount: Number(RETRIES) }, routine).catch(() => {});
  await sleep(300 + 200 * Math.random());
}
