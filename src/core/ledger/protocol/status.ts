import { type EnumType, enumeration } from "./protobuf.ts";

/** The status codes of a response, under the protocol's own names. */
const statusCodes = {
  EOK: 0,
  ENOLEDGER: 402,
  ENOENTRY: 403,
  EBADREQ: 404,
  EIO: 501,
  /** The master key does not match the ledger's, or the connection is not authenticated. */
  EUA: 502,
  EBADVERSION: 503,
  EFENCED: 504,
  EREADONLY: 505,
  ETOOMANYREQUESTS: 506,
  /**
   * The bookie may have lost entries of this ledger, so it can neither return the entry nor deny that it
   * existed.
   */
  EUNKNOWNLEDGERSTATE: 507,
} as const;

export type Status = keyof typeof statusCodes;

export const status: EnumType<Status> = enumeration(statusCodes);
