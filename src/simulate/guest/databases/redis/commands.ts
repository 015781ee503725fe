/** Completes and corrects the commands of js-redis-server. */
import { inRealm } from "../../run/in-realm.ts";
import { corrections } from "./corrections.ts";
import type { Library } from "./library.ts";
import type { Context, Executor, Keyspace, Plan, Result, ResultStream, Session } from "./library-types.ts";
import { type Persistence, persistenceReports } from "./persistence.ts";
import { scan } from "./scan.ts";

/** Redis 8.0 has these, so an error reply would mislead. Names with a dot belong to its modules. */
const unsupported = new RegExp(
  `^(${[
    "bgrewriteaof|bgsave|debug|dump|failover|hp?expiretime|latency|lcs|memory|migrate|module|monitor|object",
    "p?sync|replicaof|restore|role|save|shutdown|slaveof|swapdb|wait|waitaof",
    "client (pause|reply|tracking|unblock|unpause)",
    "v(add|card|dim|emb|[gs]etattr|info|links|randmember|rem|sim)",
    "(bf|cf|cms|ft|json|tdigest|topk|ts)\\.\\w+",
  ].join("|")})$`,
);
/** Redis has allowed these in scripts since version 5. */
const random = /^(spop|srandmember|hrandfield)$/;
const runsScript = /^(eval|evalsha|fcall)(_ro)?$/;

/** What the library's specification of a command says about one call. */
export interface KeyUse {
  readonly keys: readonly Buffer[];
  readonly isWrite: boolean;
}

/** @param script the arguments of the command that has started the script. */
export type CommandObserver = (script: readonly Buffer[], name: string, args: readonly Buffer[]) => void;

export interface CorrectedExecutor extends Executor {
  /** Undefined if the command is unknown, or its arguments are invalid. */
  keyUse(name: string, args: readonly Buffer[]): KeyUse | undefined;
}

const watchedKeys = new WeakMap<Session, { db: Keyspace; key: Buffer }[]>();

/** EXEC fails if a key has expired since WATCH. The library notices an expiry only when it looks the key up. */
function expireWatchedKeys(name: string, args: readonly Buffer[], { session, db }: Context): void {
  if (!/^(watch|unwatch|exec|discard)$/.test(name)) return;
  const keys = [...(watchedKeys.get(session) ?? []), ...args.map((key) => ({ db, key }))];
  for (const watched of keys) watched.db.getType(watched.key);
  watchedKeys.set(session, name === "watch" ? keys : []);
}

function createPlan(
  name: string,
  flags: readonly string[],
  run: (context: Context) => Result | Promise<Result>,
): Plan {
  return { flags, definition: { name, flags, execute: (_, context) => run(context) } };
}

/** A subscription to several channels is confirmed for each. This runs `inRealm`. */
async function replyInParts(stream: ResultStream, { pushQueue }: Session): Promise<Result> {
  const parts = [];
  for await (const part of stream.frames()) parts.push(part);
  pushQueue.push(...parts.slice(1));
  return parts[0] as Result;
}

/** BRPOPLPUSH is a form of BLMOVE. */
function asMove(args: readonly Buffer[]): Buffer[] {
  return args.toSpliced(2, 0, Buffer.from("right"), Buffer.from("left"));
}

/** @param refuse called with the name of a command that is not simulated. */
export function createExecutor(
  { core, realm }: Library,
  persistence: Persistence,
  refuse: (name: string) => void,
  onScriptCommand: CommandObserver,
): CorrectedExecutor {
  const { RedisResult, RedisCommandError, WrongNumberOfArgumentsError } = core;
  const executor = core.createRedisCommandExecutor();
  const parse = executor.plan.bind(executor);

  const ownCorrections = { ...corrections, ...persistenceReports(persistence) };
  /** The arguments of the script that is running. */
  let script: readonly Buffer[] | undefined;
  const execute = (name: string, args: readonly Buffer[], context: Context): Result | Promise<Result> => {
    const correction = ownCorrections[name];
    const { session } = context;
    const { selectedDatabase } = session;
    const correct = (result: Result): Result => {
      // SELECT in a script lasts only until the script ends.
      if (runsScript.test(name)) {
        session.selectDatabase(selectedDatabase);
        script = undefined;
      }
      return correction === undefined ? result : RedisResult.create(correction(result.value, args, context));
    };
    if (runsScript.test(name)) script = args;
    else if (script !== undefined) onScriptCommand(script, name, args);
    try {
      const plan = parse(name, args);
      if (/^[hsz]?scan$/.test(name)) return RedisResult.create(scan(plan, context));
      expireWatchedKeys(name, args, context);
      const result = plan.definition.execute(plan.args, context);
      if ("frames" in result) return inRealm(realm, replyInParts)(result, session);
      return "then" in result ? result.then(realm.own(correct)) : correct(result);
    } catch (error) {
      if (!(error instanceof RedisCommandError)) throw error;
      return correct(RedisResult.error(error.message, error.code));
    }
  };

  executor.plan = (command, args) => {
    const name = `${command}`.toLowerCase();
    const fullName = name === "client" ? `${name} ${args[0]}`.toLowerCase() : name;
    if (unsupported.test(fullName)) {
      refuse(fullName.toUpperCase());
      throw new RedisCommandError(`${fullName} is not simulated`);
    }
    if (name === "echo") {
      if (args.length !== 1) throw new WrongNumberOfArgumentsError(name);
      return createPlan(name, [], () => RedisResult.create({ kind: "bulk-string", value: args[0] ?? null }));
    }
    if (name === "brpoplpush") return executor.plan("blmove", asMove(args));
    // Only an unknown name or a wrong number of arguments aborts a transaction. Other errors occur in EXEC, where
    // the remaining commands still apply, and from which a time to live counts. So a command is parsed twice.
    const definition = executor.getCommandDefinition(name);
    try {
      parse(command, args);
    } catch (error) {
      if (definition === undefined || error instanceof WrongNumberOfArgumentsError) throw error;
    }
    const flags = definition?.flags.filter((flag) => flag !== "noscript" || !random.test(name)) ?? [];
    return createPlan(name, flags, (context) => execute(name, args, context));
  };
  const keyUse: CorrectedExecutor["keyUse"] = (name, args) => {
    try {
      const { keys = [], flags } = name === "brpoplpush" ? parse("blmove", asMove(args)) : parse(name, args);
      return { keys: Array.from(keys), isWrite: !flags.includes("readonly") };
    } catch (error) {
      if (error instanceof RedisCommandError) return undefined;
      throw error;
    }
  };
  return Object.assign(executor, { keyUse });
}
