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
import type { Lane } from "./links.ts";
import { beginFrame } from "./peer-frame.ts";
import type { NodePorts } from "./ports.ts";
import { retrying } from "./read-patience.ts";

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
  /** Entries that a peer needs were read here, or the first of them could not be. */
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
  /** What the directory remembers. */
  readonly recovered: Meta;
  send(to: NodeId, lane: Lane, frame: Uint8Array, rest: readonly Uint8Array[]): boolean;
  /** The directory that answers for a peer, by its latest hello. */
  directoryOf(peer: NodeId): string | undefined;
  /** Whether what is sent to a peer now gets to this directory of it: two processes may answer by one name. */
  isReached(peer: NodeId, directory: string): boolean;
  /** The peers' incarnations, saved beside every hard state. */
  peers(): Meta["peers"];
  readonly events: EffectEvents;
}

interface Addressed {
  readonly to: NodeId;
  readonly message: Message;
  /** Of a vote: the directory that asked for it. Another one by the same name must not count it as its own. */
  readonly only: string | undefined;
}

/** Messages that may wait for a hard state; of more the oldest are dropped, as a network would: Raft repeats them. */
const heldMax = 4_096;

/**
 * Steps a group's Raft machine and carries its effects out in order. The rule of the house: what a message asserts is
 * synced before it leaves. A message behind a `save` is held until term and vote are on the disk; entries are asserted
 * by the machine itself, only after `synced`.
 */
export class EffectRunner {
  readonly raft: Raft;
  private readonly options: EffectRunnerOptions;
  private readonly effects: Effect[] = [];
  private readonly waiting: RaftEvent[] = [];
  private stepping = false;
  private stopped = false;
  private meta: Omit<Meta, "peers">;
  /** Completions of saves, in order: hard states, and the peers' incarnations that are saved beside them. */
  private readonly saves: { readonly hardState: boolean; readonly done: () => void }[] = [];
  /** Hard states handed to the store, and how many of them are durable. */
  private hardStates = 0;
  private hardStatesDurable = 0;
  /** Messages that wait for the hard state they were emitted behind, in order. */
  private readonly held: (Addressed & { readonly behind: number })[] = [];
  private readonly writer = new ByteWriter();
  private lastSynced: number;
  private marking = false;
  private timer: Timer | undefined;
  private timerAt = Number.POSITIVE_INFINITY;
  private transfers = 0;
  private readonly transferring = new Map<number, (code: FaultCode | "ok") => void>();

  constructor(options: EffectRunnerOptions) {
    this.options = options;
    this.raft = options.raft;
    const { term, votedFor } = options.raft.view;
    this.meta = { ...options.recovered, term, votedFor };
    // The process before may have been killed before its log was idle.
    this.lastSynced = options.ports.clock.monotonic();
    this.armMark();
  }

  /** One input of the machine; inputs that arise while effects are carried out wait for their turn. */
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
      // Effects run to their end before the next input, so they see the machine as it was when it emitted them.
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
    const only = isVote(message) ? this.options.directoryOf(to) : undefined;
    if (this.hardStates === this.hardStatesDurable) this.transmit({ to, message, only });
    else {
      this.held.push({ to, message, only, behind: this.hardStates });
      if (this.held.length > heldMax) this.held.shift();
    }
  }

  private transmit({ to, message, only }: Addressed): void {
    const { node, group, ports } = this.options;
    if (message.type === "request-vote-result" && message.granted) {
      ports.trace.emit({ kind: "vote", node, group, term: message.term, candidate: to });
    }
    if (only !== undefined && !this.options.isReached(to, only)) return;
    const records = encodeHead(beginFrame(this.writer, "raft", group), message);
    const bulk = message.type === "append-entries" && message.entries.length > 0;
    // A frame that is not taken is as a lost one: Raft sends it again.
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
   * The log differs from the leader's where it must not. The directory remembers it: a node that forgot would vote by a log
   * that is known to be wrong somewhere, or lead with it.
   */
  private diverged(index: number): void {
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
    assert(save !== undefined, "every save is answered once");
    save.done();
  }

  private hardStateSaved(term: number, votedFor: NodeId | ""): void {
    const { node, group, ports } = this.options;
    ports.trace.emit({ kind: "hard-state", node, group, term, votedFor });
    this.hardStatesDurable += 1;
    while (this.held.length > 0 && (this.held[0]?.behind ?? 0) <= this.hardStatesDurable) {
      const next = this.held.shift();
      // While it waited the node went on to a newer term: what it said in the old one matters to nobody now.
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
    this.armMark();
    this.step({ type: "synced", now: ports.clock.monotonic(), index });
  }

  /**
   * An idle log soon marks how far it is synced, so that a damaged last batch is told from a torn one; a busy one is
   * left alone, for its next batch carries the mark.
   */
  private armMark(): void {
    if (this.marking || this.stopped) return;
    this.marking = true;
    const { clock } = this.options.ports;
    clock.at(this.lastSynced + this.options.limits.idleMarkDelay, () => {
      this.marking = false;
      if (this.stopped) return;
      if (clock.monotonic() - this.lastSynced < this.options.limits.idleMarkDelay) return this.armMark();
      if (this.options.store.markIdle()) return;
      // It is being mended, say, of which nothing is told here.
      this.lastSynced = clock.monotonic();
      this.armMark();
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

  /** @param done is told once: "ok", or why leadership stays. */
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

  /** One timer stands for all of the machine's deadlines; it is moved forward only, and fires early at worst. */
  private arm(): void {
    if (this.stopped) return;
    const deadline = this.raft.deadline();
    if (deadline >= this.timerAt) return;
    this.timer?.cancel();
    this.timerAt = deadline;
    this.timer = this.options.ports.clock.at(deadline, () => {
      this.timerAt = Number.POSITIVE_INFINITY;
      this.step({ type: "tick", now: this.options.ports.clock.monotonic() });
    });
  }

  stop(): void {
    this.stopped = true;
    this.timer?.cancel();
    for (const request of [...this.transferring.keys()]) this.transferred(request, "stopping");
  }
}

/** How far the message says that this node holds its leader's log. */
function matchOf(message: Message): number {
  if (message.type === "heartbeat-result") return message.matchIndex;
  return message.type === "append-entries-result" && message.accepted ? message.matchIndex : -1;
}

function isVote(message: Message): boolean {
  return (message.type === "request-vote-result" || message.type === "pre-vote-result") && message.granted;
}
