/** The keys that a Redis command uses. The server names them, and reports each command that a script runs. */
import { createHash } from "node:crypto";
import type { CommandObserver, KeyUse } from "../../databases/redis/commands.ts";
import type { Footprint } from "./store.ts";

export interface RedisCommands {
  /** Undefined if the server does not know the command, or rejects its arguments. */
  keyUse(name: string, args: readonly Buffer[]): KeyUse | undefined;
  onScriptCommand(observer: CommandObserver): void;
}

interface Access {
  readonly reads: string[];
  readonly writes: string[];
  unknown: Footprint["unknown"];
}

/** Any other command without keys may use all of them, as KEYS and FLUSHDB do. */
const usesNoKeys =
  /^(acl|auth|client|command|config|discard|echo|exec|function|hello|info|lastsave|multi|ping|pubsub|quit|reset|script|select|slowlog|time|unwatch|[ps]?(un)?subscribe)$/;
const alwaysBlocks = /^b(l|r|z)m?(pop|move)/;
const scriptNameChars = 8;
const controls: Readonly<Record<string, Footprint["control"]>> = {
  multi: "begin",
  exec: "commit",
  discard: "rollback",
};

export class RedisFootprints {
  private readonly commands: RedisCommands;
  private readonly tableOf: (key: Buffer) => string;
  /** By the arguments of the command that runs the script. Inside MULTI, it runs only with EXEC. */
  private readonly scripts = new WeakMap<readonly Buffer[], Access>();

  constructor(commands: RedisCommands, tableOf: (key: Buffer) => string) {
    this.commands = commands;
    this.tableOf = tableOf;
    commands.onScriptCommand((script, name, args) => {
      const access = this.scripts.get(script);
      if (access !== undefined) this.add(access, name, args);
    });
  }

  /** @param args the very array that the server will execute. */
  of(command: string, args: readonly Buffer[]): Footprint {
    const name = command.toLowerCase();
    const access: Access = { reads: [], writes: [], unknown: undefined };
    this.add(access, name, args);
    const script = scriptName(name, args);
    if (script !== undefined) this.scripts.set(args, access);
    const label = script === undefined ? command : `${command.replace("EVALSHA", "EVAL")} ${script}`;
    return Object.assign(access, {
      shape: [label, ...access.reads, ...access.writes].join(" "),
      locks: [],
      control: controls[name],
      isBlocking: alwaysBlocks.test(name) || hasBlockOption(name, args),
    });
  }

  private add(access: Access, name: string, args: readonly Buffer[]): void {
    if (usesNoKeys.test(name)) return;
    // A channel counts as a key, because the order of its messages can matter.
    const use = /^s?publish$/.test(name)
      ? { keys: args.slice(0, 1), isWrite: true }
      : this.commands.keyUse(name, args);
    const isWrite = use?.isWrite ?? true;
    const list = isWrite ? access.writes : access.reads;
    for (const table of use?.keys.map(this.tableOf) ?? []) if (!list.includes(table)) list.push(table);
    if (use === undefined || (use.keys.length === 0 && !/^(eval|fcall)/.test(name)))
      access.unknown = isWrite ? "writes" : (access.unknown ?? "reads");
    // The patterns of BY and GET stand for other keys.
    else if (name.startsWith("sort") && use.keys.some((key) => key.includes("*"))) access.unknown ??= "reads";
  }
}

/** The same for EVAL and EVALSHA. */
function scriptName(name: string, [first = Buffer.alloc(0)]: readonly Buffer[]): string | undefined {
  if (name.startsWith("fcall")) return `${first}`;
  if (!name.startsWith("eval")) return undefined;
  const digest = name.startsWith("evalsha") ? `${first}` : createHash("sha1").update(first).digest("hex");
  return digest.slice(0, scriptNameChars).toLowerCase();
}

function hasBlockOption(name: string, args: readonly Buffer[]): boolean {
  if (!name.startsWith("xread")) return false;
  // The names of the group and the consumer come first.
  const words = args.slice(name === "xreadgroup" ? 3 : 0).map((word) => `${word}`.toLowerCase());
  return words.slice(0, words.indexOf("streams")).includes("block");
}
