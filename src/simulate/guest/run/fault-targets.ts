import type { NodeId } from "../../../core/base/brand.ts";
import type { NemesisFault } from "../../../sim/faults/catalogue.ts";
import type { FaultControls } from "../../../sim/faults/fault-controls.ts";
import type { Plan } from "../protocol.ts";

/** The machines that a fault names, or else all that are not spared. */
export function faultTargets(plan: Plan, fault: NemesisFault, machines: readonly NodeId[]): NodeId[] {
  return machines.filter((node) => plan.targets?.[fault]?.includes(node) ?? !isSpared(plan, node));
}

function isSpared({ hosts }: Plan, node: NodeId): boolean {
  return hosts.some((host) => host.name === node && host.isSpared === true);
}

/** A view of the controls through which a fault affects only its targets, or the links to and from them. */
export function targetedControls(plan: Plan, fault: NemesisFault, controls: FaultControls): FaultControls {
  const targets = faultTargets(plan, fault, controls.machines);
  if (targets.length === controls.machines.length) return controls;
  const isTarget = (node: NodeId): boolean => targets.includes(node);
  const hasOtherEnd = (fault === "partition" || fault === "clog") && plan.targets?.[fault] !== undefined;
  const view: Partial<FaultControls> = {
    machines: hasOtherEnd ? controls.machines : targets,
    leader: (at) => targets.find((node) => node === controls.leader(at)),
    clog: (from, to, until) => {
      if (isTarget(from) || isTarget(to)) controls.clog(from, to, until);
    },
    cut: (from, to) => {
      const links = [
        [from.filter(isTarget), to],
        [from.filter((node) => !isTarget(node)), to.filter(isTarget)],
      ] as const;
      const cuts = links.flatMap(([a, b]) => (a.length > 0 && b.length > 0 ? [controls.cut(a, b)] : []));
      return {
        heal: () => {
          for (const cut of cuts) cut.heal();
        },
      };
    },
  };
  return Object.assign(Object.create(controls), view);
}
