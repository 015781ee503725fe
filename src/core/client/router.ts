import type { NodeId } from "../base/brand.ts";
import type { LogError } from "../base/errors.ts";
import type { Micros } from "../base/units.ts";
import type { LeaderHint, ServerHello } from "../commitlog/protocol.ts";
import { Backoff } from "../io/backoff.ts";
import type { ClientConfig, ClientPeer } from "./client-config.ts";
import type { Target, Turn } from "./client-event.ts";
import { NodeLink, type SharedLinkState } from "./link.ts";

/** Nodes that hints may add to those of the configuration. */
const learnedPeersMax = 16;

/** Tracks the nodes and the presumed leader, and picks the link for a call. */
export class Router {
  readonly links: NodeLink[] = [];
  private readonly config: ClientConfig;
  private readonly random: () => number;
  private readonly shared: SharedLinkState;
  private leader: NodeLink | undefined = undefined;
  /** The index of the link at which the search for a leader continues. */
  private probe: number;
  private hasHandshaken = false;
  /** The group's nodes, as last reported by a leader. */
  private members: readonly ClientPeer[] = [];
  private latestError: LogError | undefined = undefined;

  constructor(config: ClientConfig, random: () => number) {
    this.config = config;
    this.random = random;
    this.shared = { connection: 0, request: 1, cluster: config.cluster, writeTime: 0 };
    for (const peer of config.peers) this.add(peer);
    this.probe = random() % this.links.length;
  }

  private add(peer: ClientPeer): NodeLink {
    const delays = { min: this.config.retryDelayMin, max: this.config.retryDelayMax };
    const link = new NodeLink(peer, this.config, this.shared, new Backoff(delays, this.random));
    this.links.push(link);
    return link;
  }

  linkOf(node: NodeId): NodeLink | undefined {
    return this.links.find((link) => link.peer.node === node);
  }

  /** The link of a live connection; undefined when the connection is not the link's latest. */
  linkOn(connection: number): NodeLink | undefined {
    return this.links.find((link) => link.connection === connection);
  }

  /**
   * A ready link to the presumed leader. If there is none, starts connecting where allowed and returns
   * undefined.
   */
  leaderLink(turn: Turn): NodeLink | undefined {
    const known = this.leader;
    const link =
      known !== undefined && usable(known, turn.now) ? known : this.usableFrom(this.probe, turn.now)[0];
    if (link === undefined) return undefined;
    if (link !== known) this.probe = this.links.indexOf(link);
    link.ensureConnected(turn);
    return link.state === "ready" ? link : undefined;
  }

  /**
   * A ready link for a read; undefined while none is ready.
   * @param failedAt the link on which the latest attempt failed. The search starts after it.
   */
  readLink(target: Target, failedAt: NodeLink | undefined, turn: Turn): NodeLink | undefined {
    if (target === "leader") return this.leaderLink(turn);
    if (typeof target === "object") {
      const named = this.linkOf(target.node);
      // Connect to any node to discover the others.
      if (named === undefined && this.mayDiscover) this.leaderLink(turn);
      named?.ensureConnected(turn);
      return named?.state === "ready" ? named : undefined;
    }
    const skip = target === "follower" && this.links.length > 1 ? this.leader : undefined;
    const ready = this.links.find((link) => link.state === "ready" && link !== skip);
    if (failedAt === undefined && ready !== undefined) return ready;
    const start = failedAt === undefined ? this.probe : this.links.indexOf(failedAt) + 1;
    const all = this.usableFrom(start, turn.now);
    const candidates = all.length > 1 ? all.filter((link) => link !== skip) : all;
    for (const link of candidates) {
      link.ensureConnected(turn);
      if (link.state === "ready") return link;
      // A node that has already failed may be paused, and every attempt to connect would take the whole timeout.
      // The read does not wait for it, nor for those after it.
      if (link.lastError === undefined) return link === candidates[0] ? undefined : ready;
    }
    return undefined;
  }

  /** The links that are connected or may connect, in turn from an index. */
  private usableFrom(start: number, now: Micros): readonly NodeLink[] {
    return [...this.links.slice(start), ...this.links.slice(0, start)].filter((link) => usable(link, now));
  }

  /** The presumed leader responded that it is not the leader, or cannot serve as one now. */
  notLeader(from: NodeLink, hint: LeaderHint): void {
    if (this.leader === from) this.leader = undefined;
    this.probe = (this.links.indexOf(from) + 1) % this.links.length;
    if (hint.leader !== from.peer.node) this.learn(hint);
  }

  /** Adopts a leader hint. @returns whether it named a usable leader. */
  learn(hint: LeaderHint): boolean {
    if (hint.leader === "") return false;
    let link = this.linkOf(hint.leader);
    if (link === undefined) {
      if (hint.leaderAddress === "" || !this.canAddLink()) return false;
      link = this.add({ node: hint.leader, address: hint.leaderAddress });
    } else if (hint.leaderAddress !== "" && !link.isOpenToAny) link.setAlternateAddress(hint.leaderAddress);
    this.leader = link;
    return true;
  }

  /**
   * Handles a node's hello: adds the nodes that it lists, and adopts its leader hint if no leader is known.
   */
  onHandshake(hello: LeaderHint & Pick<ServerHello, "node" | "nodes">): void {
    // A node may not know where another one listens.
    const nodes = (hello.nodes ?? []).filter(({ address }) => address !== "");
    this.hasHandshaken = true;
    if (hello.leader === hello.node) this.members = nodes;
    for (const link of this.links) if (link.peer.node === hello.node) link.listedNodes = nodes;
    if (!this.canAddLink() && nodes.length > 0) this.forgetAllBut(nodes);
    for (const { node, address } of nodes) {
      const known = this.links.find((link) => link.peer.node === node && !link.isOpenToAny);
      if (known !== undefined) known.setAlternateAddress(address);
      else if (this.canAddLink()) this.add({ node, address });
    }
    if (this.leader === undefined) this.learn(hello);
  }

  /** Whether an unknown node may still be discovered, because no handshake has completed yet. */
  get mayDiscover(): boolean {
    return !this.hasHandshaken;
  }

  /**
   * The group's nodes as its leader reported them. Until then the configured ones or, if those lack ids, the
   * discovered ones without duplicates.
   */
  get peers(): readonly ClientPeer[] {
    // A node does not repeat its hello when it is elected.
    const members = this.leader?.state === "ready" ? this.leader.listedNodes : this.members;
    if (members.length > 0)
      return members.map((member) => this.linkOf(member.node as NodeId)?.peer ?? member);
    if (this.config.peers.every(({ node, otherwise }) => node !== "" && otherwise === undefined))
      return this.config.peers;
    const peers = this.links.map(({ peer }) => peer);
    const named = peers.filter(
      ({ node }, at) => node !== "" && peers.findIndex((one) => one.node === node) === at,
    );
    return named.length === 0 ? peers : named;
  }

  /** Frees the links of discovered nodes that have since been removed. */
  private forgetAllBut(nodes: readonly ClientPeer[]): void {
    const isNeeded = (link: NodeLink): boolean =>
      link.state !== "down" || link === this.leader || nodes.some(({ node }) => node === link.peer.node);
    this.links.push(...this.links.splice(this.config.peers.length).filter(isNeeded));
  }

  private canAddLink(): boolean {
    return this.links.length < this.config.peers.length + learnedPeersMax;
  }

  /** The expected cluster; empty while unknown. */
  get cluster(): string {
    return this.shared.cluster;
  }

  /** Drops a connection and notifies its waiters. */
  drop(link: NodeLink, turn: Turn, error: LogError, disconnect: boolean): void {
    this.latestError = error;
    // The next call starts at another node, even if no call was waiting on this one.
    if (this.leader === link || this.links[this.probe] === link)
      this.probe = (this.links.indexOf(link) + 1) % this.links.length;
    if (this.leader === link) this.leader = undefined;
    link.drop(turn, error, disconnect);
  }

  /** For the message of a call that times out: the latest failure, or why the nodes that are up reject the client. */
  get lastError(): LogError | undefined {
    if (this.links.some(({ state }) => state === "ready")) return this.latestError;
    return this.links.find(({ lastError }) => lastError?.retry === "never")?.lastError ?? this.latestError;
  }

  noteRefusal(error: LogError): void {
    this.latestError = error;
  }

  /** Calls are succeeding again. */
  clearLastError(): void {
    this.latestError = undefined;
  }

  /** The handshake error, if every node has rejected the client permanently; otherwise undefined. */
  refusedByAll(): LogError | undefined {
    const first = this.links[0]?.lastError;
    return this.links.every((link) => link.lastError?.retry === "never") ? first : undefined;
  }

  /** When a link must next be checked. With `waiting`, also when one may reconnect. */
  deadline(now: Micros, waiting: boolean): Micros {
    let earliest = Number.POSITIVE_INFINITY;
    for (const link of this.links) {
      earliest = Math.min(earliest, link.deadline());
      if (waiting && link.state === "down" && link.retryAt > now) earliest = Math.min(earliest, link.retryAt);
    }
    return earliest;
  }
}

function usable(link: NodeLink, now: Micros): boolean {
  return link.state === "down" ? now >= link.retryAt : !link.isDelayed(now);
}
