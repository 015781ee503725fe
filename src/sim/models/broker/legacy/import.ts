import { second } from "../../../../core/base/units.ts";
import type { ConsumerSettings } from "../../../../core/broker/consume/consumer-settings.ts";
import { legacyConfigOf } from "../../../../core/broker/import/apache-config.ts";
import { LegacyImport } from "../../../../core/broker/import/apache-import.ts";
import {
  dledgerRecords,
  findRecord,
  legacyRecords,
  type RecordsEnd,
} from "../../../../core/broker/import/apache-records.ts";
import type { LegacyLog } from "../../../../core/broker/raft-log.ts";
import { BrokerState } from "../../../../core/broker/state/broker-state.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { Dice } from "../../../engine/dice.ts";
import type { WorkloadWorld } from "../../../engine/scenario.ts";
import { aboutGroup } from "../describe.ts";
import { difference } from "../model/difference.ts";
import { failureReporter } from "../monitor/violations.ts";
import type { Setup } from "../setup.ts";
import type { LegacyMaster } from "./master.ts";

export interface ImportedLog {
  /** The state with which every broker starts. */
  readonly snapshot: readonly Uint8Array[];
  readonly groups: ConsumerSettings["importedGroups"];
  logOn(clock: Clock, expired: () => number): LegacyLog;
}

/** Imports a master's files as a broker does at its first start, reading the commit log in pieces of random size. */
export function importMaster(
  master: LegacyMaster,
  setup: Setup,
  dice: Dice,
  world: Pick<WorkloadWorld, "fail" | "now">,
): ImportedLog {
  const isTorn = dice.oneIn(2);
  const file = master.file(isTorn);
  const read = setup.legacy === "dledger" ? dledgerRecords : legacyRecords;
  const scan = new LegacyImport();
  let [from, to] = [0, 0];
  let end: RecordsEnd | undefined;
  while (end === undefined && to < file.length) {
    to = Math.min(file.length, to + 1 + dice.below(400));
    const records = read(file.subarray(from, to), from, to === file.length);
    for (const message of records.messages) scan.add(message);
    from += records.used;
    end = records.end;
  }
  const config = legacyConfigOf(master.tables);
  const result = scan.finish(config);
  const offsets = [...master.messages.keys()];
  const [before = 0, next] = offsets.slice(dice.below(offsets.length));
  const problem = difference(
    "import",
    {
      length: from,
      end,
      undecided: result.unidentified,
      next: findRecord(file.subarray(before + 1), before + 1),
    },
    { length: master.end, end: isTorn ? "broken" : "unwritten", undecided: master.undecided, next },
  );
  if (problem !== undefined)
    failureReporter(world, "the legacy master")("broker-state", [aboutGroup], problem);
  const state = new BrokerState(master.end, setup.capacity);
  state.importLegacy(result);
  // Its first file expires, and later the rest.
  const [firstExpiry, middle] = [(1 + dice.below(5)) * second, dice.pick(offsets)];
  const retainedFrom = (): number =>
    world.now() < firstExpiry ? 0 : world.now() < 2 * firstExpiry ? middle : master.end;
  return {
    snapshot: [...{ [Symbol.iterator]: () => state.snapshot() }],
    groups: new Map(config.groupSettings.map(({ name, settings }) => [name, settings])),
    logOn: (clock, expired) => {
      // In half of the runs, each process fails to read the later messages once.
      const failing = new Set(isTorn ? offsets.filter((at) => at >= middle) : []);
      return {
        end: master.end,
        read: (at, done) =>
          clock.soon(() => done(failing.delete(at) || at < expired() ? undefined : master.messages.get(at))),
        retainedFrom,
      };
    },
  };
}
