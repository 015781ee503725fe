import { mock } from "node:test";
import { isDeepStrictEqual } from "node:util";
import * as bullmq from "bullmq";
import { expect } from "chai";
import * as fc from "fast-check";
import { Redis } from "ioredis";
import { Processes } from "#harness/servers/processes";
import { openJobs } from "#prod/bullmq";
import { withRealRedis } from "../../support/real-redis.js";
import { Application, queueNames, type Store } from "./application.ts";
import { perform, steps } from "./steps.ts";

/** The long form: `BULLMQ_SEQUENCES=2000`. */
const sequences = Number(process.env["BULLMQ_SEQUENCES"] ?? 40);
const start = Date.UTC(2_030, 0, 1, 0, 0, 0, 123);

/** The result of a call, or its error, as JSON would carry it. */
function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  const plain = (value: unknown) => JSON.parse(JSON.stringify(value ?? null));
  return call.then(plain, ({ name, message, code }) => plain({ error: { name, message, code } }));
}

function differences(expected, actual, path: string): string[] {
  const text = (value: unknown): string => JSON.stringify(value)?.replaceAll("long ", "") ?? "nothing";
  if (isDeepStrictEqual(expected, actual)) return [];
  const isRecord = (value: unknown): boolean =>
    typeof value === "object" && value !== null && !Array.isArray(value);
  if (!isRecord(expected) || !isRecord(actual))
    return [`${path}: Redis has ${text(expected)}, quorumlog ${text(actual)}`];
  return Object.keys({ ...expected, ...actual }).flatMap((key) =>
    differences(expected[key], actual[key], `${path}.${key}`),
  );
}

/** Redis removes children in the order of a set, and announces that a parent is waiting just before it removes it too. */
function ignoreOrderOfRemovals(seen): void {
  for (const queue of queueNames) {
    const removed = new Set(
      seen[queue].events.filter(({ event }) => event === "removed").map(({ jobId }) => jobId),
    );
    seen[queue].events = [
      ...seen[queue].events.filter(({ jobId }) => !removed.has(jobId)),
      ...[...removed].sort(),
    ];
  }
}

/** Runs the steps on both stores, and compares what each returns and what can be observed after it. */
async function compare(
  stores: Store[],
  prefix: string,
  sequence,
  onStep: (kind: string, outcome) => void,
): Promise<void> {
  mock.timers.setTime(start);
  const applications = stores.map((store) => new Application(store, prefix));
  const both = (call: (application: Application) => Promise<unknown>) =>
    Promise.all(applications.map((one) => outcomeOf(call(one))));
  try {
    await both((one) => one.ready());
    let jobs = [];
    for (const [number, step] of sequence.entries()) {
      mock.timers.setTime(Date.now() + (step.kind === "sleep" ? step.ms : 7));
      const [expected, actual] = await both(async (one) => ({
        result: await outcomeOf(perform(one, step, number, jobs)),
        ...(await one.observe()),
      }));
      if (step.kind === "remove") for (const seen of [expected, actual]) ignoreOrderOfRemovals(seen);
      const found = differences(expected, actual, "");
      if (found.length > 0) throw new Error([`step ${number}: ${JSON.stringify(step)}`, ...found].join("\n"));
      expect(expected).not.to.have.property("error");
      jobs = queueNames.flatMap((queue) =>
        Object.keys(expected[queue].jobs)
          .sort()
          .map((id) => [queue, id]),
      );
      onStep(step.kind, expected.result);
    }
  } finally {
    await both((one) => one.close());
  }
}

describe("BullMQ on quorumlog and on Redis", function () {
  this.timeout(0);
  let processes: Processes;

  before(() => {
    processes = Processes.temporary("bullmq-differential");
    // BullMQ passes its own time to the store.
    mock.timers.enable({ apis: ["Date"], now: start });
  });
  after(() => {
    mock.timers.reset();
    return processes.dispose();
  });

  it("gives the same results, states and events for random calls", async () => {
    await using jobs = await openJobs({
      bullmq,
      directory: processes.path("jobs"),
      settings: { logLevel: "error" },
    });
    const effective = new Set<string>();
    await withRealRedis(async (path) => {
      const connection = new Redis({ path, maxRetriesPerRequest: null });
      const stores: Store[] = [
        {
          connection,
          factory: undefined,
          events: (queue, after) => connection.xrange(queue.toKey("events"), `(${after}`, "+"),
        },
        {
          connection: {},
          factory: jobs.backend,
          events: async (queue, after) => (await queue.getBackend().readEvents(after, 0.001))?.[0][1] ?? [],
        },
      ];
      let run = 0;
      const note = (kind: string, result): void =>
        void (result !== null && result.error === undefined && effective.add(kind));
      try {
        await fc.assert(
          fc.asyncProperty(steps, (sequence) => compare(stores, `run${run++}`, sequence, note)),
          { numRuns: sequences },
        );
      } finally {
        connection.disconnect();
      }
    });
    expect([...effective]).to.include.members([
      "add",
      "addFlow",
      "take",
      "complete",
      "fail",
      "stall",
      "schedule",
      "clean",
    ]);
  });
});
