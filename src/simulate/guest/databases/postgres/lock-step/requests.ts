import { extendedQuery, FieldReader, type Message, MessageReader, message } from "../messages.ts";
import { type Command, describeCommands, doesWork, withPauses } from "../sql/commands.ts";
import { type Rewritten, rewrite } from "../sql/rewrite.ts";

export interface Parsed extends Rewritten {
  /** As the client sent it. */
  readonly text: string;
  readonly commands: readonly Command[];
  /** Remembered for the log, because a driver may ask for them only once. */
  columns?: readonly string[];
}

interface Portal {
  readonly statement: Parsed | undefined;
  readonly parameters: readonly (Buffer | null)[];
}

/** Messages that the server processes in one go. They execute at most one portal or query. */
export interface Request extends Partial<Portal> {
  readonly messages: readonly Message[];
  /** How many replies complete it. Infinity if only ReadyForQuery does. */
  readonly replies: number;
  readonly executes?: boolean;
  /** Whether it waits for the disk before it is sent. */
  readonly commits?: boolean;
  /** Whether the client asked for the replies with Flush. */
  readonly isFlushed?: boolean;
  /** Whether the client sent a simple query, and so expects no replies to Parse and Bind. */
  readonly isConverted?: boolean;
}

export const untilReady: number = Number.POSITIVE_INFINITY;
const cachedMax = 1_000;
const cachedCharsMax = 20_000;
const cache = new Map<string, Parsed>();

/** @param raw decoded as Latin-1, which preserves the bytes of any encoding. */
function parse(raw: string): Parsed {
  let parsed = cache.get(raw);
  if (parsed === undefined) {
    const rewritten = rewrite(raw);
    const text = Buffer.from(raw, "latin1").toString();
    parsed = { ...rewritten, text, commands: describeCommands(rewritten.sql) };
  }
  if (cache.size >= cachedMax) cache.clear();
  if (raw.length <= cachedCharsMax) cache.set(raw, parsed);
  return { ...parsed };
}

const encodeSql = (sql: string): Buffer => Buffer.from(`${sql}\0`, "latin1");

/**
 * Cuts a client's messages into requests. Outside a transaction block, a statement and its commit are separate
 * requests, so that another session can run between them as it can on a real server. A query of several statements
 * must stay one request, and waits inside the server instead.
 */
export class RequestQueue {
  /** Set during COPY FROM STDIN, to the protocol that began it. */
  copy: "simple" | "extended" | undefined;
  private readonly reader = new MessageReader();
  private readonly pending: Message[] = [];
  private copied: Message[] = [];
  private readonly statements = new Map<string, Parsed>();
  private readonly portals = new Map<string, Portal>();
  private isSkipping = false;
  private needsCommit = false;
  /** A simple query was converted, and the Sync that ends it is yet to be sent. */
  private owesSync = false;
  private readonly interleaves: boolean;

  /** @param interleaves false to send each simple query as it is. */
  constructor(interleaves: boolean) {
    this.interleaves = interleaves;
  }

  push(bytes: Uint8Array): void {
    for (const received of this.reader.push(bytes)) this.pending.push(received);
  }

  /** The server notices a lost connection only after it has processed what it received. */
  disconnect(): void {
    this.pending.push(message("X"));
  }

  /** After an error in the extended protocol. */
  skipToSync(): void {
    this.isSkipping = true;
    this.needsCommit = false;
  }

  failCopy(): void {
    this.pending.unshift(message("f", "canceled"));
  }

  /** @returns undefined if more input is needed. @throws Refusal */
  next(isInBlock: boolean): Request | "terminate" | undefined {
    if (this.copy !== undefined) return this.nextCopy();
    if (this.owesSync) this.pending.unshift(message("S"));
    this.owesSync = false;
    this.takeWhile((type) => (this.isSkipping ? !"SX?".includes(type) : "dcf".includes(type)));
    const [first] = this.pending;
    if (first === undefined) return undefined;
    this.isSkipping = false;
    if (first.type === "X") return "terminate";
    if ("PBDCEHS".includes(first.type)) return this.nextExtended(isInBlock);
    this.pending.shift();
    if (first.type !== "Q") return { messages: [first], replies: untilReady };
    const statement = parse(new FieldReader(first.body).text("latin1"));
    const { sql, commands, hasPlaceholder } = statement;
    const [command, second] = this.interleaves ? commands : [];
    this.needsCommit = !isInBlock && doesWork(command) && second === undefined && !hasPlaceholder;
    this.owesSync = this.needsCommit;
    if (this.needsCommit) {
      const messages = extendedQuery("", encodeSql(sql));
      return { messages, replies: messages.length, statement, executes: true, isConverted: true };
    }
    const query = message("Q", encodeSql(second === undefined ? sql : withPauses(sql, commands, isInBlock)));
    const commits = command?.role === "commits";
    return { messages: [query], replies: untilReady, statement, executes: true, commits };
  }

  /** The server does not acknowledge data, so it gets all of it at once. */
  private nextCopy(): Request | "terminate" | undefined {
    for (const data of this.takeWhile((type) => "dHS".includes(type)))
      if (data.type === "d") this.copied.push(data);
    const last = this.pending.shift();
    if (last === undefined) return undefined;
    if (last.type !== "c" && last.type !== "f") return "terminate";
    const request = { messages: [...this.copied, last], replies: this.copy === "simple" ? untilReady : 1 };
    this.copied = [];
    this.copy = undefined;
    return request;
  }

  private nextExtended(isInBlock: boolean): Request | undefined {
    if (this.pending.every(({ type }) => "PBDC".includes(type))) return undefined;
    const messages = [...this.takeWhile((type) => "PBDC".includes(type)), ...this.takeIf("E")];
    let portal: Portal | undefined;
    for (const [i, { type, body }] of messages.entries()) {
      const fields = new FieldReader(body);
      const name = fields.text();
      if (type === "P") {
        const statement = parse(fields.text("latin1"));
        this.statements.set(name, statement);
        messages[i] = message("P", name, encodeSql(statement.sql), fields.rest);
        portal = { statement, parameters: [] };
      } else if (type === "B") {
        const statement = this.statements.get(fields.text());
        const formatBytes = 2 * fields.integer(2);
        fields.take(formatBytes);
        portal = { statement, parameters: fields.values() };
        this.portals.set(name, portal);
      } else if (type === "E") portal = this.portals.get(name);
      else if (type === "C") (name.startsWith("S") ? this.statements : this.portals).delete(name.slice(1));
    }
    const executes = messages.at(-1)?.type === "E";
    const command = executes ? portal?.statement?.commands[0] : undefined;
    const defersCommit = !isInBlock && doesWork(command);
    const isFlushed = this.takeIf("H").length > 0;
    const sync = defersCommit ? [] : this.takeIf("S");
    const commits = command?.role === "commits" || (sync.length > 0 && this.needsCommit);
    this.needsCommit = defersCommit || (this.needsCommit && !commits);
    const replies = sync.length > 0 ? untilReady : messages.length;
    return { ...portal, messages: [...messages, ...sync], replies, executes, commits, isFlushed };
  }

  private takeWhile(matches: (type: string) => boolean): Message[] {
    const end = this.pending.findIndex(({ type }) => !matches(type));
    return this.pending.splice(0, end < 0 ? this.pending.length : end);
  }

  private takeIf(type: string): Message[] {
    return this.pending.splice(0, this.pending[0]?.type === type ? 1 : 0);
  }
}
