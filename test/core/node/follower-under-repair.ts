import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { ByteReader } from "#core/base/bytes";
import { type Entry, emptyLogEnd, endOf } from "#core/base/entry";
import type { Micros } from "#core/base/units";
import { decodeFetch, readFrameHeader } from "#core/node/peers/peer-frame";
import { type CorruptIndexRange, Repair } from "#core/node/repair/repair";
import type { Effect, RaftEvent } from "#core/raft/event";
import type { Message } from "#core/raft/message";
import { Raft } from "#core/raft/raft";
import type { LogStore } from "#core/storage/log-store";
import { type Opened, openStore } from "#core/storage/recovery/open-store";
import { identity, recordOf } from "#soak/storage/log-script";
import type { MemoryDisk } from "#soak/storage/memory-disk";
import { appendFrom, group, node, nodes, raftConfig, TraceLog } from "../../support/raft-machine.ts";
import { options } from "../storage/corrupt-log.ts";
import type { LoneLeader } from "./lone-leader.ts";

export interface FollowerOptions {
  /** At least the highest term of its entries. */
  readonly term: number;
  readonly windowEntriesMax: number;
  /** The most bytes of copies that repair buffers at a time. */
  readonly copyBytesMax: number;
  /** Returns the leader of a term in which the follower responded. */
  readonly leaderOf: (term: number) => LoneLeader | undefined;
  /** Receives a response and its recipient. */
  readonly send: (to: number, message: Message) => void;
}

/** Counts of what happened to the follower. */
export interface Tally {
  /** Truncations that began inside a corrupt range, after its first entry. */
  cutsThroughCorruption: number;
  mendings: number;
}

/**
 * A store, the Raft machine that drives it, and the repair of its corrupt records, wired as in a node. It
 * applies what it reads from the store. The test executes the disk's calls.
 */
export class FollowerUnderRepair {
  readonly disk: MemoryDisk;
  readonly tally: Tally = { cutsThroughCorruption: 0, mendings: 0 };
  /** The last index of the log when it was opened. */
  readonly openedAt: number;
  /** The highest index that it acknowledged to the leader of each term. */
  readonly vouched = new Map<number, number>();
  applied = -1;
  now: Micros = 1_000_000;
  private readonly options: FollowerOptions;
  private readonly store: LogStore;
  private readonly opened: Opened;
  private readonly raft: Raft;
  private readonly repair: Repair;
  private readonly fetches: CorruptIndexRange[] = [];
  private readonly waiting: RaftEvent[] = [];
  private readonly failures: string[] = [];
  private stepping = false;
  private state: "member" | "damaged" = "member";
  private committed = -1;
  private reading = false;

  constructor(disk: MemoryDisk, options: FollowerOptions) {
    this.disk = disk;
    this.options = options;
    this.opened = this.open();
    const { store, recovered } = this.opened;
    this.store = store;
    this.openedAt = recovered.end.index;
    const limits = { windowEntriesMax: options.windowEntriesMax };
    const { end, terms } = recovered;
    const start = { hardState: { term: options.term, votedFor: "" as const }, end, terms };
    this.raft = new Raft(raftConfig(node(0), nodes(3), limits), start, () => 0, new TraceLog(), group);
    this.repair = this.makeRepair();
    if (store.corruptIndexes().length > 0) this.state = "damaged";
    this.participate();
    this.step({ type: "start", now: this.now });
  }

  private open(): Opened {
    let opened: Opened | undefined;
    const events = {
      synced: (index: number): void => this.step({ type: "synced", now: this.now, index }),
      saved: (): void => this.step({ type: "saved", now: this.now }),
      failed: (error: Error, operation: string): number =>
        this.failures.push(`${operation}: ${error.message}`),
      corruptionFound: (): void => this.hurt(),
    };
    openStore(
      this.disk,
      options,
      () => identity,
      events,
      (error, value) => {
        if (error !== undefined) throw error;
        opened = value;
      },
    );
    while (opened === undefined && this.disk.step());
    if (opened === undefined) throw new Error("the store did not open");
    return opened;
  }

  private makeRepair(): Repair {
    const { store } = this;
    return new Repair(
      {
        group,
        others: [nodeId("n1"), nodeId("n2")],
        bytesMax: this.options.copyBytesMax,
        send: (_to, frame) => {
          const reader = new ByteReader(frame, 0);
          readFrameHeader(reader);
          this.fetches.push(decodeFetch(reader));
        },
        range: () => store.corruptRange(),
        repair: (entries, upTo, done) => store.repair(entries, done, upTo),
      },
      {
        written: (records) => {
          this.tally.mendings += 1;
          this.step({ type: "learned", now: this.now, records });
        },
        repaired: () => {
          if (store.corruptIndexes().length === 0) return this.healed();
          this.participate();
          this.repair.requestCopies();
        },
        failed: (error) => this.failures.push(`repair: ${error.message}`),
      },
    );
  }

  // ---- Node state

  private hurt(): void {
    this.state = "damaged";
    this.participate();
  }

  private healed(): void {
    if (this.state === "member") return;
    this.state = "member";
    this.participate();
  }

  private participate(): void {
    const participation = this.state === "member" ? "full" : "none";
    const first = this.store.corruptIndexes()[0]?.first;
    const intactTo = first === undefined ? Number.POSITIVE_INFINITY : first - 1;
    this.step({ type: "participation", now: this.now, participation, intactTo });
  }

  // ---- The machine

  receive(from: number, message: Message): void {
    this.step({ type: "receive", now: this.now, from: node(from), message });
  }

  /** Events that an effect causes synchronously are queued for the next turn. */
  private step(event: RaftEvent): void {
    this.waiting.push(event);
    if (this.stepping) return;
    this.stepping = true;
    for (let next = this.waiting.shift(); next !== undefined; next = this.waiting.shift()) {
      const effects: Effect[] = [];
      this.raft.step(next, effects);
      for (const effect of effects) this.carryOut(effect);
    }
    this.stepping = false;
  }

  private carryOut(effect: Effect): void {
    const { store } = this;
    if (effect.type === "append") store.append(effect.entries);
    else if (effect.type === "truncate") {
      const { from } = effect;
      if (store.corruptIndexes().some(({ first, last }) => first < from && from <= last))
        this.tally.cutsThroughCorruption += 1;
      store.truncate(from, effect.before);
    } else if (effect.type === "save") store.saveMeta({ ...this.opened.recovered.meta, ...effect.hardState });
    else if (effect.type === "send") this.sent(Number(effect.to.slice(1)), effect.message);
    else if (effect.type === "commit") this.committed = effect.index;
    else expect(effect.type, `the logs differ: ${JSON.stringify(effect)}`).to.not.equal("diverged");
  }

  private sent(to: number, message: Message): void {
    if (message.type !== "append-entries-result" && message.type !== "heartbeat-result") return;
    // A rejection has no match index.
    if (message.matchIndex >= 0) this.expectHeld(message.term, message.matchIndex);
    this.options.send(to, message);
  }

  /**
   * Checks that what it acknowledges is synced, readable and, because it has the leader's term there, equal
   * to the leader's (Log Matching, Raft §5.3).
   */
  private expectHeld(term: number, index: number): void {
    const leader = this.options.leaderOf(term);
    expect(index, "what is vouched for is synced").to.be.at.most(this.store.durableIndex);
    const first = this.store.corruptIndexes()[0]?.first ?? Number.POSITIVE_INFINITY;
    expect(index, "what is vouched for lies before all corruption").to.be.lessThan(first);
    expect(this.raft.termAt(index), `what is vouched for is the leader's, ${index}`).to.equal(
      leader?.log[index]?.term,
    );
    this.vouched.set(term, Math.max(index, this.vouched.get(term) ?? -1));
  }

  // ---- Timers and peers

  /** Fires the repair timer of a node with corrupt records. */
  askPeers(): void {
    if (this.store.corruptIndexes().length === 0) this.healed();
    else this.repair.requestCopies();
  }

  /** Fetches that no peer has answered yet. */
  get asked(): number {
    return this.fetches.length;
  }

  /** A peer answers one fetch from `log` with at most `count` records. Earlier fetches are lost. */
  help(log: readonly Entry[], place: number, count: number): void {
    const fetch = this.fetches.splice(0, place + 1)[place];
    if (fetch === undefined) return;
    const entries = log.slice(fetch.first, Math.min(fetch.last + 1, fetch.first + count));
    if (entries.length === 0) return;
    const previous = log[fetch.first - 1];
    this.repair.received(previous === undefined ? emptyLogEnd : endOf(previous), entries);
  }

  /** Applies some committed entries, all of which must match `log`. */
  apply(bytesMax: number, log: readonly Entry[]): void {
    if (this.reading || this.applied >= this.committed) return;
    this.reading = true;
    this.store.read(this.applied + 1, { last: this.committed, bytesMax }, (error, value) => {
      this.reading = false;
      if (error !== undefined) {
        if (this.state !== "damaged") this.hurt();
        return;
      }
      for (const entry of value.entries) {
        this.applied += 1;
        expect(entry.index).to.equal(this.applied);
        const leaders = log[entry.index];
        expect(leaders && recordOf(leaders), `what is applied is the leader's, ${entry.index}`).to.equal(
          recordOf(entry),
        );
      }
    });
  }

  /** Reads in order to find corruption. The result is ignored. */
  scrub(first: number): void {
    this.store.read(
      Math.min(first, this.raft.view.lastIndex),
      { last: this.raft.view.lastIndex, bytesMax: 1 << 20 },
      () => undefined,
    );
  }

  // ---- Final checks

  expectSound(): void {
    expect(this.failures, "the store never fails").to.deep.equal([]);
  }

  /** Whether the follower holds, has committed and has applied all of the leader's log. */
  hasAllOf(log: readonly Entry[]): boolean {
    const last = log.length - 1;
    const whole = this.state === "member" && this.store.corruptIndexes().length === 0;
    return whole && this.applied === last && this.raft.view.lastIndex === last;
  }

  /**
   * Checks that every term is known and correct. Where only bounds are known, the follower would also accept
   * a wrong term as a match.
   */
  expectTermsOf(leader: LoneLeader): void {
    const { log } = leader;
    for (const { index, term } of log) {
      expect(this.raft.termAt(index), `term of ${index}`).to.equal(term);
      const taken = [term - 1, term, term + 1].filter((prevTerm) => this.takes(leader, index, prevTerm));
      expect(taken, `terms that ${index} may be of`).to.deep.equal([term]);
    }
  }

  private takes(leader: LoneLeader, prevIndex: number, prevTerm: number): boolean {
    const effects: Effect[] = [];
    const message = { ...appendFrom(leader.term, leader.log, prevIndex, -1, 0), prevTerm };
    this.raft.step({ type: "receive", now: this.now, from: node(leader.number), message }, effects);
    return effects.some(
      (effect) =>
        effect.type === "send" && effect.message.type === "append-entries-result" && effect.message.accepted,
    );
  }

  toString(): string {
    return JSON.stringify({
      state: this.state,
      corruptIndexes: this.store.corruptIndexes(),
      applied: this.applied,
      committed: this.committed,
      last: this.raft.view.lastIndex,
    });
  }
}
