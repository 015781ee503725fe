/** Why a server has refused a connection or a request, or has ended a connection or a session. */
export type RefusalKind =
  | "port"
  | "connection-limit"
  | "no-leader"
  | "handshake"
  | "protocol"
  | "session-limit"
  | "zxid-ahead"
  | "session-expired"
  | "watch-limit"
  | "slow-reader"
  | "authentication"
  | "certificate"
  | "unsupported"
  | "word";

export interface Refusal {
  readonly kind: RefusalKind;
  /** The client's address; empty if it has no connection to this server. */
  readonly host: string;
  /** A log line: what was refused, and why. */
  readonly message: string;
}
