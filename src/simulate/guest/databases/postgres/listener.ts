import type { Socket } from "node:net";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Timer } from "../../../../core/io/clock.ts";
import type { CrashKind } from "../../../../sim/engine/machines.ts";
import type { Guest } from "../../guest.ts";
import { setKeepAlive } from "../../net/handles.ts";
import type { DatabaseFault, Statement } from "../../protocol.ts";
import { StatementLog } from "../statement-log.ts";
import { handshake } from "./handshake.ts";
import type { Link } from "./link.ts";
import { shuttingDown, startingUp, tooManyConnections } from "./lock-step/errors.ts";
import { encode, errorResponse, type Report } from "./messages.ts";
import type { Effect, PostgresPlan, SessionId, Startup } from "./protocol.ts";
import { connectionsMax, port } from "./server/settings.ts";

const shutdownTime: Micros = 10 * millisecond;

export interface ListenerPorts {
  /** Decides whether a fault hits a connection of this host. */
  occurs(fault: DatabaseFault, caller: string): boolean;
  connects(database: string): void;
  uninterrupted(caller: string, sql: string, code: string): void;
}

/** One start of the simulated host. It joins simulated connections to sessions of the real server. */
export class Listener {
  private readonly guest: Guest;
  private readonly link: Link;
  private readonly plan: PostgresPlan;
  private readonly ports: ListenerPorts;
  private readonly sessions = new Set<SessionId>();
  /** Commits that wait for the disk. One sync serves all that arrived before it began. */
  private readonly commits: SessionId[] = [];
  /** How many of them the sync in progress serves. Only their records have been written. */
  private writtenCommits = 0;
  isStarting = false;
  isStopping = false;

  constructor(guest: Guest, link: Link, plan: PostgresPlan, ports: ListenerPorts) {
    this.guest = guest;
    this.link = link;
    this.plan = plan;
    this.ports = ports;
    const server = guest.builtin<typeof import("node:net")>("net").createServer((tcp) => {
      handshake(guest, tcp, {
        started: (socket, startup, rest) => this.accept(tcp, socket, startup, rest),
        canceled: (session) => link.send({ type: "cancel", session }),
      });
    });
    server.listen(Number(plan.settings["port"] ?? port));
    guest.process.on("SIGTERM", () => {
      this.terminateSessions([...this.commits]);
      guest.later(shutdownTime, () => guest.process.exit(0));
    });
  }

  /** A commit's record is written before it is synced, so a kill keeps it, and a power loss may. */
  ended(how: CrashKind): void {
    const written = this.commits.slice(0, this.writtenCommits);
    this.terminateSessions(written.filter((id) => how === "kill" || this.link.ports.seed(id) % 2 === 0));
  }

  private terminateSessions(committed: readonly SessionId[]): void {
    this.isStopping = true;
    this.link.send({ type: "terminate", sessions: [...this.sessions], committed });
  }

  private refusal(caller: string): Report | undefined {
    if (this.isStopping) return shuttingDown;
    if (this.isStarting) return startingUp;
    const isFull = this.sessions.size >= connectionsMax(this.plan);
    return isFull || this.ports.occurs("postgres.tooManyConnections", caller)
      ? tooManyConnections
      : undefined;
  }

  /** @param socket `tcp`, or the TLS socket over it. */
  private accept(tcp: Socket, socket: Socket, startup: Startup, rest: Buffer): void {
    const { guest, link, ports } = this;
    const { interceptor } = guest.host;
    const log = StatementLog.accepted(guest.host, tcp);
    const refusal = this.refusal(log.host);
    if (refusal !== undefined) {
      log.failed(log.begin("(connect)"), `FATAL ${refusal.C}: ${refusal.M}`);
      return void socket.end(encode([errorResponse("FATAL", refusal)]));
    }
    let statement: Statement | undefined;
    let timer: Timer | undefined;
    const commit = (): void => {
      if (this.commits.push(session) === 1) this.sync();
    };
    const act = (effect: Effect): void => {
      if (effect.type === "sync") {
        if (!interceptor?.holdsCommit(log.connection, () => guest.turn(commit))) commit();
      } else if (effect.type === "closed") socket.end();
      else if (effect.type === "keep-alive") setKeepAlive(tcp, effect.options);
      else if (effect.type === "output" && socket.writable && !tcp.destroyed) {
        if (effect.hasCommitted && ports.occurs("postgres.resetAfterCommit", log.host)) tcp.resetAndDestroy();
        else socket.write(effect.bytes);
      } else if (effect.type === "timer") {
        timer?.cancel();
        const delay = Math.max(1, effect.at - link.ports.now().monotonic);
        if (Number.isSafeInteger(delay))
          timer = guest.later(delay, () => link.send({ type: "timer", session }));
      }
    };
    const actions: Effect[] = [];
    const apply = (effect: Effect): void => {
      if (effect.type === "closed") this.sessions.delete(session);
      if (effect.type === "statement") statement = log.begin(effect.text, effect.parameters);
      else if (effect.type === "announce") {
        const { host, to, connection } = log;
        const proceed = (): void => link.send({ type: "proceed", session });
        if (!interceptor?.holdsStatement({ host, to, connection, text: effect.text, values: [] }, proceed))
          proceed();
      } else if (effect.type === "connects") ports.connects(effect.database);
      else if (effect.type === "uninterrupted") ports.uninterrupted(log.host, effect.sql, effect.code);
      else if (effect.type === "waits" && statement !== undefined)
        log.waits(statement, link.connectionNames(effect.blockers));
      else if (effect.type === "result" && statement !== undefined)
        log[effect.isError ? "failed" : "succeeded"](statement, effect.text);
      // The cause may be `sim.query`, which runs outside this process's turns.
      else if (guest.alive && actions.push(effect) === 1)
        guest.later(0, () => actions.splice(0).forEach(act));
    };
    const session = link.register({ host: log.host, connection: log.connection, apply });
    const receive = (bytes: Buffer): void =>
      link.send({ type: "input", session, bytes: new Uint8Array(bytes) });
    this.sessions.add(session);
    socket.on("data", receive).on("close", () => link.send({ type: "disconnect", session }));
    link.open(session, startup, tcp.remoteAddress?.replace("::ffff:", "") ?? "", interceptor !== undefined);
    if (rest.length > 0) receive(rest);
  }

  /** The simulated disk holds no data, and only determines how long a commit takes. Its errors are ignored. */
  private sync(): void {
    const { commits } = this;
    this.writtenCommits = commits.length;
    this.guest.builtin<typeof import("node:fs")>("fs").writeFile("wal", "x", { flush: true }, () => {
      const synced = commits.splice(0, this.writtenCommits);
      this.writtenCommits = 0;
      for (const session of synced) this.link.send({ type: "synced", session });
      if (commits.length > 0) this.sync();
    });
  }
}
