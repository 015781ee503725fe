import { defaultLimits } from "#core/node/config";
import { EffectRunner } from "#core/node/effects";
import { group, type Machine, node } from "../../support/raft-machine.ts";

/**
 * Executes the effects of node 0's machine, in term 2 with no vote cast. @param more the parts that a test
 * observes.
 */
export function effectRunner(m: Machine, more: Readonly<Record<string, unknown>>): EffectRunner {
  const clock = { monotonic: () => m.now, at: () => ({ cancel: () => undefined }), soon: () => undefined };
  return new EffectRunner({
    node: node(0),
    group,
    limits: defaultLimits,
    ports: { clock, trace: m.trace },
    raft: m.raft,
    recovered: { term: 2, votedFor: "", peers: [] },
    peers: () => [],
    events: {},
    ...more,
  } as never);
}
