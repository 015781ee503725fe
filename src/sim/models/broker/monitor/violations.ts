import type { WorkloadWorld } from "../../../engine/scenario.ts";

const explanations = {
  "broker-response":
    "Every response equals the one that the reference model computes from the committed log.",
  "broker-entry": "A broker appends exactly the entries that its requests and timers call for.",
  "broker-index":
    "Every broker's index has each retained message, and is rebuilt from the log when it does not.",
  "broker-state": "After each entry, every replica has the outcome and the state of the reference model.",
  "broker-snapshot": "A restored snapshot has the state at which it was taken, and behaves in the same way.",
  "broker-leadership": "A broker serves only as the leader, after it has applied all earlier entries.",
  "broker-forwarding":
    "A forwarded request is executed at most once, unchanged, as its client, and in the order of its connection.",
  "broker-lock": "No client gets a queue lock while another relies on it, whichever broker leads.",
  "broker-drain":
    "A planned stop fails no send, and delays no send and no consumer by a second. A broker exits once its clients have left.",
  "broker-registration": "A broker's registration states its current role, term and topics.",
  "rebalance-notification":
    "When a consumer joins or leaves a group, exactly the group's members are notified.",
  "name-server-response": "Routes follow from the registrations of the brokers that are still connected.",
  "broker-progress":
    "A broker does the work that is due, unless it is waiting for its log or for the client.",
} as const;

export type Fail = (checker: keyof typeof explanations, about: readonly string[], problem: string) => void;

/** Reports the violations of one process. */
export function failureReporter(world: Pick<WorkloadWorld, "fail">, process: string): Fail {
  return (checker, about, problem) =>
    world.fail({
      checker,
      kind: checker === "broker-progress" ? "liveness" : "safety",
      message: `${about.join(", ")} on ${process}: ${problem}`,
      explanation: explanations[checker],
      about,
    });
}
