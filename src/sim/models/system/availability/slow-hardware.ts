import { required } from "../../../../core/base/assert.ts";
import { groupId } from "../../../../core/base/brand.ts";
import { runSteps, wait } from "../../../../core/base/task.ts";
import { type Micros, mebibyte, second } from "../../../../core/base/units.ts";
import type { Metadata } from "../../../../core/io/metadata.ts";
import { worldDice } from "../../../engine/dice.ts";
import type { CreateService } from "../../../engine/service.ts";
import type { FaultControls } from "../../../faults/fault-controls.ts";
import { coreNode, simulatedLimits } from "../../log/core-node.ts";
import { metadataGroup, metadataServer } from "../../metadata/servers.ts";
import { connectToLog, useLog, useNamespace } from "./clients.ts";
import { conditions } from "./conditions.ts";
import { GapMeter } from "./gap-meter.ts";
import { StableLeaders } from "./stable-leaders.ts";

const group = groupId("log");
const groups = [group, metadataGroup];
/** Creating a segment takes several syncs, and is as rare here as in production. */
const limits = { ...simulatedLimits, segmentBytes: mebibyte, aheadBytes: mebibyte / 4 };
const slowAt: Micros = 3 * second;
const adaptedAt: Micros = 13 * second;
const transferAt: Micros = 25 * second;
const crashAt: Micros = 42 * second;
const electionsMax = 3;

/** The hardware becomes slow. The group must keep its leader, transfer the leadership, and survive the leader's crash. */
export const onSlowHardware: CreateService = (world) => {
  const dice = worldDice(world, "slow-hardware");
  const meter = new GapMeter(world, { why: "the servers are starting", perWrite: 0, extra: 5 * second });
  const leaders = new StableLeaders(world);
  const operator = connectToLog(world, group);
  let metadata: Metadata | undefined;

  /** A session's heartbeats go through the log. With slow syncs, one would always be in flight. */
  function closeSessionWhenIdle(): void {
    world.at(world.now() + second, () =>
      meter.waitingFor() === undefined ? metadata?.close(() => undefined) : closeSessionWhenIdle(),
    );
  }

  function injectFaults(faults: FaultControls): void {
    const condition = required(conditions[faults.seed % conditions.length], "every seed has a condition");
    const phase = (at: Micros, what: string, elections: number, begin?: () => void): void =>
      world.at(at, () => {
        if (meter.isFinished) return;
        const why = `${condition.name}, and ${what}`;
        meter.allow({
          why,
          perWrite: condition.writeTime,
          extra: elections > 0 ? condition.failoverTime : 0,
        });
        for (const name of groups) leaders.allow(name, elections, why);
        begin?.();
      });
    phase(slowAt, "that has just begun", electionsMax, () =>
      condition.begin(world.world.settings, faults, dice),
    );
    phase(adaptedAt, "nothing has failed", 0);
    if (condition.isSteady)
      phase(transferAt, "the leadership is transferred", 1, () => {
        const { node } = dice.pick(
          (world.machines["log"] ?? []).filter(({ node }) => node !== faults.leaderOf(group)),
        );
        const transfer = wait<void>((done) => operator.transfer(node, { timeout: 60 * second }, done));
        runSteps(meter.measure("leadership transfer", 1, transfer));
      });
    phase(crashAt, "the leader has crashed", electionsMax, () => {
      for (const name of groups) {
        const leader = faults.leaderOf(name);
        if (leader === undefined) return meter.fail(`${name} has no leader`);
        faults.crash(leader, { how: dice.pick(["kill", "kill", "power"]) });
      }
    });
  }

  return {
    roles: {
      log: { createNode: (spec, ports) => coreNode(spec, ports, undefined, limits), groups: [group] },
      metadata: {
        createNode: (spec, ports) => metadataServer(spec, ports, (state) => state, {}, limits),
        groups: [metadataGroup],
      },
    },
    checkers: [leaders],
    restWithin: 120 * second,
    get acked() {
      return meter.acked;
    },
    start: () => {
      useLog(meter, world, group);
      metadata = useNamespace({ meter, world, losesResponse: () => false });
    },
    injectFaults,
    finish: () => {
      meter.isFinished = true;
      closeSessionWhenIdle();
    },
    waitingFor: () => meter.waitingFor(),
  };
};
