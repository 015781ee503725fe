import { runTask } from "../../../../core/base/task.ts";
import { kibibyte, millisecond } from "../../../../core/base/units.ts";
import { between } from "../../../../core/io/random.ts";
import type { StoreLimits } from "../../../../core/storage/options.ts";
import type { CreateNode } from "../../../engine/scenario.ts";
import type { CreateService } from "../../../engine/service.ts";
import { DurableLog } from "../checker/files/durable-log.ts";
import { allow, watchFiles } from "../checker/files/file-rules.ts";
import { logFileRules } from "../checker/files/log-file-rules.ts";
import { LogModel } from "./log-model.ts";
import { StoreDriver } from "./store-driver.ts";
import { type StoreRun, storeGroup } from "./store-run.ts";

const about = ["log store"];

/**
 * One machine that drives the log's storage directly, and compares it with a model. Without elections and a
 * network, a run has hundreds of truncations, replacements and repairs, in combinations that a group rarely
 * produces.
 */
export const storeAgainstModel: CreateService = (world) => {
  const model = new LogModel();
  let [draws, rounds, isFinishing, isDone] = [0, 0, false, false];
  const draw = (low: number, high: number): number => between(world.draw("store", draws++), low, high);
  const limits: StoreLimits = {
    segmentBytes: 4 * kibibyte * draw(2, 6),
    reserveBytes: kibibyte,
    aheadBytes: 4 * kibibyte * draw(1, 4),
    batchBytesMax: draw(200, 4 * kibibyte),
    readBytesMax: draw(512, 4 * kibibyte),
    indexIntervalBytes: draw(1, 4 * kibibyte),
  };
  const fail = (message: string): void =>
    world.fail({
      checker: "store-matches-model",
      kind: "safety",
      message: `the log store differs from its model: ${message}`,
      explanation: `Its limits are ${JSON.stringify(limits)}.`,
      about,
    });
  const createNode: CreateNode = ({ node }, { clock, disk, events }) => {
    const note: StoreRun["note"] = (action, values) => events.emit({ action, about, values });
    const driver = new StoreDriver(
      { node, model, clock, between: draw, note, fail },
      {
        disk,
        tree: world.diskOf(node).tree,
        limits,
        continues: () => !isFinishing,
        completed: () => rounds++,
        killSoon: () => world.at(world.now() + draw(0, 15 * millisecond), () => world.restart(node)),
      },
    );
    return {
      start: (done) => {
        isDone = false;
        runTask(driver.main(), (error) => {
          isDone = true;
          if (error !== undefined) fail(error.message);
        });
        done();
      },
      stop: (done) => done(),
    };
  };
  return {
    roles: { store: { createNode } },
    get acked() {
      return rounds;
    },
    start: () => {
      // The driver trims without snapshots, and its model checks the start.
      const owner = { checkStart: () => undefined, mayBeCorrupt: () => true };
      for (const { node } of world.machines["store"] ?? []) {
        const log = new DurableLog(world.diskOf(node), storeGroup);
        const rules = [...logFileRules(log, owner), allow("remove", /^snapshot-/)];
        watchFiles(world, log.disk, log.path, rules, about);
      }
    },
    finish: () => {
      isFinishing = true;
    },
    waitingFor: () => (isDone ? undefined : "the log store has not completed its operations"),
  };
};
