/** `quorumlog/locks`: `LockClient` without loading the other clients. Import its types from `quorumlog`. */
export { LogError, QuorumlogError } from "../../core/base/errors.ts";
export { LockFault } from "../../core/lock/fault.ts";
export { LockClient } from "../clients/locks/lock-client.ts";
