import { assert } from "../../base/assert.ts";
import type { GroupId, NodeId } from "../../base/brand.ts";
import { entryBodyBytesMax } from "../../base/entry.ts";
import { previousRelease, type Release, upgradeAdvice } from "../../base/releases.ts";
import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { isFull } from "../../io/disk.ts";
import type { Address } from "../../io/network.ts";
import type { Random } from "../../io/random.ts";
import type { Standing, Trace } from "../../io/trace.ts";
import { membersMax } from "../../raft/members.ts";
import type { RaftView } from "../../raft/view.ts";
import type { Identity, Stage } from "../../storage/format/identity.ts";
import type { LogStore, Meta } from "../../storage/log-store.ts";
import { formatVersionHighest, type Hello, peerVersionLowest, type Refusal } from "../peers/peer-frame.ts";
import { bootstrapStep } from "./bootstrap.ts";
import { DuplicateNodeDetector } from "./duplicate-node-detector.ts";

/** A running member that this node can reach has exchanged hellos with it after this long. */
const helloTimeout: Micros = 3 * second;

export interface PeerIdentitiesOptions {
  readonly self: NodeId;
  readonly group: GroupId;
  /** Sorted. */
  readonly voters: readonly NodeId[];
  readonly force: boolean;
  /** The node is joining an existing group: it waits for that group and never bootstraps one. */
  readonly join: boolean;
  readonly compatibleWith?: Release | undefined;
  /** Where this node listens. */
  readonly address: Address;
  /** The voters, once the log contains a configuration. */
  readonly log: Pick<RaftView, "members" | "membersIndex" | "listed" | "counts">;
  readonly identity: Identity;
  readonly meta: Meta;
  readonly store: LogStore;
  /** Syncs the peers' directory ids together with term and vote. */
  readonly savePeers: (peers: Meta["peers"], done: () => void) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly trace: Trace;
}

export interface PeerIdentitiesEvents {
  /** The directory reached another stage. */
  stageChanged(stage: Stage, reason: string): void;
  /** A peer's hello has a new directory id or a new configuration index. */
  peerChanged(hello: Hello): void;
  /** Any accepted hello arrived. */
  heard(): void;
  /** Whether a peer's votes and acknowledgements count, while the log has no configuration. */
  peerCounts(peer: NodeId, counts: boolean): void;
  /** Our hello changed, and must be sent to the peers. */
  announce(): void;
  /** A conflict that only an operator can resolve. */
  conflict(reason: string): void;
  failed(error: Error): void;
}

/** A random id of `words` 32-bit words, in hex. */
export function randomId(random: Random, stream: string, words: number): string {
  let text = "";
  for (let key = 0; key < words; key++) text += random.draw(stream, key).toString(16).padStart(8, "0");
  return text;
}

/**
 * Tracks which directories make up the group: this one's bootstrap stage, and the peers' directory ids, which
 * are pinned durably.
 */
export class PeerIdentities {
  private readonly options: PeerIdentitiesOptions;
  private readonly events: PeerIdentitiesEvents;
  private identity: Identity;
  private meta: Meta;
  private readonly heardFrom = new Map<NodeId, Hello>();
  /** Members whose latest hello was refused for its version. While there are any, the group keeps its format. */
  private readonly outdated = new Set<NodeId>();
  private readonly openedAt: Micros;
  private readonly pins = new Map<NodeId, string>();
  /** Peers whose votes count. A pin must be durable first. */
  private readonly counted = new Set<NodeId>();
  private saving = 0;
  /** Saves that wait for the one in flight. An idle group applies no entry that would request them again. */
  private readonly postponed = new Map<"format" | "stage", () => void>();
  /** Which directories have responded recently. */
  readonly duplicates: DuplicateNodeDetector;
  private conflictReported = false;

  constructor(options: PeerIdentitiesOptions, events: PeerIdentitiesEvents) {
    this.options = options;
    this.events = events;
    // A directory that is not bootstrapped yet adopts the configured voters.
    const kept = options.identity.voters.length === 0;
    this.identity = kept ? options.identity : { ...options.identity, voters: options.voters };
    this.meta = options.meta;
    this.openedAt = options.clock.monotonic();
    this.duplicates = new DuplicateNodeDetector(options.clock);
    for (const peer of options.meta.peers) this.pins.set(peer.node, peer.directoryId);
  }

  get stage(): Stage {
    return this.identity.stage;
  }

  get cluster(): string {
    return this.identity.cluster;
  }

  get directoryId(): string {
    return this.identity.directoryId;
  }

  /** The peers' directory ids, saved with every hard state. */
  get peers(): Meta["peers"] {
    return this.meta.peers;
  }

  /** The directory's format version, which is also the lowest that a peer must support. */
  get format(): number {
    return this.identity.formatVersion;
  }

  /** Whether this directory is a voter, as far as this node knows. */
  get isVoter(): boolean {
    return this.options.log.members === undefined ? this.stage === "active" : this.options.log.listed;
  }

  /** Whether this node is configured as an observer, and the log lists it as a member. */
  get isObserving(): boolean {
    const { self, voters, log } = this.options;
    return !voters.includes(self) && log.members?.some(({ node }) => node === self) === true;
  }

  /** The other members, from the log or else from the static configuration. */
  private get others(): readonly NodeId[] {
    const { self, voters, log } = this.options;
    return (log.members?.map(({ node }) => node) ?? voters).filter((node) => node !== self);
  }

  /**
   * The highest format that this node announces. With `compatibleWith` it announces what that release would, so
   * leaders of every version hold back. A hold that comes after the switch must not lock the node out of its group.
   */
  get formatMax(): number {
    if (this.options.compatibleWith === undefined) return formatVersionHighest;
    const adopted = [...this.heardFrom.values()].map(({ versionLow }) => versionLow);
    return Math.max(previousRelease.format, this.format, ...adopted);
  }

  /**
   * Whether every member reads a format. A member that is down counts as one of the previous release, because an older
   * one is refused when it returns. So a majority can serve after a stopped cluster has been upgraded.
   */
  allSupport(version: number): boolean {
    const presumed =
      this.options.clock.monotonic() - this.openedAt < helloTimeout ? 0 : previousRelease.format;
    const formatOf = (node: NodeId): number =>
      this.outdated.has(node) ? 0 : (this.heardFrom.get(node)?.versionHigh ?? presumed);
    return this.formatMax >= version && this.others.every((other) => formatOf(other) >= version);
  }

  /** The other members that have responded since the last restart. */
  greeted(): readonly NodeId[] {
    return this.others.filter((other) => this.heardFrom.has(other));
  }

  /** A member's latest hello. */
  latestHello(node: NodeId): Hello | undefined {
    return this.heardFrom.get(node);
  }

  /** A voter's directory id as of first contact; undefined before that. */
  pinned(node: NodeId): string | undefined {
    return this.pins.get(node);
  }

  /** Nodes that announced a newer configuration than ours. One of them may be the leader. */
  peersWithNewerConfiguration(): readonly Hello[] {
    const { log } = this.options;
    return [...this.heardFrom.values()].filter(({ listed }) => (listed?.index ?? -1) > log.membersIndex);
  }

  /**
   * Saves the format version that a committed entry set.
   * @param refused is called if the disk is full.
   */
  saveFormat(formatVersion: number, refused: () => void): void {
    if (formatVersion <= this.format) return;
    if (this.saving > 0) this.postponed.set("format", () => this.saveFormat(formatVersion, refused));
    else this.store({ ...this.identity, formatVersion }, () => this.events.announce(), refused);
  }

  hello(): Hello {
    return {
      from: this.options.self,
      versionLow: Math.max(this.format, peerVersionLowest),
      versionHigh: this.formatMax,
      cluster: this.identity.cluster,
      directoryId: this.identity.directoryId,
      stage: this.identity.stage,
      entryBodyBytesMax,
      voters: this.options.voters,
      ...this.named(),
    };
  }

  /** The voters' directory ids, from the log or from the pins. */
  private named(): Pick<Hello, "peers" | "listed"> {
    const { self, address, log } = this.options;
    if (log.members === undefined) return { peers: this.meta.peers };
    const voters = log.members.filter(({ node, directory }) => node !== self && directory !== "");
    const peers = voters.map(({ node, directory }) => ({ node, directoryId: directory }));
    return { peers, listed: { index: log.membersIndex, address } };
  }

  /** Members that have not responded since the last restart. */
  unheard(): NodeId[] {
    return this.others.filter((other) => !this.heardFrom.has(other));
  }

  heard(hello: Hello): Refusal | undefined {
    if (hello.versionHigh < previousRelease.format) return this.refuseOutdated(hello);
    const refusal = this.refusal(hello);
    if (refusal !== undefined) return refusal;
    this.outdated.delete(hello.from);
    const before = this.heardFrom.get(hello.from);
    // A late hello from the same directory must not roll its stage back.
    const late = before?.directoryId === hello.directoryId && order[hello.stage] < order[before.stage];
    if (!late) this.heardFrom.set(hello.from, hello);
    // A peer that announces a newer configuration may be the leader, to which even a removed node must
    // respond.
    if (before?.directoryId !== hello.directoryId || before.listed?.index !== hello.listed?.index)
      this.events.peerChanged(hello);
    this.duplicates.heard(hello.from, hello.directoryId);
    this.events.heard();
    if (this.stage !== "active") this.advance();
    if (this.stage === "active" || this.options.log.members !== undefined) this.updatePeerTrust(hello);
    return undefined;
  }

  private refuseOutdated({ from, cluster }: Hello): Refusal {
    if (cluster === this.cluster && this.others.includes(from)) this.outdated.add(from);
    const cause = `${from} runs a version before ${previousRelease.name}, or has compatibleWith set to one`;
    return {
      code: "wrong-version",
      message: `${cause}, and ${this.options.self} cannot run beside it. ${upgradeAdvice}`,
    };
  }

  private refusal(hello: Hello): Refusal | undefined {
    const { self, group, voters } = this.options;
    const { versionLow } = this.hello();
    if (hello.versionLow > formatVersionHighest || hello.versionHigh < versionLow) {
      return {
        code: "wrong-version",
        message: `${self} speaks versions ${versionLow}-${formatVersionHighest}, ${hello.from} ${hello.versionLow}-${hello.versionHigh}`,
      };
    }
    if (hello.from === self || !this.mayBeMember(hello)) {
      return {
        code: "unknown-node",
        message: `${self} does not list ${hello.from} as another member of group ${group}`,
      };
    }
    const configured = this.options.log.members === undefined && hello.listed === undefined;
    if (configured && !this.options.join && hello.voters.join() !== voters.join()) {
      return {
        code: "wrong-cluster",
        message: `group ${group} has the voters ${voters.join(", ")} on ${self}, and ${hello.voters.join(", ")} on ${hello.from}`,
      };
    }
    if (hello.cluster !== "" && this.cluster !== "" && hello.cluster !== this.cluster) {
      return {
        code: "wrong-cluster",
        message: `group ${group} on ${self} belongs to cluster ${this.cluster}, on ${hello.from} to ${hello.cluster}`,
      };
    }
    return undefined;
  }

  /** A node of our cluster with a newer configuration may be a member that was added while we were down. */
  private mayBeMember({ from, cluster, listed }: Hello): boolean {
    const { log, voters, join } = this.options;
    if (this.heardFrom.has(from) || voters.includes(from)) return true;
    if (log.members?.some(({ node }) => node === from) === true) return true;
    const named =
      listed !== undefined && listed.index > log.membersIndex && this.heardFrom.size < 2 * membersMax;
    return named && cluster !== "" && (cluster === this.cluster || join);
  }

  /**
   * A voter that lost its disk must not vote again, so each peer's directory id is pinned durably at first
   * contact.
   */
  private updatePeerTrust(hello: Hello): void {
    const { log } = this.options;
    if (log.members !== undefined)
      return this.setCounted(hello.from, log.counts(hello.from), "its directory, as the log names it");
    const known = this.pins.get(hello.from);
    if (known === undefined) {
      if (hello.stage === "empty" || hello.stage === "wiped")
        return this.setCounted(hello.from, false, "not a member");
      this.pins.set(hello.from, hello.directoryId);
      this.savePins(() =>
        this.setCounted(hello.from, this.pins.get(hello.from) === hello.directoryId, "first contact"),
      );
    } else if (known !== hello.directoryId)
      this.setCounted(hello.from, false, `its directory is ${hello.directoryId}, not ${known}`);
    else if (this.saving === 0) this.setCounted(hello.from, true, "known");
  }

  /** The log's configuration changed. */
  onConfigurationChanged(): void {
    for (const hello of this.heardFrom.values()) this.updatePeerTrust(hello);
  }

  /**
   * The log's configuration is committed. The directory no longer needs the static voter list. If it is a
   * voter, it becomes `active`, which proves to empty directories that the group exists.
   */
  onConfigurationCommitted(): void {
    const { stage, voters } = this.identity;
    if (stage === "active" && voters.length === 0) return;
    if (this.saving > 0) return void this.postponed.set("stage", () => this.onConfigurationCommitted());
    const next = this.options.log.listed ? "active" : stage;
    if (next !== stage || voters.length > 0)
      this.store({ ...this.identity, stage: next, voters: [] }, () => this.events.announce());
  }

  private setCounted(peer: NodeId, counts: boolean, reason: string): void {
    if (this.counted.has(peer) === counts) return;
    if (counts) this.counted.add(peer);
    else this.counted.delete(peer);
    const { self, group, trace } = this.options;
    const change = counts ? "connected" : "incarnation-changed";
    trace.emit({ kind: "peer", node: self, group, peer, change, reason });
    this.events.peerCounts(peer, counts);
  }

  /**
   * Whether the hello is from the peer's most recently seen directory, which decides whether the peer counts.
   */
  isLatest({ from, directoryId }: Hello): boolean {
    return this.heardFrom.get(from)?.directoryId === directoryId;
  }

  private savePins(done: () => void): void {
    this.saving += 1;
    const peers = [...this.pins].map(([node, directoryId]) => ({ node, directoryId }));
    peers.sort((a, b) => (a.node < b.node ? -1 : 1));
    this.meta = { ...this.meta, peers };
    this.events.announce();
    this.options.savePeers(peers, () => {
      this.saving -= 1;
      done();
      // Peers that made contact during this write need a write of their own.
      for (const hello of this.heardFrom.values())
        if (!this.counted.has(hello.from)) this.updatePeerTrust(hello);
      this.resumePostponed();
    });
  }

  /** Takes the next step of bootstrapping, if one can be taken now. */
  advance(): void {
    if (this.saving > 0 || this.stage === "active" || this.stage === "wiped") return;
    const step = bootstrapStep({
      self: this.options.self,
      // A joining node considers every node that contacts it.
      voters: this.options.join ? [...this.heardFrom.keys()] : this.options.voters,
      stage: this.stage,
      cluster: this.cluster,
      directoryId: this.directoryId,
      heard: this.bootstrapPeers(),
      proposal: randomId(this.options.random, "cluster", 4),
      force: this.options.force,
      join: this.options.join,
    });
    if (step.change === "adopt")
      this.save({ ...this.identity, cluster: step.cluster, stage: "adopted" }, "adopted");
    else if (step.change === "wiped") {
      this.save(
        { ...this.identity, cluster: step.cluster, stage: "wiped" },
        "an empty directory in a group that is active",
      );
    } else if (step.change === "activate") this.activate();
    else if (step.change === "conflict" && !this.conflictReported) {
      this.conflictReported = true;
      this.events.conflict(`${step.with} belongs to cluster ${step.cluster}`);
    }
  }

  private bootstrapPeers(): Map<NodeId, { stage: Stage; cluster: string; knowsSelfAs: string }> {
    const peers = new Map<NodeId, { stage: Stage; cluster: string; knowsSelfAs: string }>();
    for (const [node, hello] of this.heardFrom) {
      const known = hello.peers.find((peer) => peer.node === this.options.self);
      peers.set(node, { stage: hello.stage, cluster: hello.cluster, knowsSelfAs: known?.directoryId ?? "" });
    }
    return peers;
  }

  private activate(): void {
    assert(this.stage === "adopted", "a directory adopts its cluster before it is active");
    for (const hello of this.heardFrom.values()) {
      // An active voter knows the group's original directories. Its pins take precedence over later contacts.
      if (hello.stage === "active")
        for (const peer of hello.peers) this.pinOther(peer.node, peer.directoryId);
    }
    for (const hello of this.heardFrom.values()) {
      if (hello.stage === "adopted" || hello.stage === "active") this.pinOther(hello.from, hello.directoryId);
    }
    this.savePins(() =>
      this.save({ ...this.identity, stage: "active" }, "every voter has adopted the cluster"),
    );
  }

  private pinOther(node: NodeId, directoryId: string): void {
    if (node !== this.options.self && !this.pins.has(node)) this.pins.set(node, directoryId);
  }

  /** @param refused is called if the disk is full. The next hello or entry then repeats the decision. */
  private store(identity: Identity, stored: () => void, refused?: () => void): void {
    this.saving += 1;
    this.options.store.saveIdentity(identity, (error) => {
      this.saving -= 1;
      if (isFull(error)) refused?.();
      else if (error !== undefined) return this.events.failed(error);
      else {
        this.identity = identity;
        stored();
      }
      this.resumePostponed();
    });
  }

  private resumePostponed(): void {
    const saves = [...this.postponed.values()];
    this.postponed.clear();
    for (const save of saves) save();
  }

  private save(identity: Identity, reason: string): void {
    this.store(identity, () => {
      const { self, group, trace } = this.options;
      // The log may list an observer before its stage is saved. It needs no vote, so it stays a member.
      const standing = this.isObserving ? "member" : nodeStateOf(identity.stage);
      trace.emit({ kind: "standing", node: self, group, standing, reason });
      this.events.announce();
      this.events.stageChanged(identity.stage, reason);
      if (identity.stage === "active")
        for (const hello of this.heardFrom.values()) this.updatePeerTrust(hello);
      else this.advance();
    });
  }
}

const order: { readonly [stage in Stage]: number } = { empty: 0, adopted: 1, wiped: 2, active: 3 };

/**
 * Maps a stage to the node state for the trace and the status. A directory that is not yet active has no
 * vote, so it counts as wiped.
 */
export function nodeStateOf(stage: Stage): Standing {
  return stage === "active" ? "member" : "wiped";
}
