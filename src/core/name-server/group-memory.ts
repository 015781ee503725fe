import { permissions } from "../broker/protocol/codes.ts";
import {
  clusterPeers,
  type MissingGroup,
  type MissingHost,
  type PeerChange,
  peersMax,
} from "../broker/protocol/missing-groups.ts";

interface RegisteredTopic {
  readonly readQueueNums: number;
  readonly perm: number;
  /** The position of the topic's peers among the leader's sets. */
  readonly quorumlogPeers?: number | undefined;
}

type Tables = ReadonlyMap<string, ReadonlyMap<string, RegisteredTopic>>;
/** The groups that have a registered broker. */
type Running = { has(group: string): boolean };

interface KnownGroup {
  readonly cluster: string;
  /** The sets of other groups that its leader has recorded. The first is the rest of its cluster. */
  readonly peerSets: readonly (readonly string[])[];
  /** Whether its routes were read-only when its last broker left. */
  isDrained: boolean;
}

/** The changes in one response, which then fits in an entry. */
const changeCharsMax = 256 * 1_024;

/**
 * What a name server knows about the broker groups that are down. It keeps a group's topics after its brokers have left,
 * but only in memory. So it also reports the other groups to each leader, which stores them in its log, and includes them
 * in its registrations. After a restart, the running groups thus name the missing ones.
 */
export class GroupMemory {
  /** The topics that each group's leader has last registered. */
  private readonly tables: Tables;
  /** Has the keys of `tables`. */
  private readonly known = new Map<string, KnownGroup>();
  /** The groups that an operator has removed, until they register again. None has a table. */
  private readonly forgotten = new Set<string>();

  constructor(tables: Tables) {
    this.tables = tables;
  }

  /** Call when a leader's table has been stored. */
  registered(name: string, cluster: string, peerSets: KnownGroup["peerSets"]): void {
    this.known.set(name, { cluster, peerSets, isDrained: false });
    this.forgotten.delete(name);
  }

  /** Call when a group's last broker has left. */
  left(name: string, isDrained: boolean): void {
    const known = this.known.get(name);
    if (known !== undefined) known.isDrained ||= isDrained;
  }

  /** Call when a group's table has been deleted. @param isForGood whether the other groups must drop it too. */
  dropped(name: string, isForGood: boolean): void {
    this.known.delete(name);
    if (isForGood) this.forgotten.add(name);
  }

  private peersOf(group: string, topic: string): readonly string[] {
    const at = topic === clusterPeers ? 0 : this.tables.get(group)?.get(topic)?.quorumlogPeers;
    return this.known.get(group)?.peerSets[at ?? -1] ?? [];
  }

  private isUnseen(name: string): boolean {
    return !this.tables.has(name) && !this.forgotten.has(name);
  }

  /** Whether a running group still has a record of another. */
  isRecorded(name: string, running: Running): boolean {
    return this.known
      .entries()
      .some(([group, { peerSets }]) => running.has(group) && peerSets.some((set) => set.includes(name)));
  }

  /** The groups of which this name server has only heard from others. */
  unseen(): readonly MissingGroup[] {
    const found = new Map<string, MissingGroup>();
    for (const [group, { cluster }] of this.known)
      for (const name of this.peersOf(group, clusterPeers))
        if (this.isUnseen(name)) found.set(name, { name, cluster });
    return [...found.values()];
  }

  missing(running: Running): readonly MissingGroup[] {
    const seen = Array.from(this.known, ([name, { cluster }]) => ({ name, cluster }));
    return [...seen, ...this.unseen()].filter(({ name }) => !running.has(name));
  }

  /** The groups that have a topic, and that its route omits. */
  missingHosts(topic: string, running: Running): readonly MissingHost[] {
    const found = new Map<string, MissingHost>();
    for (const [name, table] of this.tables) {
      const { readQueueNums: queues, perm = 0 } = table.get(topic) ?? {};
      if (queues === undefined) continue;
      const denied = this.known.get(name)?.isDrained ? permissions.write : 0;
      if (!running.has(name)) found.set(name, { name, queues, perm: perm & ~denied });
      for (const peer of this.peersOf(name, topic))
        if (this.isUnseen(peer))
          found.set(peer, { name: peer, queues, perm: permissions.read | permissions.write });
    }
    return [...found.values()];
  }

  /** What a leader must change in its record of the other groups. Only a running group can prove that it lacks a topic. */
  changesFor(group: string, running: Running): readonly PeerChange[] {
    const others = [...this.known].filter(([name]) => name !== group);
    const cluster = this.known.get(group)?.cluster;
    const changes: PeerChange[] = [];
    if (others.length === 0 && this.forgotten.size === 0) return changes;
    let chars = 0;
    for (const topic of [clusterPeers, ...(this.tables.get(group)?.keys() ?? [])]) {
      const recorded = this.peersOf(group, topic);
      const peers = new Set(recorded.filter((name) => !this.forgotten.has(name)));
      for (const [name, other] of others)
        if (topic === clusterPeers ? other.cluster === cluster : this.tables.get(name)?.has(topic))
          peers.add(name);
        else if (running.has(name)) peers.delete(name);
      const sorted = [...peers].sort().slice(0, peersMax);
      if (sorted.length === recorded.length && sorted.every((name, at) => name === recorded[at])) continue;
      changes.push([topic, sorted]);
      chars += JSON.stringify(changes.at(-1)).length;
      if (chars >= changeCharsMax) break;
    }
    return changes;
  }
}
