/** A Redis host: what its data survives, and direct queries. */
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { volumeOf } from "../../files/prepare.ts";
import type { Guest } from "../../guest.ts";
import { databasePackages, installCommand } from "../../launch.ts";
import type { HostPlan, Query, QueryResult } from "../../protocol.ts";
import type { RedisData } from "../../races/stores/redis.ts";
import type { RunState } from "../../run/run-state.ts";
import { type Database, DatabaseSetupError } from "../database.ts";
import { findPackage } from "../packages.ts";
import type { CommandObserver } from "./commands.ts";
import { type Library, loadLibrary } from "./library.ts";
import type { Mutation } from "./library-types.ts";
import { Listener } from "./listener.ts";
import { isSnapshotDue } from "./persistence.ts";
import { errorText, plainReply, wordText } from "./replies.ts";
import { RedisServer, type SavedData } from "./server.ts";

export interface RedisSettings {
  readonly persistence: "always" | "everysec" | "snapshots" | "none";
  readonly password: string | undefined;
}

export async function openDatabase(run: RunState, host: HostPlan): Promise<Database> {
  const { name, version } = databasePackages.redis;
  const directory = findPackage(run.plan, name, (found) => found === version);
  if (directory === undefined)
    throw new DatabaseSetupError(
      `The Redis host ${host.name} needs ${name} ${version}. Install it as follows. The first command lets npm do so beside any version of ioredis.\n` +
        `  npm pkg set overrides.${name}.ioredis=x\n  ${installCommand("redis")}`,
    );
  let database: RedisDatabase | undefined;
  const library = await loadLibrary(
    directory,
    run.plan.hosts.indexOf(host),
    () => Math.floor((database?.guest?.clock.wall() ?? 0) / millisecond),
    () => ((database?.guest?.draw() ?? 0) >>> 0) / 2 ** 32,
  );
  database = new RedisDatabase(run, library, host.database?.settings as RedisSettings);
  return database;
}

class RedisDatabase implements Database {
  /** The latest process. */
  guest: Guest | undefined;
  readonly #run: RunState;
  readonly #library: Library;
  readonly #settings: RedisSettings;
  /** While the host is down, it holds what the next process will start with. */
  #server: RedisServer;
  #listener: Listener | undefined;
  #volume: object | undefined;
  #onChange: Parameters<RedisData["onChange"]>[0] | undefined;
  #onScriptCommand: CommandObserver | undefined;
  /** What queries have chosen with SELECT. */
  #queriedDatabase = 0;
  /** What a crash would leave, if that is not everything. */
  #synced: { readonly at: Micros; readonly data: SavedData } | undefined;
  /** The last one, with `snapshots`. */
  #snapshot: { readonly at: Micros; readonly changes: number; readonly data?: SavedData } = {
    at: 0,
    changes: 0,
  };

  constructor(run: RunState, library: Library, settings: RedisSettings) {
    this.#run = run;
    this.#library = library;
    this.#settings = settings;
    this.#server = this.#createServer(undefined);
  }

  get redisData(): RedisData {
    return {
      keyspaces: this.#server.keyspaces,
      nowMs: this.#library.nowMs,
      onChange: (listener) => {
        this.#onChange = listener;
      },
      keyUse: (name, args) => this.#server.executor.keyUse(name, args),
      onScriptCommand: (observer) => {
        this.#onScriptCommand = observer;
      },
    };
  }

  start(guest: Guest): void {
    const volume = volumeOf(guest.host);
    // The fault `wipe` replaces the disk.
    if (volume !== (this.#volume ?? volume)) this.#reload(undefined);
    this.#volume = volume;
    this.guest = guest;
    this.#listener = new Listener(guest, this.#library.core, this.#server, () => this.#beforeCommands());
    guest.process.on("SIGTERM", () => {
      this.#synced = undefined;
      if (this.#settings.persistence === "snapshots") this.#takeSnapshot();
      guest.process.exit(0);
    });
  }

  ended(): void {
    this.#listener = undefined;
    this.#reload(this.#durableData());
  }

  #durableData(): SavedData | undefined {
    const { persistence } = this.#settings;
    if (persistence === "none") return undefined;
    if (persistence !== "snapshots") return this.#dataBeforeUnsynced() ?? this.#server.save();
    this.#takeDueSnapshot();
    return this.#snapshot.data;
  }

  /** Data changes only with commands, so a snapshot that became due since the last one can still be taken. */
  #takeDueSnapshot(): void {
    const { at, changes } = this.#snapshot;
    if (isSnapshotDue(this.#run.now - at, this.#server.changes - changes)) this.#takeSnapshot();
  }

  #takeSnapshot(): void {
    this.#snapshot = { at: this.#run.now, changes: this.#server.changes, data: this.#server.save() };
  }

  query({ statement, parameters }: Query, done: (result: QueryResult) => void): void {
    const { frames } = new this.#library.core.Resp2CommandDecoder().push(
      Buffer.from(`${statement.trim()}\r\n`),
    );
    const [frame] = frames;
    const isWord = (value: unknown): boolean =>
      ["string", "number", "bigint"].includes(typeof value) || value instanceof Uint8Array;
    if (frame === undefined || frames.length > 1 || !parameters.every(isWord))
      return done({
        error: {
          message: "query: pass one Redis command, and any further arguments as strings, numbers or buffers.",
        },
      });
    const server = this.#server;
    const client = server.connect({ address: "query", canBlock: false, push() {}, close() {} });
    client.session.setAuthenticated(true);
    client.session.selectDatabase(this.#queriedDatabase);
    if (this.#listener !== undefined) this.#beforeCommands();
    server.submit(client, {
      command: frame.command,
      args: [
        ...frame.args,
        ...parameters.map((value) => Buffer.from(value instanceof Uint8Array ? value : `${value}`)),
      ],
      done: ({ value }) =>
        done(
          value.kind === "error" ? { error: { message: errorText(value) } } : { value: plainReply(value) },
        ),
    });
    this.#queriedDatabase = client.session.selectedDatabase;
    server.disconnect(client);
    this.#listener?.flushSoon();
  }

  /** With `everysec`, a sync follows one second after the first command that the last sync has not covered. */
  #beforeCommands(): void {
    if (this.#settings.persistence === "snapshots") this.#takeDueSnapshot();
    if (this.#settings.persistence === "everysec" && this.#dataBeforeUnsynced() === undefined)
      this.#synced = { at: this.#run.now, data: this.#server.save() };
  }

  #dataBeforeUnsynced(): SavedData | undefined {
    const synced = this.#synced;
    return synced !== undefined && this.#run.now < synced.at + second ? synced.data : undefined;
  }

  #reload(data: SavedData | undefined): void {
    this.#synced = undefined;
    this.#server = this.#createServer(data);
    if (this.#settings.persistence === "snapshots") this.#takeSnapshot();
  }

  #createServer(data: SavedData | undefined): RedisServer {
    const onChange = (database: number, event: Mutation): void => {
      this.#onChange?.(database, event);
      const { type, key } = event;
      // The library evicts a key for no other reason.
      if (type !== "evict" || key === undefined) return;
      const expired = wordText(key);
      this.#run.timeline.note(this.guest?.host.name ?? "", `expires the key ${expired}`, {
        isRoutine: true,
        expired,
      });
    };
    return new RedisServer(this.#library, this.#settings, data, onChange, (...command) =>
      this.#onScriptCommand?.(...command),
    );
  }
}
