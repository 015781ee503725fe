import { sameData } from "./fields.ts";
import type { Request } from "./requests.ts";
import { ModelTransaction, type Writer } from "./writes.ts";
import { initialZnodes, isExpired, type Result, type Trigger, type Znodes } from "./znodes.ts";

export interface ModelSession {
  readonly password: Uint8Array;
  readonly timeoutMs: number;
  /** The server process, and the log index, at which its current connection attached. */
  readonly origin: number;
  readonly attachment: number;
  /** The writes of that connection so far. */
  readonly sequence: number;
  /** The last entry that showed the session to be alive. */
  readonly heardIndex: number;
}

/** The replicated state after one entry. Immutable. */
export interface ModelState {
  readonly index: number;
  readonly zxid: number;
  readonly znodes: Znodes;
  readonly sessions: ReadonlyMap<bigint, ModelSession>;
}

export const initialState: ModelState = { index: -1, zxid: 0, znodes: initialZnodes, sessions: new Map() };

export interface ConnectCommand extends Pick<ModelSession, "password" | "timeoutMs" | "origin"> {
  readonly kind: "connect";
  readonly resumes: boolean;
  readonly session: bigint;
  readonly lastZxid: bigint;
}

export interface WriteCommand extends Writer, Pick<ModelSession, "attachment" | "sequence"> {
  readonly kind: "write";
  readonly request: Request;
}

/** What an entry of the log means. */
export type ModelCommand =
  | ConnectCommand
  | WriteCommand
  | { readonly kind: "alive"; readonly sessions: readonly bigint[] }
  | { readonly kind: "expire"; readonly sessions: readonly bigint[]; readonly asOf: number }
  | { readonly kind: "sweep"; readonly paths: readonly string[]; readonly time: number }
  | { readonly kind: "sync" | "foreign" };

/** The effects of one command. */
export class Step {
  readonly command: ModelCommand;
  readonly before: ModelState;
  after: ModelState;
  readonly triggers: Trigger[] = [];
  readonly ended: bigint[] = [];
  /** For a write. Undefined if it was ignored. */
  result: Result | undefined;
  connected: "attached" | "expired" | "taken" | "ahead" | undefined;

  constructor(before: ModelState, index: number, command: ModelCommand) {
    this.command = command;
    this.before = before;
    this.after = { ...before, index };
    if (command.kind === "connect") this.connected = this.connect(command);
    else if (command.kind === "write") this.write(command);
    else if (command.kind === "alive") for (const id of command.sessions) this.heard(id, {});
    else if (command.kind === "expire")
      for (const id of command.sessions) {
        const session = this.after.sessions.get(id);
        if (session !== undefined && session.heardIndex <= command.asOf) this.end(id);
      }
    else if (command.kind === "sweep")
      for (const path of command.paths) {
        const znode = this.after.znodes.get(path);
        if (znode !== undefined && isExpired(znode, command.time)) this.transact((t) => t.remove(path));
      }
  }

  private connect({
    resumes,
    session: id,
    password,
    timeoutMs: negotiatedMs,
    origin,
    lastZxid,
  }: ConnectCommand): Step["connected"] {
    const { zxid, index, sessions } = this.after;
    const known = sessions.get(id);
    if (lastZxid > zxid) return "ahead";
    if (!resumes && known !== undefined) return "taken";
    if (resumes && !sameData(known?.password ?? null, password)) return "expired";
    const timeoutMs = known?.timeoutMs ?? negotiatedMs;
    const session = { password, timeoutMs, origin, attachment: index, heardIndex: index, sequence: 0 };
    this.after = {
      ...this.after,
      zxid: resumes ? zxid : zxid + 1,
      sessions: new Map(sessions).set(id, session),
    };
    return "attached";
  }

  /** Only the next write of the session's current connection takes effect. */
  private write(command: WriteCommand): void {
    const { session: id, attachment, sequence, request } = command;
    const session = this.after.sessions.get(id);
    if (session?.attachment !== attachment || session.sequence !== sequence - 1) return;
    this.heard(id, { sequence });
    if (request.op === "closeSession") this.end(id);
    this.result = request.op === "closeSession" ? [] : this.transact((t) => t.run(request, command));
  }

  private heard(id: bigint, changes: Partial<ModelSession>): void {
    const { sessions, index } = this.after;
    const session = sessions.get(id);
    if (session === undefined) return;
    this.after = {
      ...this.after,
      sessions: new Map(sessions).set(id, { ...session, ...changes, heardIndex: index }),
    };
  }

  private end(id: bigint): void {
    const owned = [...this.after.znodes].filter(([, { owner }]) => owner === id).map(([path]) => path);
    this.transact((t) => {
      for (const path of owned.sort()) t.remove(path);
    });
    const sessions = new Map(this.after.sessions);
    sessions.delete(id);
    this.after = { ...this.after, sessions };
    this.ended.push(id);
  }

  /** Every transaction has its own zxid, even one that fails. */
  private transact<T>(run: (transaction: ModelTransaction) => T): T {
    const zxid = this.after.zxid + 1;
    const transaction = new ModelTransaction(this.after.znodes, zxid);
    const result = run(transaction);
    this.triggers.push(...transaction.triggers.map((trigger) => ({ ...trigger, zxid })));
    this.after = { ...this.after, zxid, znodes: transaction.znodes };
    return result;
  }
}
