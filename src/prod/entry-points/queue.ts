/** `quorumlog/queue`: `QueueClient` without loading the other clients. Import its types from `quorumlog`. */
export { LogError, QuorumlogError } from "../../core/base/errors.ts";
export { Refusal } from "../../core/program/json-outcome.ts";
export { QueueFault } from "../../core/queue/fault.ts";
export { deadLetterTopic, QueueClient } from "../clients/queues/queue-client.ts";
