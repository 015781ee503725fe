import { assert } from "../base/assert.ts";
import type { GroupId, NodeId } from "../base/brand.ts";
import { ByteWriter } from "../base/bytes.ts";
import type { Entry } from "../base/entry.ts";
import type { FaultCode } from "../base/errors.ts";
import type { Timer } from "../io/clock.ts";
import { encodeHead } from "../raft/codec.ts";
import type { Effect, RaftEvent } from "../raft/event.ts";
import type { Message } from "../raft/message.ts";
import type { Raft } from "../raft/raft.ts";
import type { LogStore, Meta } from "../storage/log-store.ts";
import { critical } from "../wire/containment.ts";
import type { NodeLimits } from "./config.ts";
import type { Lane } from "./peers/links.ts";
import { beginFrame } from "./peers/peer-frame.ts";
import type { NodePorts } from "./ports.ts";
import { retrying } from "./repair/read-retry-budget.ts";

export interface EffectEvents {
  committed(index: number): void;
  proposed(request: number, entries: readonly Entry[]): void;
  proposeFailed(request: number, code: FaultCode): void;
  readReady(request: number, index: number): void;
  readFailed(request: number, code: FaultCode): void;
  roleChanged(reason: string): void;
  membersChanged(): void;
  diverged(index: number): void;
  /** A peer needs a snapshot. */
  behind(peer: NodeId): void;
  /** Entries for a peer were read from disk, or the first of them was unreadable. */
  loaded(peer: NodeId): void;
  loadFailed(peer: NodeId, index: number, error: Error): void;
}

export interface EffectRunnerOptions {
  readonly node: NodeId;
  readonly group: GroupId;
  readonly limits: NodeLimits;
  readonly ports: NodePorts;
  readonly raft: Raft;
  readonly store: LogStore;
  /** The meta record found during recovery. */
  readonly recovered: Meta;
  send(to: NodeId, lane: Lane, frame: Uint8Array, rest: readonly Uint8Array[]): boolean;
  /** A peer's directory id, from its latest hello. */
  directoryIdOf(peer: NodeId): string | undefined;
  /** Whether messages to a peer currently reach this directory. Two processes may use the same node name. */
  isConnectedTo(peer: NodeId, directory: string): boolean;
  /** The peers' directory ids, saved with every hard state. */
  peers(): Meta["peers"];
  readonly events: EffectEvents;
}

interface OutgoingMessage {
  readonly to: NodeId;
  readonly message: Message;
  /** For a vote: the directory that requested it. Another one with the same node name must not count it. */
  readonly forDirectory: string | undefined;
}

/**
 * Messages that may wait for a hard state save. Beyond this the oldest are dropped, as a network might: Raft
 * retransmits.
 */
const heldMax = 4_096;

/**
 * Drives a group's Raft state machine and executes its effects in order. The invariant: whatever a message
 * asserts is synced before it is sent. A message emitted after a `save` is held until term and vote are
 * durable. Raft itself acknowledges entries only after `synced`.
 */
export class EffectRunner {
  readonly raft: Raft;
  private readonly options: EffectRunnerOptions;
  private readonly effects: Effect[] = [];
  private readonly waiting: RaftEvent[] = [];
  /** Raft is never re-entered: while this is set, new events go to `waiting`. */
  private stepping = false;
  private stopped = false;
  private meta: Omit<Meta, "peers">;
  /** Pending saves, in order: of hard states, and of the peers' directory ids. */
  private readonly saves: { readonly hardState: boolean; readonly done: () => void }[] = [];
  /**
   * The number of hard states submitted to the store, and of those that are durable. The store completes them
   * in order, so the term and the vote are on disk exactly if the two are equal.
   */
  private hardStates = 0;
  private hardStatesDurable = 0;
  /** Messages waiting for a preceding hard state to become durable, in order. */
  private readonly heldMessages: (OutgoingMessage & { readonly behind: number })[] = [];
  private readonly writer = new ByteWriter();
  private lastSynced: number;
  private syncMarkerArmed = false;
  private timer: Timer | undefined;
  private timerAt = Number.POSITIVE_INFINITY;
  private transfers = 0;
  private readonly transferring = new Map<number, (code: FaultCode | "ok") => void>();

  constructor(options: EffectRunnerOptions) {
    this.options = options;
    this.raft = options.raft;
    const { term, votedFor } = options.raft.view;
    this.meta = { ...options.recovered, term, votedFor };
    // The previous process may have been killed before it wrote a sync marker.
    this.lastSynced = options.ports.clock.monotonic();
    this.armSyncMarker();
  }

  /** Feeds one event to Raft. Events that arise while effects are executing are queued. */
  step(event: RaftEvent): void {
    if (this.stopped) return;
    if (this.stepping) {
      this.waiting.push(event);
      return;
    }
    // Raft and the state machine may be half changed after an exception, so no handler of a request may contain it.
    critical("stepping Raft", () => this.stepAll(event));
  }

  private stepAll(event: RaftEvent): void {
    this.stepping = true;
    let next: RaftEvent | undefined = event;
    while (next !== undefined && !this.stopped) {
      this.effects.length = 0;
      this.raft.step(next, this.effects);
      // All effects run before the next event, so they see the state in which Raft emitted them.
      const effects = this.effects;
      for (let n = 0; n < effects.length; n++) this.run(effects[n] as Effect);
      next = this.waiting.shift();
    }
    this.stepping = false;
    this.arm();
  }

  private run(effect: Effect): void {
    const { store, events, ports, limits } = this.options;
    switch (effect.type) {
      case "send":
        return this.send(effect.to, effect.message);
      case "append":
        return store.append(effect.entries);
      case "commit":
        return events.committed(effect.index);
      case "proposed":
        return events.proposed(effect.request, effect.entries);
      case "save":
        return this.save(effect.hardState);
      case "truncate":
        return store.truncate(effect.from, effect.before, retrying(ports.clock, limits.repairInterval));
      case "replace":
        return store.replace(effect.end);
      case "behind":
        return events.behind(effect.peer);
      case "load":
        return this.load(effect.peer, effect.first, effect.bytes);
      case "propose-failed":
        return events.proposeFailed(effect.request, effect.code);
      case "read-ready":
        return events.readReady(effect.request, effect.index);
      case "read-failed":
        return events.readFailed(effect.request, effect.code);
      case "transferred":
        return this.transferred(effect.request, effect.code);
      case "role":
        return events.roleChanged(effect.reason);
      case "members":
        return events.membersChanged();
      case "diverged":
        return this.diverged(effect.index);
    }
  }

  // ---- Messages

  private send(to: NodeId, message: Message): void {
    assert(
      matchOf(message) <= this.options.store.durableIndex,
      "only entries that the disk has synced are acknowledged (figure 2, persistent state)",
    );
    const forDirectory = isVote(message) ? this.options.directoryIdOf(to) : undefined;
    if (this.hardStates === this.hardStatesDurable) this.transmit({ to, message, forDirectory });
    else {
      this.heldMessages.push({ to, message, forDirectory, behind: this.hardStates });
      if (this.heldMessages.length > heldMax) this.heldMessages.shift();
    }
  }

  private transmit({ to, message, forDirectory }: OutgoingMessage): void {
    const { node, group, ports } = this.options;
    if (message.type === "request-vote-result" && message.granted) {
      ports.trace.emit({ kind: "vote", node, group, term: message.term, candidate: to });
    }
    if (forDirectory !== undefined && !this.options.isConnectedTo(to, forDirectory)) return;
    const records = encodeHead(beginFrame(this.writer, "raft", group), message);
    // An empty AppendEntries must not overtake the entries that it asks about.
    const bulk = message.type === "append-entries";
    // A frame that the link rejects counts as lost: Raft retransmits it.
    this.options.send(to, bulk ? "bulk" : "control", this.writer.finish(), records);
  }

  // ---- Hard state

  private save(hardState: Meta | { readonly term: number; readonly votedFor: NodeId | "" }): void {
    this.meta = { ...this.meta, term: hardState.term, votedFor: hardState.votedFor };
    this.hardStates += 1;
    const { term, votedFor } = this.meta;
    this.saves.push({ hardState: true, done: () => this.hardStateSaved(term, votedFor) });
    this.options.store.saveMeta({ ...this.meta, peers: this.options.peers() });
  }

  savePeers(peers: Meta["peers"], done: () => void): void {
    this.saves.push({ hardState: false, done });
    this.options.store.saveMeta({ ...this.meta, peers });
  }

  /**
   * The log has diverged from the leader's. Persist that fact: after a restart, the node must not vote or
   * lead with a log that is known to be wrong.
   */
  diverged(index: number): void {
    if (this.meta.divergedAt === undefined) {
      this.meta = { ...this.meta, divergedAt: index };
      this.savePeers(this.options.peers(), () => undefined);
    }
    this.options.events.diverged(index);
  }

  /** The store finished the oldest save. */
  saved(): void {
    if (this.stopped) return;
    const save = this.saves.shift();
    assert(save !== undefined, "every save completes exactly once");
    save.done();
  }

  private hardStateSaved(term: number, votedFor: NodeId | ""): void {
    const { node, group, ports } = this.options;
    ports.trace.emit({ kind: "hard-state", node, group, term, votedFor });
    this.hardStatesDurable += 1;
    while (this.heldMessages.length > 0 && (this.heldMessages[0]?.behind ?? 0) <= this.hardStatesDurable) {
      const next = this.heldMessages.shift();
      // Drop the message if the node has moved to a newer term in the meantime.
      if (next !== undefined && next.message.term >= this.raft.view.term) this.transmit(next);
    }
    if (this.hardStatesDurable < this.hardStates) return;
    this.step({ type: "saved", now: ports.clock.monotonic() });
  }

  // ---- Log

  /** The store synced everything up to `index`. */
  synced(index: number): void {
    const { node, group, ports } = this.options;
    if (this.stopped) return;
    if (ports.trace.detailed) ports.trace.emit({ kind: "sync", node, group, index });
    this.lastSynced = ports.clock.monotonic();
    this.armSyncMarker();
    this.step({ type: "synced", now: ports.clock.monotonic(), index });
  }

  /**
   * An idle log soon writes a sync marker, so that recovery can distinguish a corrupt last batch from a torn
   * one. A busy log needs none, because its next batch header serves as one.
   */
  private armSyncMarker(): void {
    if (this.syncMarkerArmed || this.stopped) return;
    this.syncMarkerArmed = true;
    const { clock } = this.options.ports;
    clock.at(this.lastSynced + this.options.limits.idleMarkDelay, () => {
      this.syncMarkerArmed = false;
      if (this.stopped) return;
      if (clock.monotonic() - this.lastSynced < this.options.limits.idleMarkDelay)
        return this.armSyncMarker();
      if (this.options.store.markIdle()) return;
      // The store is busy with something that is not reported here, such as a repair. Try again later.
      this.lastSynced = clock.monotonic();
      this.armSyncMarker();
    });
  }

  private load(peer: NodeId, first: number, bytes: number): void {
    const { limits, store, ports, events } = this.options;
    const messages = Math.ceil(bytes / limits.messageBytesMax);
    const limit = { last: first + messages * limits.messageEntriesMax - 1, bytesMax: bytes };
    store.read(first, limit, (error, value) => {
      if (error === undefined) events.loaded(peer);
      else events.loadFailed(peer, first, error);
      const found =
        error === undefined
          ? value
          : { before: { index: first - 1, term: 0, chainCrc: 0, pos: 0 }, entries: [] };
      this.step({
        type: "loaded",
        now: ports.clock.monotonic(),
        peer,
        before: found.before,
        entries: found.entries,
      });
    });
  }

  // ---- Transfer

  /** @param done is called once, with "ok" or the reason for the failure. */
  transfer(to: NodeId, done: (code: FaultCode | "ok") => void): void {
    this.transfers += 1;
    this.transferring.set(this.transfers, done);
    this.step({ type: "transfer", now: this.options.ports.clock.monotonic(), request: this.transfers, to });
  }

  private transferred(request: number, code: FaultCode | "ok"): void {
    const done = this.transferring.get(request);
    this.transferring.delete(request);
    done?.(code);
  }

  // ---- Time

  /** One timer covers all of Raft's deadlines. It is only ever moved earlier, so at worst it fires early. */
  private arm(): void {
    if (this.stopped) return;
    const deadline = this.raft.deadline();
    if (deadline >= this.timerAt) return;
    this.timer?.cancel();
    this.timerAt = deadline;
    const dueAt = Math.max(deadline, this.options.ports.clock.monotonic());
    this.timer = this.options.ports.clock.at(deadline, () => {
      const now = this.options.ports.clock.monotonic();
      const span = now - dueAt;
      if (span > this.options.limits.heartbeatInterval) this.step({ type: "stalled", now, span });
      this.timerAt = Number.POSITIVE_INFINITY;
      this.step({ type: "tick", now });
    });
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
    for (const request of [...this.transferring.keys()]) this.transferred(request, "stopping");
  }
}

/** The match index that a message acknowledges; -1 if none. */
function matchOf(message: Message): number {
  if (message.type === "heartbeat-result") return message.matchIndex;
  return message.type === "append-entries-result" && message.accepted ? message.matchIndex : -1;
}

function isVote(message: Message): boolean {
  return (message.type === "request-vote-result" || message.type === "pre-vote-result") && message.granted;
}
