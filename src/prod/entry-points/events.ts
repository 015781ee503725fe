/** `quorumlog/events`: `EventClient` without loading the other clients. Import its types from `quorumlog`. */
export { LogError, QuorumlogError } from "../../core/base/errors.ts";
export { EventFault } from "../../core/events/fault.ts";
export { EventClient } from "../clients/events/event-client.ts";
