/** `quorumlog/log`: `LogClient` without loading the other clients. Import its types from `quorumlog`. */
export { LogError, QuorumlogError } from "../../core/base/errors.ts";
export { jsonOutcome, Refusal } from "../../core/program/json-outcome.ts";
export { LogClient } from "../clients/log/log-client.ts";
