/** One start of a Redis server, without I/O. It orders the commands of its clients as Redis does. */
import { type CommandObserver, type CorrectedExecutor, createExecutor } from "./commands.ts";
import { groupReads } from "./corrections.ts";
import type { RedisSettings } from "./database.ts";
import type { Library } from "./library.ts";
import type { Command, Entry, Keyspace, Mutation, Result, Session, State } from "./library-types.ts";

export interface SavedData {
  readonly databases: readonly (readonly Entry[])[];
  readonly functions: readonly object[];
}

export interface Request extends Command {
  /** @param refused the name of a command that it has used, and that is not simulated. */
  done(result: Result, refused: string | undefined): void;
  /** Asked when it has blocked, and its key is ready. It stays blocked if the answer is true. */
  isHeld?(): boolean;
}

export interface Peer {
  readonly address: string;
  /** If false, a blocking command times out at once. */
  readonly canBlock: boolean;
  push(message: Result): void;
  close(): void;
}

export interface Client {
  readonly peer: Peer;
  readonly session: Session;
  /** The first one is running or blocked, if the client is. */
  readonly requests: Request[];
}

interface Wait {
  readonly deadlineMs: number;
  isKeyWritten: boolean;
  resume(retries: true | null): void;
}

const databaseCount = 16;

export class RedisServer {
  /** Counts the changes of keys. */
  changes = 0;
  readonly executor: CorrectedExecutor;
  readonly #library: Library;
  readonly #state: State;
  readonly #clients = new Set<Client>();
  /** In the order in which they blocked. */
  readonly #blocked = new Map<Client, Wait>();
  #refused: string | undefined;
  #completed: { readonly client: Client; readonly result: Result } | undefined;

  constructor(
    library: Library,
    { password, persistence }: RedisSettings,
    saved: SavedData | undefined,
    onChange: (database: number, event: Mutation) => void,
    onScriptCommand: CommandObserver,
  ) {
    const state = new library.core.RedisServerState({
      databaseCount,
      requirepass: password,
      activeExpiryIntervalMs: false,
    });
    state.getLuaRuntime = () => library.lua;
    for (const [index, keyspace] of state.databases.entries()) {
      avoidCopies(keyspace, (event) => {
        this.changes += 1;
        onChange(index, event);
      });
      for (const entry of saved?.databases[index] ?? []) keyspace.set(entry.key, entry.value, entry);
    }
    for (const functions of saved?.functions ?? []) state.functionRegistry.load(functions);
    this.#library = library;
    this.#state = state;
    const refuse = (name: string): void => {
      this.#refused ??= name;
    };
    this.executor = createExecutor(library, persistence, refuse, onScriptCommand);
  }

  get keyspaces(): readonly Keyspace[] {
    return this.#state.databases;
  }

  connect(peer: Peer): Client {
    const { core, realm, nowMs } = this.#library;
    const park = ({
      waitFor,
      timeoutMs = Number.POSITIVE_INFINITY,
    }: {
      waitFor: unknown;
      timeoutMs?: number;
    }) =>
      new realm.Promise((resume) => {
        if (!peer.canBlock) return resume(null);
        const wait: Wait = { deadlineMs: nowMs() + timeoutMs, isKeyWritten: false, resume };
        const onWrite = (): void => {
          wait.isKeyWritten = true;
        };
        realm.when(waitFor, onWrite, onWrite);
        this.#blocked.set(client, wait);
      });
    const session = new core.ClientSession({
      server: this.#state,
      executor: this.executor,
      clientAddress: peer.address,
      park,
      // Only one command runs at a time anyway.
      turnQueue: { waitTurn: () => undefined },
      closeConnection: () => this.disconnect(client),
    });
    // Messages follow the reply anyway, and those that a script defers would never be sent.
    session.deferPushesUntilAfterReply = () => undefined;
    const client: Client = { peer, session, requests: [] };
    this.#clients.add(client);
    return client;
  }

  disconnect(client: Client): void {
    if (!this.#clients.delete(client)) return;
    client.requests.length = 0;
    this.#blocked.get(client)?.resume(null);
    this.#blocked.delete(client);
    client.session.close();
    client.peer.close();
  }

  submit(client: Client, request: Request): void {
    if (!this.#clients.has(client)) return;
    client.requests.push(request);
    this.#serve();
  }

  /** Expires keys, and ends the waits that have timed out. */
  tick(): void {
    this.#state.sweepExpired();
    this.#serve();
  }

  save(): SavedData {
    const { databases, functionRegistry } = this.#state;
    return {
      databases: databases.map((keyspace) => keyspace.entriesSnapshot()),
      functions: functionRegistry.list(),
    };
  }

  /** Blocked clients come first, so no other command can take what was pushed for them. */
  #serve(): void {
    do {
      this.#library.realm.runMicrotasks();
      this.#reply();
      for (const { peer, session } of this.#clients)
        for (const message of session.pushQueue.splice(0)) peer.push(message);
    } while (this.#resumeBlocked() || this.#startNext());
  }

  #resumeBlocked(): boolean {
    for (const [{ session, requests }, wait] of this.#blocked) {
      const { command, args, isHeld } = requests[0] as Request;
      const name = `${command}`.toLowerCase();
      const isReady =
        (wait.isKeyWritten &&
          args.some((key) => session.db.getType(key) === awaitedType(name)) &&
          !isHeld?.()) ||
        (name === "xreadgroup" && isGroupMissing(session.db, args));
      if (!isReady && wait.deadlineMs > this.#library.nowMs()) continue;
      session.db.activeNotifyCommand = name;
      wait.resume(isReady || null);
      return true;
    }
    return false;
  }

  #startNext(): boolean {
    const { core, realm } = this.#library;
    for (const client of this.#clients) {
      const [request] = client.requests;
      if (request === undefined || this.#blocked.has(client)) continue;
      const complete = (result: unknown): void => {
        if (this.#clients.has(client)) this.#completed = { client, result: result as Result };
      };
      realm.when(client.session.execute(request.command, request.args), complete, (error) => {
        this.#refused ??= `${request.command} with these arguments (${error})`;
        complete(core.RedisResult.error(String(error), "ERR"));
      });
      return true;
    }
    return false;
  }

  #reply(): void {
    if (this.#completed === undefined) return;
    const { client, result } = this.#completed;
    const refused = this.#refused;
    this.#completed = this.#refused = undefined;
    this.#blocked.delete(client);
    client.requests.shift()?.done(result, refused);
    result.options?.afterReply?.();
    if (result.options?.close || result.options?.disconnect) this.disconnect(client);
  }
}

function awaitedType(blockingCommand: string): string {
  if (blockingCommand.startsWith("x")) return "stream";
  return blockingCommand.startsWith("bz") ? "zset" : "list";
}

/** A blocked XREADGROUP fails when its group or its stream is deleted. */
function isGroupMissing({ keyspace }: Keyspace, args: readonly Buffer[]): boolean {
  const group = args[1]?.toString("hex") ?? "";
  return groupReads(args).some(({ key }) => !keyspace.get(key)?.groups?.has(group));
}

function avoidCopies({ mutations, keyspace }: Keyspace, onChange: (event: Mutation) => void): void {
  // Each write would copy the whole value for each listener, although they read only its type.
  const emit = mutations.emit.bind(mutations);
  mutations.emit = (event) => {
    onChange(event);
    emit(event.value ? { ...event, value: withoutContent(event.value) } : event);
  };
  // Each read would copy it too, even for one element.
  keyspace.get = (key) => keyspace.getLiveEntry(key)?.value ?? null;
}

function withoutContent<Value extends object>(value: Value): Value {
  return { ...value, value: "", fields: [], values: [], members: [], entries: [], groups: [] };
}
