/** The parts of `js-redis-server/core` that are used. Some are private, so its version is fixed. */

export type Reply =
  | {
      readonly kind: "simple-string" | "integer" | "double" | "boolean" | "big-number";
      readonly value: string | number | bigint | boolean;
    }
  | { readonly kind: "bulk-string" | "verbatim"; readonly value: Buffer | null }
  | { readonly kind: "array" | "set" | "push"; readonly items: readonly Reply[] }
  | { readonly kind: "map" | "map-pairs" | "flat-pairs"; readonly entries: readonly [Reply, Reply][] }
  | { readonly kind: "null" | "null-array" }
  | { readonly kind: "error"; readonly message: string; readonly code?: string };

export interface Result {
  readonly value: Reply;
  readonly options?: { readonly close?: boolean; readonly disconnect?: boolean; afterReply?(): void };
}

export interface ResultStream {
  frames(): AsyncIterable<Result>;
}

export interface Command {
  readonly command: Buffer;
  readonly args: readonly Buffer[];
}

export interface Entry {
  readonly key: Buffer;
  readonly value: {
    readonly type: string;
    readonly fields?: ReadonlyMap<string, unknown>;
    readonly groups?: ReadonlyMap<string, unknown>;
    readonly members?: ReadonlyMap<string, unknown>;
  };
  readonly expiresAt?: number;
}

export interface Mutation {
  readonly type: string;
  readonly key?: Buffer;
  readonly value?: Entry["value"];
}

/** One of the numbered databases. */
export interface Keyspace {
  /** Names the events of keyspace notifications. */
  activeNotifyCommand: string | null;
  readonly mutations: { emit(event: Mutation): void };
  readonly keyspace: {
    readonly entries: ReadonlyMap<string, Entry>;
    get(key: Buffer): Entry["value"] | null;
    getLiveEntry(key: Buffer): Entry | null;
  };
  updateHash(key: Buffer, use: (hash: { getField(name: Buffer): object | undefined }) => unknown): unknown;
  getString(key: Buffer): Buffer | null;
  persist(key: Buffer): void;
  getType(key: Buffer): string | null;
  set(key: Buffer, value: Entry["value"], options: Pick<Entry, "expiresAt">): void;
  delete(key: Buffer): boolean;
  entriesSnapshot(): Entry[];
}

export interface State {
  readonly databases: readonly Keyspace[];
  readonly functionRegistry: { list(): object[]; load(library: object): void };
  getLuaRuntime(): Lua;
  sweepExpired(): void;
}

export interface Session {
  readonly db: Keyspace;
  readonly protocolVersion: number;
  readonly selectedDatabase: number;
  /** Published messages. */
  readonly pushQueue: Result[];
  execute(command: Buffer, args: readonly Buffer[]): Promise<Result>;
  deferPushesUntilAfterReply(): void;
  setAuthenticated(isAuthenticated: boolean): void;
  selectDatabase(index: number): void;
  close(): void;
}

export interface Context {
  readonly session: Session;
  readonly executor: Executor;
  /** Whether EXEC runs the command. */
  readonly transactionReplay?: boolean;
  readonly db: Keyspace;
}

export interface Definition {
  readonly name: string;
  readonly flags: readonly string[];
  execute(args: unknown, context: Context): Result | Promise<Result> | ResultStream;
}

/** A parsed command. */
export interface Plan {
  readonly definition: Definition;
  readonly flags: readonly string[];
  readonly args?: unknown;
  readonly keys?: readonly Buffer[];
}

export interface Executor {
  plan(command: Buffer | string, args: readonly Buffer[]): Plan;
  executePlanSync(plan: Plan, context: Context): Result;
  getCommandDefinition(name: string): Definition | undefined;
}

export interface Lua {
  eval(script: Buffer, keys: unknown, args: unknown, context: Context, options: unknown): unknown;
}

/** What the engine of lua-redis-wasm calls. */
export interface LuaHost {
  redisCall(args: Buffer[]): unknown;
  redisPcall(args: Buffer[]): unknown;
  onSetResp?(version: number): void;
}

export interface LuaModule {
  create(host: LuaHost): unknown;
}

export interface Core {
  readonly RedisServerState: new (options: object) => State;
  readonly ClientSession: new (options: object) => Session;
  readonly RedisLuaRuntime: new (module: LuaModule) => Lua;
  readonly Resp2CommandDecoder: new () => { push(bytes: Buffer): { frames: Command[]; error?: Error } };
  readonly RedisResult: { create(value: Reply): Result; error(message: string, code: string): Result };
  readonly RedisCommandError: new (message: string) => Error & { readonly code: string };
  readonly WrongNumberOfArgumentsError: new (command: string) => Error;
  createRedisCommandExecutor(): Executor;
  encodeRedisResult(result: Result, options: { version: number }): Buffer;
}
