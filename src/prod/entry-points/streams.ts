/** `quorumlog/streams`: `StreamClient` without loading the other clients. Import its types from `quorumlog`. */
export { LogError, QuorumlogError } from "../../core/base/errors.ts";
export { StreamFault } from "../../core/stream/fault.ts";
export { StreamClient } from "../clients/streams/stream-client.ts";
export { formatDlsn, parseDlsn } from "../clients/streams/stream-input.ts";
