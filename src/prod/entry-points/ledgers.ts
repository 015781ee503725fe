/** `quorumlog/ledgers`: `LedgerClient` without loading the other clients. Import its types from `quorumlog`. */
export { LogError, QuorumlogError } from "../../core/base/errors.ts";
export { LedgerFault } from "../../core/ledger/fault.ts";
export { LedgerClient } from "../clients/ledgers/ledger-client.ts";
