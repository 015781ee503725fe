import { groupId } from "../../../../core/base/brand.ts";
import { runSteps, type Task } from "../../../../core/base/task.ts";
import { millisecond, second } from "../../../../core/base/units.ts";
import { pause } from "../../../../core/io/pause.ts";
import type { Group } from "../../../../core/node/group.ts";
import { proveCurrent } from "../../../../core/node/source-proof.ts";
import { processDice } from "../../../engine/dice.ts";
import type { MachinePorts } from "../../../engine/scenario.ts";
import type { CreateService } from "../../../engine/service.ts";
import { coreNode } from "../../log/core-node.ts";
import { startAppender } from "../restore/appenders.ts";

const group = groupId("source");

/** Every member of a group is asked again and again whether a backup of its directory would be current. */
export const sourceProofs: CreateService = (world) => {
  const members = () => world.machines["member"] ?? [];
  const provenAtEnd = new Set<string>();
  let [acked, lastAcknowledged, isFinished] = [0, -1, false];

  function* askRepeatedly(own: Group, ports: MachinePorts): Task<void> {
    const dice = processDice(ports, "proofs");
    const { id } = own.status();
    while (!provenAtEnd.has(id)) {
      yield* pause(ports.clock, dice.below(300 * millisecond));
      const [required, isLast] = [lastAcknowledged, isFinished];
      const proof = yield* proveCurrent(own, ports.clock, second);
      if (proof.kind !== "current") continue;
      if (isLast) provenAtEnd.add(id);
      const stored = Math.min(proof.index, own.status().durableIndex);
      if (stored < required)
        world.fail({
          checker: "backup-is-current",
          kind: "safety",
          message: `${id} reports itself current with the entries up to ${stored}, but entry ${required} was acknowledged before it was asked`,
          explanation: "A backup of it would be dated as if it had that entry.",
        });
    }
  }

  return {
    roles: {
      member: {
        groups: [group],
        createNode: (spec, ports) => {
          const node = coreNode({ ...spec, groups: [group], peers: members() }, ports);
          return {
            start: (done) =>
              node.start((error) => {
                if (error === undefined) runSteps(askRepeatedly(node.groups.get(group) as Group, ports));
                done(error);
              }),
            stop: (done) => node.stop(done),
          };
        },
      },
    },
    get acked() {
      return acked;
    },
    start() {
      const acknowledged = (index: number): void => {
        acked += 1;
        lastAcknowledged = Math.max(lastAcknowledged, index);
      };
      for (let n = 0; n < 2; n++)
        startAppender(world, {
          group,
          peers: members(),
          cluster: "",
          isOver: () => isFinished,
          acknowledged,
        });
    },
    finish() {
      isFinished = true;
    },
    waitingFor() {
      const unproven = members().find(({ node }) => !provenAtEnd.has(node));
      return unproven && `${unproven.node} cannot prove that it is current`;
    },
  };
};
