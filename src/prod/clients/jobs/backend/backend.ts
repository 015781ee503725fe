import type { BackendFactory, IQueueBackend, StreamReadRaw } from "bullmq";
import { textOf } from "../../../../core/jobs/client/reply.ts";
import type { Cursor } from "../../../../core/jobs/format/calls.ts";
import { labelMax } from "../../../../core/jobs/format/limits.ts";
import { Connection } from "../connection.ts";
import type { Attendee, Link } from "../link.ts";
import type { BackendOptions } from "./base-backend.ts";
import { WorkingBackend } from "./working-backend.ts";

/** A sibling serves another queue of a flow, over its owner's connection. */
type Role = "producer" | "worker" | "listener" | "sibling";

export function backendFactoryOf(link: Link): BackendFactory<IQueueBackend, unknown> {
  return (name, options, { blocking, withBlockingConnection } = {}) => {
    const role = withBlockingConnection ? "worker" : blocking ? "listener" : "producer";
    return new Backend(
      new Connection(link, role === "producer" ? link.producers : link.workers),
      name,
      options,
      role,
    );
  };
}

/** The last layer of the interface: the life of a connection, and the stream of events. */
class Backend extends WorkingBackend implements IQueueBackend {
  private readonly role: Role;
  private readonly ready: Promise<void>;
  private attendee: Attendee | undefined;
  private listed: Promise<void> | undefined;
  /** A listener receives the events after this position, unless it names another. */
  private start: Cursor = [0, 0];

  constructor(connection: Connection, name: string, options: BackendOptions, role: Role) {
    super(connection, name, options);
    this.role = role;
    this.ready = this.open();
    // BullMQ does not always wait for it.
    this.ready.catch(() => undefined);
  }

  private async open(): Promise<void> {
    const { name } = this.options;
    if (this.role === "worker")
      void this.setName(this.clientName(name ? `:w:${name.slice(0, labelMax)}` : ""));
    if (this.role === "listener") this.start = (await this.read("queue", {})).lastEvent;
    await this.listed;
  }

  get closing(): Promise<void> | undefined {
    return this.connection.closing;
  }

  waitUntilReady(): Promise<void> {
    return this.ready;
  }

  async setName(name: string): Promise<void> {
    const { link } = this.connection;
    if (this.closing !== undefined) return;
    if (this.attendee !== undefined) void link.leave(this.attendee);
    const onOutage = (error: Error): void => void this.emit("error", error);
    this.attendee = { queue: this.qualifiedName, name: name.replace(/\s/g, "_"), onOutage };
    this.listed = this.connection.track(link.attend(this.attendee)).catch(() => undefined);
    await this.listed;
  }

  forQueue(name: string, prefix: string = this.prefix): IQueueBackend {
    return new Backend(this.connection, name, { ...this.options, prefix }, "sibling");
  }

  async close(force = false): Promise<void> {
    const { connection, attendee } = this;
    if (this.role === "sibling") return;
    const wasOpen = connection.closing === undefined;
    if (wasOpen && attendee !== undefined)
      connection.track(connection.link.leave(attendee)).catch(() => undefined);
    await connection.close(force);
    if (wasOpen) this.emit("close");
  }

  /** A listener has nothing in progress that is worth waiting for. */
  disconnect(): Promise<void> {
    return this.close(this.role === "listener");
  }

  disconnectBlocking(): Promise<void> {
    this.connection.interrupt();
    return Promise.resolve();
  }

  reconnectBlocking(): Promise<void> {
    this.connection.resume();
    return Promise.resolve();
  }

  async readEvents(id: string, timeoutMs: number): Promise<StreamReadRaw> {
    await this.ready;
    const [timeMs = 0, sequence = 0] = id === "$" ? this.start : id.split("-").map(Number);
    const call = ["events", this.qualifiedName, { after: [timeMs, sequence] }] as const;
    // 0 means no timeout.
    const stream = await this.connection.wait(call, timeoutMs || Number.POSITIVE_INFINITY, (rows, texts) =>
      rows.map(([ms, number, fields]) => [
        `${ms}-${number}`,
        fields.map((field) => textOf(texts, field) ?? "null"),
      ]),
    );
    return (
      stream === null || stream.length === 0 ? null : [[this.toKey("events"), stream]]
    ) as StreamReadRaw;
  }
}
