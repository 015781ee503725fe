import type { Violation } from "../../../engine/checker.ts";

/** The checkers of the metadata service, each with its kind and the explanation of its violations. */
const checkers = {
  "metadata-responses": ["safety", "Every frame that a server sends is compared with a model of ZooKeeper."],
  "metadata-state": [
    "safety",
    "Every server's znodes and sessions are compared with a model at the same log index.",
  ],
  "metadata-snapshots": [
    "safety",
    "A restored snapshot is compared with a model at the index where the snapshot began.",
  ],
  "metadata-connections": [
    "safety",
    "A server refuses or closes a connection exactly when a rule or a limit requires it.",
  ],
  "metadata-status": ["safety", "The output of the four-letter words is compared with the model."],
  "metadata-transport": [
    "safety",
    "Frames arrive unchanged, once and in order, unless they exceed the protocol's limit.",
  ],
  "sessions-last": [
    "safety",
    "Each response promises the client that its session lasts for one more timeout.",
  ],
  "metadata-progress": [
    "liveness",
    "A server that reaches a healthy majority with a stable leader responds in bounded time.",
  ],
  "metadata-expiry": [
    "liveness",
    "A stable leader removes silent sessions, empty containers and expired TTL znodes in bounded time.",
  ],
} as const;

/** Reports a violation. The message is prefixed with the objects that it is about. */
export type Fail = (checker: keyof typeof checkers, about: readonly string[], message: string) => void;

export function failIn(world: { fail(violation: Violation): void }): Fail {
  return (checker, about, text) => {
    const [kind, explanation] = checkers[checker];
    const message = about.length === 0 ? text : `${about.join(", ")}: ${text}`;
    world.fail({ checker, kind, explanation, message, about });
  };
}
