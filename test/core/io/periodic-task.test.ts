import { expect } from "chai";
import { AssertionError } from "#core/base/assert";
import { second } from "#core/base/units";
import { MetadataFault } from "#core/io/metadata";
import { PeriodicTask } from "#core/io/periodic-task";
import { TaskHealth } from "#core/io/task-health";
import { LedgerWorld } from "../ledger/support/ledger-world.ts";

const denied = new MetadataFault("not-authorised", "/a");

function start(round) {
  const world = new LedgerWorld();
  const clock = world.world.clock(world.machine("server"));
  const logged = [];
  const tasks = new TaskHealth({
    failed: (name, { code }) => logged.push(`${name} ${code}`),
    recovered: (name) => logged.push(`${name} recovered`),
  });
  const task = new PeriodicTask(
    { clock, tasks },
    { name: "sweep", round: () => round(task), next: () => second },
  );
  task.runWithin(0);
  return { world, task, tasks, logged };
}

function* item(task, error) {
  yield* task.sleep(1_000);
  if (error !== undefined) throw error;
}

describe("a periodic task", () => {
  it("counts as failing from its third failed round until one succeeds", () => {
    let error = denied;
    const { world, tasks, logged } = start((task) => item(task, error));
    world.pass(1.5 * second);
    expect(tasks.failing).to.deep.equal([]);
    world.pass(second);
    expect(tasks.failing).to.deep.equal([
      { task: "sweep", failures: 3, code: denied.code, message: denied.message },
    ]);
    error = undefined;
    world.pass(second);
    expect(tasks.failing).to.deep.equal([]);
    expect(tasks.faults.get("sweep")).to.equal(3);
    expect(logged).to.deep.equal([...Array(3).fill("sweep not-authorised"), "sweep recovered"]);
  });

  it("finishes a round with a bad item, and counts it as failed until it is stopped", () => {
    let finished = 0;
    const { world, task, tasks } = start(function* (task) {
      for (const error of [undefined, denied, undefined]) yield* task.attempt(item(task, error));
      finished += 1;
    });
    world.pass(2.5 * second);
    expect([finished, tasks.failing.length]).to.deep.equal([3, 1]);
    task.stop();
    world.pass(5 * second);
    expect([finished, tasks.failing.length]).to.deep.equal([3, 0]);
  });

  for (const bug of [new AssertionError("it holds"), new TypeError("undefined is not a function")])
    it(`rethrows a bug (${bug.name}) from a round, from an item after a fault, and after it is stopped`, () => {
      const rounds = [
        (task) => item(task, bug),
        function* (task) {
          for (const error of [denied, bug]) yield* task.attempt(item(task, error));
        },
        function* (task) {
          yield* item(task);
          task.stop();
          throw bug;
        },
      ];
      for (const round of rounds) expect(() => start(round).world.pass(second)).to.throw(bug);
    });

  it("runs one more round for all requests that arrive during a round", () => {
    let started = 0;
    const { world, task } = start((task) => {
      started += 1;
      return task.sleep(second / 4);
    });
    world.pass(second / 8);
    for (let n = 0; n < 3; n++) task.run();
    expect(started).to.equal(1);
    world.pass(second);
    expect(started).to.equal(2);
  });
});
