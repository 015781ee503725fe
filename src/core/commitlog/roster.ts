import type { NodeId } from "../base/brand.ts";
import type { Address } from "../io/network.ts";

export interface RosterMember {
  readonly node: NodeId;
  readonly address: Address;
  readonly isVoter: boolean;
  /** Only the leader knows: whether it responds, and whether it also has nearly the whole log. */
  readonly isConnected: boolean;
  readonly isSynced: boolean;
}

/** The committed members of a group, for the service that runs on it. */
export interface Roster {
  /** The entry that set them; -1 for the static configuration. */
  readonly index: number;
  readonly members: readonly RosterMember[];
}
