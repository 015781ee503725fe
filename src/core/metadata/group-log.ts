import type { NodeId } from "../base/brand.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import { type Micros, millisecond } from "../base/units.ts";
import { Client, type ClientPorts } from "../client/client.ts";
import type { ClientConfig } from "../client/client-config.ts";
import type { AppendBatch, AppendOrigin } from "../commitlog/admission.ts";
import type { Roster } from "../commitlog/roster.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Standing } from "../io/trace.ts";
import { isMetadataEntry } from "./log-entry.ts";
import type { MetadataLog } from "./server.ts";

/** What a server needs from the Raft group on its own node. */
export interface LocalGroup {
  readonly leader: NodeId | "";
  readonly term: number;
  readonly confirmedAt: Micros;
  status(): { readonly standing: Standing };
  roster(): Roster | undefined;
  append(batch: AppendBatch, done: Done<unknown>, origin?: AppendOrigin): void;
  requireFormat(version: number): boolean;
  ageOf(zxid: number): Micros;
  pendingCommands(): readonly Uint8Array[] | undefined;
}

/** The part of the group's configuration that lets only its servers write the log. */
export const serverWritesOnly: {
  readonly whyClientsCannotWrite: string;
  readonly isForwardedEntry: (body: Uint8Array) => boolean;
} = {
  whyClientsCannotWrite:
    "this log belongs to a metadata ensemble, so log clients cannot append to it or trim it. " +
    "Change znodes with a ZooKeeper client, such as dlog zkshell",
  isForwardedEntry: isMetadataEntry,
};

/** How often a log client with pending entries is directed to the leader that its node follows. */
const leaderCheckInterval: Micros = 100 * millisecond;

interface QueuedEntry {
  readonly body: Uint8Array;
  readonly failed: () => void;
}

/**
 * One server's access to the metadata group's log. The leader appends to its own log directly. All other entries
 * go through a single session of a log client, which finds the leader and preserves their order across elections.
 * An entry that has failed may still be committed, also after later ones.
 */
export class EnsembleLog implements MetadataLog {
  private readonly self: NodeId;
  private readonly group: () => LocalGroup | undefined;
  private readonly client: Client;
  private readonly clock: Clock;
  private readonly timeout: Micros;
  /** Entries that the client cannot accept yet. The server's admission bounds this queue. */
  private waiting: QueuedEntry[] = [];
  /** Entries that the client has accepted and not completed. */
  private inClient = 0;
  private leaderCheck: Timer | undefined;

  /** @param timeout how long the log client may take for an entry before it fails. */
  constructor(options: {
    readonly self: NodeId;
    readonly group: () => LocalGroup | undefined;
    readonly client: ClientConfig;
    readonly ports: ClientPorts;
    readonly timeout: Micros;
  }) {
    this.self = options.self;
    this.group = options.group;
    this.clock = options.ports.clock;
    this.timeout = options.timeout;
    this.client = new Client(options.client, options.ports, { drained: () => this.drained() });
  }

  get leads(): boolean {
    return this.group()?.leader === this.self;
  }

  get term(): number {
    return this.group()?.term ?? 0;
  }

  get confirmedAt(): Micros {
    return this.group()?.confirmedAt ?? Number.NEGATIVE_INFINITY;
  }

  get hasLeader(): boolean {
    return (this.group()?.leader ?? "") !== "";
  }

  get isMember(): boolean {
    return this.group()?.status().standing === "member";
  }

  append(body: Uint8Array, failed: () => void): void {
    const isClientIdle = this.inClient === 0 && this.waiting.length === 0;
    if (isClientIdle && this.appendDirectly(body, failed)) return;
    // An idle client misses elections, and would first wait for a member that may hang.
    if (isClientIdle) this.presumeLeader();
    const entry = { body, failed };
    if (this.waiting.length > 0 || !this.send(entry)) this.waiting.push(entry);
  }

  propose(body: Uint8Array): void {
    if (this.leads) this.group()?.append({ session: 0, firstSequence: 0, bodies: [body] }, () => undefined);
  }

  ageOf(zxid: number): Micros {
    return this.group()?.ageOf(zxid) ?? 0;
  }

  pendingCommands(): readonly Uint8Array[] | undefined {
    return this.group()?.pendingCommands();
  }

  requireFormat(version: number): boolean {
    return this.group()?.requireFormat(version) === true;
  }

  /**
   * Without a session the entry cannot be retried, so it fails if this node steps down before it is committed.
   * Later entries of the log client cannot overtake it: they join the same queue of this leader, or go to the leader
   * of a later term.
   * @returns false if the group refused the entry at once, as it does during a leadership transfer.
   */
  private appendDirectly(body: Uint8Array, failed: () => void): boolean {
    const group = this.group();
    if (group?.leader !== this.self) return false;
    let hasReturned = false;
    let isRefused = false;
    group.append(
      { session: 0, firstSequence: 0, bodies: [body] },
      (error) => {
        if (error === undefined) return;
        if (hasReturned) failed();
        else isRefused = true;
      },
      { source: this.self, timeout: Number.POSITIVE_INFINITY },
    );
    hasReturned = true;
    return !isRefused;
  }

  /** @returns false if the client's pending limit is reached. */
  private send({ body, failed }: QueuedEntry): boolean {
    try {
      this.client.append([body], { timeout: this.timeout }, (error) => {
        this.inClient -= 1;
        if (error !== undefined) failed();
      });
      this.inClient += 1;
      this.scheduleLeaderCheck();
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      if (error.code === "pending-full") return false;
      failed();
    }
    return true;
  }

  private presumeLeader(): void {
    const leader = this.group()?.leader ?? "";
    if (leader !== "") this.client.presumeLeader(leader);
  }

  /**
   * A client that is connecting to a dead leader would miss the election until the attempt times out. This node's
   * view may be outdated too, but then it cannot apply the entries either, so they lose nothing by waiting.
   */
  private scheduleLeaderCheck(): void {
    this.leaderCheck ??= this.clock.at(this.clock.monotonic() + leaderCheckInterval, () => {
      this.leaderCheck = undefined;
      if (this.inClient === 0) return;
      this.presumeLeader();
      this.scheduleLeaderCheck();
    });
  }

  private drained(): void {
    const { waiting } = this;
    this.waiting = [];
    const blocked = waiting.findIndex((entry) => !this.send(entry));
    if (blocked >= 0) this.waiting = waiting.slice(blocked);
  }

  close(done: () => void): void {
    this.leaderCheck?.cancel();
    for (const { failed } of this.waiting.splice(0)) failed();
    this.client.close(done);
  }
}
