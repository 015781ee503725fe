import type { Effect, Effects, Instant, Reply, ServerEvent, SessionId, Startup } from "./protocol.ts";
import { callThread } from "./thread-call.ts";

/** The simulation's end of a session. */
export interface Peer {
  readonly host: string;
  /** Its name in the statement log. */
  readonly connection: string;
  apply(effect: Effect): void;
}

export type LinkFailure = Extract<Reply, { type: "refused" | "failed" }>;

export interface LinkPorts {
  now(): Instant;
  /** A random 32-bit integer. */
  seed(session: SessionId): number;
  /** The link ignores all later events. */
  failed(failure: LinkFailure, peer: Peer | undefined): void;
}

/** Sends events to one real server, and hands their effects to the peers. */
export class Link {
  readonly peers: Map<SessionId, Peer> = new Map();
  ports: LinkPorts;
  failure: LinkFailure | undefined;
  private readonly server: number;
  private lastSession: SessionId = 1_000;
  private readonly events: ServerEvent[] = [];

  constructor(server: number, ports: LinkPorts) {
    this.server = server;
    this.ports = ports;
  }

  register(peer: Peer): SessionId {
    this.peers.set(++this.lastSession, peer);
    return this.lastSession;
  }

  connectionNames(sessions: readonly SessionId[]): string[] {
    return sessions.map((session) => this.peers.get(session)?.connection ?? "a prepared transaction");
  }

  open(session: SessionId, startup: Startup, address?: string, announces = false): void {
    this.send({ type: "open", session, startup, address, announces, seed: this.ports.seed(session) });
  }

  /** An event that an effect causes is sent after the remaining effects. */
  send(event: ServerEvent): void {
    if (this.failure !== undefined || this.events.push(event) > 1) return;
    for (let next = this.events[0]; next !== undefined; next = this.events[0]) {
      const reply = callThread({ type: "step", server: this.server, event: next, now: this.ports.now() });
      if (reply.type === "refused" || reply.type === "failed") {
        this.failure = reply;
        const session = ("session" in reply && reply.session) || ("session" in next ? next.session : 0);
        return this.ports.failed(reply, this.peers.get(session));
      }
      if (reply.type === "done") this.deliver(reply.effects);
      this.events.shift();
    }
  }

  private deliver(effects: Effects): void {
    for (const [session, effect] of effects) {
      this.peers.get(session)?.apply(effect);
      if (effect.type === "closed") this.peers.delete(session);
    }
  }
}

export function describeFailure(failure: LinkFailure): string {
  return failure.type === "failed" ? failure.message : `${failure.feature} is not simulated`;
}
