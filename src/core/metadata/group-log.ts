import type { NodeId } from "../base/brand.ts";
import { LogError } from "../base/errors.ts";
import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { ClientPorts } from "../client/client.ts";
import { Client } from "../client/client.ts";
import type { ClientConfig } from "../client/client-config.ts";
import type { AppendBatch } from "../commitlog/admission.ts";
import type { Roster } from "../commitlog/roster.ts";
import type { Standing } from "../io/trace.ts";
import type { MetadataLog } from "./server.ts";

/** What a server needs from the Raft group on its own node. */
export interface LocalGroup {
  readonly leader: NodeId | "";
  status(): { readonly standing: Standing };
  roster(): Roster | undefined;
  append(batch: AppendBatch, done: Done<unknown>): void;
  requireFormat(version: number): boolean;
}

interface QueuedEntry {
  readonly body: Uint8Array;
  readonly failed: () => void;
}

/**
 * One server's access to the metadata group's log. Entries go through a single session of a log client, which
 * finds the leader and preserves their order across elections.
 */
export class GroupLog implements MetadataLog {
  private readonly self: NodeId;
  private readonly group: () => LocalGroup | undefined;
  private readonly client: Client;
  private readonly timeout: Micros;
  /** Entries that the client cannot accept yet. The per-connection limits bound this queue. */
  private waiting: QueuedEntry[] = [];

  /** @param timeout how long an append may take before its client is disconnected. */
  constructor(options: {
    readonly self: NodeId;
    readonly group: () => LocalGroup | undefined;
    readonly client: ClientConfig;
    readonly ports: ClientPorts;
    readonly timeout: Micros;
  }) {
    this.self = options.self;
    this.group = options.group;
    this.timeout = options.timeout;
    this.client = new Client(options.client, options.ports, { drained: () => this.drained() });
  }

  get leads(): boolean {
    return this.group()?.leader === this.self;
  }

  get hasLeader(): boolean {
    return (this.group()?.leader ?? "") !== "";
  }

  get isMember(): boolean {
    return this.group()?.status().standing === "member";
  }

  append(body: Uint8Array, failed: () => void): void {
    const entry = { body, failed };
    if (this.waiting.length > 0 || !this.send(entry)) this.waiting.push(entry);
  }

  propose(body: Uint8Array): void {
    if (this.leads) this.group()?.append({ session: 0, firstSequence: 0, bodies: [body] }, () => undefined);
  }

  requireFormat(version: number): boolean {
    return this.group()?.requireFormat(version) === true;
  }

  /** @returns false if the client's pending limit is reached. */
  private send({ body, failed }: QueuedEntry): boolean {
    try {
      this.client.append([body], { timeout: this.timeout }, (error) => {
        if (error !== undefined) failed();
      });
    } catch (error) {
      if (!(error instanceof LogError)) throw error;
      if (error.code === "pending-full") return false;
      failed();
    }
    return true;
  }

  private drained(): void {
    const { waiting } = this;
    this.waiting = [];
    const blocked = waiting.findIndex((entry) => !this.send(entry));
    if (blocked >= 0) this.waiting = waiting.slice(blocked);
  }

  close(done: () => void): void {
    for (const { failed } of this.waiting.splice(0)) failed();
    this.client.close(done);
  }
}
