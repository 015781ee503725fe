import type { Socket } from "node:net";
import { millisecond, second } from "../../../../core/base/units.ts";
import type { Timer } from "../../../../core/io/clock.ts";
import type { Guest } from "../../guest.ts";
import type { DatabaseFault, Statement } from "../../protocol.ts";
import { StatementLog } from "../statement-log.ts";
import { handshake } from "./handshake.ts";
import type { Link } from "./link.ts";
import { tooManyConnections } from "./lock-step/errors.ts";
import { encode, errorResponse } from "./messages.ts";
import type { Effect, PostgresPlan, SessionId, Startup } from "./protocol.ts";
import { connectionsMax, port } from "./server/settings.ts";
import { parseDuration } from "./sql/timeouts.ts";

/** The default of Linux. */
const keepAliveDefault = 7_200 * second;

/** Decides whether a fault hits a connection of this host. */
export type FaultOracle = (fault: DatabaseFault, caller: string) => boolean;

/** One start of the simulated host. It joins simulated connections to sessions of the real server. */
export class Listener {
  private readonly guest: Guest;
  private readonly link: Link;
  private readonly plan: PostgresPlan;
  private readonly occurs: FaultOracle;
  private readonly sessions = new Set<SessionId>();
  /** Commits that wait for the disk. One sync serves all that arrived before it began. */
  private readonly commits: SessionId[] = [];
  isStopping = false;

  constructor(guest: Guest, link: Link, plan: PostgresPlan, occurs: FaultOracle) {
    this.guest = guest;
    this.link = link;
    this.plan = plan;
    this.occurs = occurs;
    const keepAlive = parseDuration(plan.settings["tcp_keepalives_idle"] ?? "0", "s") || keepAliveDefault;
    const server = guest.builtin<typeof import("node:net")>("net").createServer((tcp) => {
      tcp.setKeepAlive(true, keepAlive / millisecond);
      handshake(guest, tcp, {
        started: (socket, startup, rest) => this.accept(tcp, socket, startup, rest),
        canceled: (session) => link.send({ type: "cancel", session }),
      });
    });
    server.listen(Number(plan.settings["port"] ?? port));
    guest.process.on("SIGTERM", () => {
      server.close();
      this.terminateSessions();
      guest.later(millisecond, () => guest.process.exit(0));
    });
  }

  terminateSessions(): void {
    this.isStopping = true;
    this.link.send({ type: "terminate", sessions: [...this.sessions] });
  }

  /** @param socket `tcp`, or the TLS socket over it. */
  private accept(tcp: Socket, socket: Socket, startup: Startup, rest: Buffer): void {
    const { guest, link } = this;
    if (this.isStopping) return void socket.destroy();
    const log = StatementLog.accepted(guest.host, tcp);
    if (
      this.sessions.size >= connectionsMax(this.plan) ||
      this.occurs("postgres.tooManyConnections", log.host)
    ) {
      log.failed(log.begin("(connect)"), `FATAL ${tooManyConnections.C}: ${tooManyConnections.M}`);
      return void socket.end(encode([errorResponse("FATAL", tooManyConnections)]));
    }
    let statement: Statement | undefined;
    let timer: Timer | undefined;
    const act = (effect: Effect): void => {
      if (effect.type === "sync" && this.commits.push(session) === 1) this.sync();
      else if (effect.type === "closed") socket.end();
      else if (effect.type === "output" && socket.writable && !tcp.destroyed) {
        if (effect.hasCommitted && this.occurs("postgres.resetAfterCommit", log.host)) tcp.resetAndDestroy();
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
    link.open(session, startup);
    if (rest.length > 0) receive(rest);
  }

  /** The simulated disk holds no data, and only determines how long a commit takes. Its errors are ignored. */
  private sync(): void {
    const { commits } = this;
    const count = commits.length;
    this.guest.builtin<typeof import("node:fs")>("fs").writeFile("wal", "x", { flush: true }, () => {
      for (const session of commits.splice(0, count)) this.link.send({ type: "synced", session });
      if (commits.length > 0) this.sync();
    });
  }
}
