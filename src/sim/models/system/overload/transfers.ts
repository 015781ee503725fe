// Large transfers over slow links. `transfer-uses-link`: each takes at most twice as long as the link needs.

import { assert } from "../../../../core/base/assert.ts";
import { type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, mebibyte, second } from "../../../../core/base/units.ts";
import { isAcknowledged, totalBytes } from "./load-client.ts";
import { type LoadRun, seconds } from "./load-run.ts";

const storedBytes = 8 * mebibyte;
/** For a restart, and for connections. */
const setupTime: Micros = 2 * second;

/** @param linkBytes what the transfer must pass through one link after another. */
function timeLimit({ world }: LoadRun, linkBytes: number): Micros {
  const bytesPerSecond = world.world.settings["network.hostBytesPerSecond"] || Number.POSITIVE_INFINITY;
  return Math.ceil((2 * linkBytes * second) / bytesPerSecond) + setupTime;
}

function checkTime(run: LoadRun, what: string, time: Micros, limit: Micros): void {
  const measured = `${what} takes ${Number.isFinite(time) ? seconds(time) : `more than ${seconds(limit)}`}`;
  run.check("transfer-uses-link", time <= limit, measured, `at most ${seconds(limit)}`);
}

/** Stores data while the hardware is fast. */
function* fill(run: LoadRun): Task<void> {
  run.hardware.setLimited(false);
  yield* run.keepInFlight(mebibyte, (writes) => writes.length * run.bodyBytes < storedBytes);
  yield* run.sleep(second);
  run.hardware.setLimited(true);
}

/** Two writes of the largest size, one after the other. */
export function* largeWrites(run: LoadRun): Task<void> {
  const { bodyBytesMax, copiesSent } = run.service;
  // A write may reach the process that copies it through another server.
  const limit = timeLimit(run, (2 + copiesSent) * bodyBytesMax);
  function* writeTwice(): Task<void> {
    for (let count = 0; count < 2; count++) {
      const write = run.write(limit, bodyBytesMax);
      yield* run.until(limit, () => write.outcome !== undefined);
      const time = isAcknowledged(write) ? write.endedAt - write.calledAt : Number.POSITIVE_INFINITY;
      const failure = write.outcome?.code ? ` that ends with ${write.outcome.code}` : "";
      checkTime(run, `a write of ${bodyBytesMax} bytes${failure}`, time, limit);
    }
  }
  yield* run.countingCopies(writeTwice());
}

/** A follower returns, and needs all that was written while it was down: as entries, or as a snapshot. */
export function* catchUp(run: LoadRun): Task<void> {
  const { world, commitIndexes } = run;
  yield* run.settle([run.write()], run.service.timeout);
  const members = Object.values(world.machines).flat();
  const { node } = run.dice.pick(members.filter(({ node }) => node !== commitIndexes.leader));
  const start = yield* wait<() => void>((done) => world.shutDown(node, (start) => done(undefined, start)));
  // Its clients move to other servers.
  yield* run.sleep(second);
  yield* fill(run);
  const target = commitIndexes.highest;
  assert(target >= 0, "the leader has committed the writes");
  function* transfer(): Task<void> {
    const from = run.now;
    const limit = timeLimit(run, storedBytes);
    start();
    const isComplete = yield* run.until(limit, () => commitIndexes.of(node) >= target);
    checkTime(run, `the catch-up of ${node}`, isComplete ? run.now - from : Number.POSITIVE_INFINITY, limit);
  }
  yield* run.countingCopies(run.servingLightClient(transfer()));
}

/** A new client reads everything. */
export function* readAll(run: LoadRun): Task<void> {
  yield* fill(run);
  const from = run.now;
  const limit = timeLimit(run, totalBytes(run.writes));
  yield* run.countingCopies(run.readBack());
  checkTime(run, "reading all writes", run.now - from, limit);
}
