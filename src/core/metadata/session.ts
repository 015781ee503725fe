/** The replicated state of a session. Applying an entry updates its counters in place. */
export interface Session {
  readonly id: bigint;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
  /** The server process that the session most recently connected to. */
  readonly origin: number;
  /**
   * The index of the entry that attached that connection. Requests still in flight from an earlier connection
   * are ignored.
   */
  readonly attachment: number;
  /** The number of entries from that connection so far. */
  sequence: number;
  /** The index of the last entry that showed the session to be alive. */
  heardIndex: number;
}
