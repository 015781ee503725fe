import type { Client, Event, Exception, Stat } from "node-zookeeper-client";
import { createFlags, errors } from "../../core/metadata/codes.ts";
import { commandAccess, warnOnce } from "../../prod/clients/common/command-access.ts";
import { type GuardedClient, guardedClient } from "../../prod/clients/metadata/guarded-client.ts";

export type ShellState = "CONNECTING" | "CONNECTED" | "CLOSED";
/** The library's errors. Its type declarations list more fields than it provides. */
type LibraryError = Error | Exception | null;
export type Watcher = (event: Event) => void;

const sessionTimeoutMs = 30_000;
/** A write to this nonexistent node fails, but only after every earlier write has been applied. */
const barrierPath = "/zookeeper/quorumlog-nothing";

/** The error of a call. `code` is the server's error code. */
export interface ZkError {
  readonly code?: number;
}

/** The shell's session, with a promise API. An expired session is replaced automatically. */
export class ZkSession {
  state: ShellState = "CONNECTING";
  readonly servers: string;
  private readonly onState: (state: "SyncConnected" | "Disconnected" | "Expired") => void;
  private guarded: GuardedClient;

  constructor(servers: string, onState: ZkSession["onState"]) {
    this.servers = servers;
    this.onState = onState;
    this.guarded = this.begin();
  }

  private begin(): GuardedClient {
    const guarded = guardedClient(this.servers, sessionTimeoutMs, {
      access: commandAccess(),
      distrusted: warnOnce,
    });
    const { client } = guarded;
    client.on("connected", () => {
      this.state = "CONNECTED";
      this.onState("SyncConnected");
    });
    client.on("disconnected", () => {
      if (this.state !== "CONNECTED") return;
      this.state = "CONNECTING";
      this.onState("Disconnected");
    });
    client.on("expired", () => {
      guarded.abandon();
      this.onState("Expired");
      if (this.state !== "CLOSED") this.guarded = this.begin();
    });
    client.connect();
    return guarded;
  }

  /** @throws ZkError */
  private call<T>(make: (client: Client, done: (error: LibraryError, value: T) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      make(this.guarded.client, (error, value) => (error ? reject(error) : resolve(value)));
    });
  }

  create(path: string, data: Buffer, kind: { sequential: boolean; ephemeral: boolean }): Promise<string> {
    const flags =
      (kind.ephemeral ? createFlags.ephemeral : 0) + (kind.sequential ? createFlags.persistentSequential : 0);
    return this.call((client, done) => client.create(path, data, this.guarded.acl, flags, done));
  }

  async get(path: string, watcher?: Watcher): Promise<{ data: Buffer; stat: Stat }> {
    return await this.call((client, done) => {
      const onResponse = (error: LibraryError, data: Buffer | undefined, stat: Stat): void =>
        done(error, { data: data ?? Buffer.alloc(0), stat });
      if (watcher === undefined) client.getData(path, onResponse);
      else client.getData(path, watcher, onResponse);
    });
  }

  async children(path: string, watcher?: Watcher): Promise<{ names: string[]; stat: Stat }> {
    return await this.call((client, done) => {
      const onResponse = (error: LibraryError, names: string[] | undefined, stat: Stat): void =>
        done(error, { names: [...(names ?? [])].sort(), stat });
      if (watcher === undefined) client.getChildren(path, onResponse);
      else client.getChildren(path, watcher, onResponse);
    });
  }

  /** Null if the node does not exist. */
  stat(path: string, watcher?: Watcher): Promise<Stat | null> {
    return this.call<Stat | null>((client, done) => {
      if (watcher === undefined) client.exists(path, done);
      else client.exists(path, watcher, done);
    });
  }

  set(path: string, data: Buffer, version: number): Promise<Stat> {
    return this.call((client, done) => client.setData(path, data, version, done));
  }

  remove(path: string, version: number): Promise<void> {
    return this.call<void>((client, done) => client.remove(path, version, (error) => done(error, undefined)));
  }

  async sync(): Promise<void> {
    try {
      await this.set(barrierPath, Buffer.alloc(0), -1);
    } catch (error) {
      const { code } = error as ZkError;
      // A certificate with the role `read` may not even attempt a write.
      if (code === errors.noAuth)
        await this.call<void>((_, done) => this.guarded.sync((failure) => done(failure, undefined)));
      else if (code !== errors.noNode) throw error;
    }
  }

  /** Closes the session, so that its ephemeral nodes are deleted immediately. */
  async close(): Promise<void> {
    const connected = this.state === "CONNECTED";
    this.state = "CLOSED";
    const { client } = this.guarded;
    if (connected) {
      const disconnected = new Promise<void>((resolve) => client.once("disconnected", resolve));
      client.close();
      let timer: NodeJS.Timeout | undefined;
      await Promise.race([disconnected, new Promise((resolve) => (timer = setTimeout(resolve, 1_000)))]);
      clearTimeout(timer);
    }
    this.guarded.abandon();
  }
}
