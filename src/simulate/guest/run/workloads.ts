import { deserialize, serialize } from "node:v8";
import type { Guest } from "../guest.ts";
import * as effects from "../history/effects.ts";
import { checkLinearizable } from "../history/linearizable.ts";
import { createHistory, type RecorderPorts } from "../history/recorder.ts";
import { createRequests } from "../history/requests.ts";
import type { HistoryOptions, Workloads } from "../history/types.ts";
import { callerFrames } from "./assertions.ts";
import { inRealm } from "./in-realm.ts";
import type { RunState } from "./run-state.ts";

/** `sim.clients`, `sim.retry` and `sim.history`. */
export function createWorkloads(run: RunState, client: Guest): Workloads {
  const { realm } = client;
  const host = client.host.name;
  const requests = inRealm(
    realm,
    createRequests,
  )({
    isFaulty: () => run.isFaulty,
    countPendingLoops(change) {
      run.pendingLoops += change;
      if (change > 0) run.timeline.activity.beginLoops();
    },
    noteUnsent(text) {
      run.timeline.dialled(host);
      run.timeline.notConnected(host, text);
    },
  });
  let order = 0;
  const ports: RecorderPorts = {
    requests,
    effects,
    // The watchdog would take a search over many keys for a hang.
    checkLinearizable: (operations, model) =>
      checkLinearizable(operations, model, () => run.onTurn(host, run.now)),
    now: () => realm.adopt({ micros: run.now, order: order++ }),
    duplicate: (type, key) => run.requestFaults.duplicate(type, key),
    succeeded: () => run.timeline.activity.operations.add(run.now),
    copy: (value) => (typeof value === "object" ? realm.adopt(deserialize(serialize(value))) : value),
    beginCheck: () => {
      const frames = callerFrames(client);
      run.pendingChecks += 1;
      return (verdict) => {
        run.pendingChecks -= 1;
        if (verdict?.type === "violation") {
          const { message, lines, key } = verdict;
          const detail = [...lines, ...frames].join("\n");
          run.failure ??= { kind: "history", host, message, detail, at: run.now, key, keys: [key] };
        } else run.inconclusive ??= verdict?.message;
      };
    },
  };
  const checked = (method: string, options: HistoryOptions, known: readonly string[]): HistoryOptions => {
    for (const [name, value] of Object.entries(options)) {
      const isValid = name === "isRejected" ? typeof value === "function" : value >= 1 && value < 2 ** 31;
      if (!known.includes(name) || !(isValid || value === undefined))
        throw new realm.global.TypeError(
          `sim.${method}: ${name}: ${value} is invalid. The options are ${known.join(", ")}.`,
        );
    }
    return options;
  };
  return {
    clients: requests.clients,
    retry: (send, options = {}) =>
      requests.retry(send, checked("retry", options, ["timeoutMs"])) as Promise<never>,
    history: (options = {}) =>
      inRealm(realm, createHistory)(
        ports,
        checked("history", options, ["timeoutMs", "attempts", "isRejected"]),
      ),
  };
}
