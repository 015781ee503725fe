import type { NodeId } from "../../base/brand.ts";
import type { Clock } from "../../io/clock.ts";
import { type Address, isDialable } from "../../io/network.ts";
import type { Member } from "../../raft/members.ts";
import type { RaftView } from "../../raft/view.ts";
import type { GroupConfig, PeerAddress } from "../config.ts";
import type { PeerIdentities } from "../membership/peer-identities.ts";

/** The parts of a replica that know about members. */
interface KnownMembers {
  readonly opened: {
    readonly raft: { readonly view: RaftView };
    readonly staticVoters: readonly PeerAddress[];
  };
  readonly identities: PeerIdentities;
}

/** The log of a recreated group may omit an address, and a standalone metadata server has port 0. */
const lacksAddress = ({ address }: Member): boolean => address === "" || address.endsWith(":0");

/** Fills in missing addresses from the static configuration. */
export function withAddresses(
  members: readonly Member[],
  configured: readonly PeerAddress[],
): readonly Member[] {
  if (!members.some(lacksAddress)) return members;
  return members.map((member) => {
    const known = configured.find(({ node }) => node === member.node);
    return lacksAddress(member) && known !== undefined ? { ...member, address: known.address } : member;
  });
}

/** The group's nodes and their addresses, from the log or else from the static configuration. */
export class AddressBook {
  private readonly self: NodeId;
  private readonly config: GroupConfig;
  private readonly known: () => KnownMembers | undefined;
  private lastPublished = "";

  /** @param known returns undefined until the log is open. */
  constructor(self: NodeId, config: GroupConfig, known: () => KnownMembers | undefined) {
    this.self = self;
    this.config = config;
    this.known = known;
  }

  get nodes(): readonly PeerAddress[] {
    const { raft, staticVoters = this.config.peers } = this.known()?.opened ?? {};
    const members = raft?.view.members;
    return members === undefined ? staticVoters : withAddresses(members, this.config.peers);
  }

  /** The other members, and any unlisted node that may be their leader. Sorted. */
  get others(): readonly NodeId[] {
    const known = this.known();
    const peers = known?.opened.raft.view.peers ?? this.config.peers.map(({ node }) => node);
    const unlisted = known?.identities.peersWithNewerConfiguration().map(({ from }) => from) ?? [];
    return [...new Set([...peers, ...unlisted])].filter((node) => node !== this.self).sort();
  }

  /** "" if unknown. */
  addressOf(node: NodeId | ""): Address {
    const named =
      this.nodes.find((peer) => peer.node === node) ?? this.config.peers.find((peer) => peer.node === node);
    if (named !== undefined || node === "") return named?.address ?? "";
    return this.known()?.identities.latestHello(node)?.listed?.address ?? "";
  }

  /**
   * Where else a node may be: at the address that it announces, or at the configured one. This log may be behind, and a
   * group whose majority has moved cannot commit the new addresses until its members have found each other.
   */
  fallbacks(node: NodeId): readonly Address[] {
    const announced = this.known()?.identities.latestHello(node)?.listed?.address;
    const configured = this.config.peers.find((peer) => peer.node === node)?.address;
    return [announced, configured].flatMap((address) => (address && isDialable(address) ? address : []));
  }

  /**
   * Calls `update` if nodes were added, removed or moved. It runs in a separate turn, because it may close
   * the connection that reported the change.
   */
  updateIfChanged(clock: Clock, update: () => void): void {
    const fingerprint = this.fingerprint();
    if (fingerprint === this.lastPublished) return;
    this.lastPublished = fingerprint;
    clock.soon(update);
  }

  /** Links follow the peers, and clients the members. A node can be a peer before it is added and after its removal. */
  private fingerprint(): string {
    const peers = [this.self, ...this.others].map((node) => `${node} ${this.addressOf(node)}`);
    return JSON.stringify([peers, this.nodes.map(({ node }) => node)]);
  }
}
