import { concatBytes } from "../base/bytes.ts";
import type { Micros } from "../base/units.ts";
import { millisecond, second } from "../base/units.ts";
import type { Timer } from "../io/clock.ts";
import type { WireConnection } from "../io/wire.ts";
import { responseCodes } from "./codes.ts";
import type { BrokerContext } from "./context.ts";
import { notLeader } from "./context.ts";
import { withOffsets } from "./message.ts";
import type { Fields } from "./remoting.ts";
import type { Reply } from "./remoting-server.ts";

const waitMax: Micros = 60 * second;
const countMax = 64;

/**
 * The checks of gRPC producers' transactions. A proxy has no account of its own, so it cannot register as a
 * producer. It polls for the checks of a topic instead, with the credentials of the client that will get them.
 */
export class ProxyChecks {
  private readonly context: BrokerContext;
  /** By topic: the offsets of the half messages to check, and the polls that wait for one. */
  private readonly due = new Map<string, Set<number>>();
  private readonly polls = new Map<
    string,
    Map<Reply, { readonly connection: WireConnection; readonly timer: Timer }>
  >();

  constructor(context: BrokerContext) {
    this.context = context;
    context.state.transactions.onDecided = (topic, offset) => this.remove(topic, offset);
  }

  add(topic: string, offset: number): void {
    const known = this.due.get(topic);
    this.due.set(topic, (known ?? new Set<number>()).add(offset));
    // The checks of one turn share a response.
    if (known === undefined) this.context.clock.soon(() => this.wake(topic));
  }

  private remove(topic: string, offset: number): void {
    const due = this.due.get(topic);
    due?.delete(offset);
    if (due?.size === 0) this.due.delete(topic);
  }

  poll(connection: WireConnection, { topic = "", pollTime }: Fields, reply: Reply): void {
    const { clock } = this.context;
    const timer = clock.at(clock.monotonic() + Math.min(waitMax, Number(pollTime) * millisecond), () => {
      this.forget(topic, reply);
      reply({ code: responseCodes.pullNotFound });
    });
    this.polls.set(topic, (this.polls.get(topic) ?? new Map()).set(reply, { connection, timer }));
    this.wake(topic);
  }

  private forget(topic: string, reply: Reply): void {
    const polls = this.polls.get(topic);
    polls?.get(reply)?.timer.cancel();
    polls?.delete(reply);
    if (polls?.size === 0) this.polls.delete(topic);
  }

  /** Serves the newest poll, whose proxy is the most likely to be alive. */
  private wake(topic: string): void {
    const { log, releaseBytesMax } = this.context;
    const offsets: number[] = [];
    for (const offset of this.due.get(topic) ?? []) if (offsets.push(offset) === countMax) break;
    const reply = offsets.length === 0 ? undefined : [...(this.polls.get(topic)?.keys() ?? [])].at(-1);
    if (reply === undefined) return;
    this.forget(topic, reply);
    const locations = offsets.map((offset) => this.context.state.transactions.locate(offset));
    log.readFor(reply, locations, releaseBytesMax, (messages) => {
      const halves = offsets.slice(0, messages.length).flatMap((offset, at) => {
        const half = messages[at];
        this.remove(topic, offset);
        return half === undefined ? [] : [withOffsets(half, 0, offset)];
      });
      reply({ body: concatBytes(halves) });
    });
  }

  gone(closed: WireConnection): void {
    for (const [topic, polls] of this.polls)
      for (const [reply, { connection }] of polls) if (connection === closed) this.forget(topic, reply);
  }

  /** Fails all polls, so that their proxies go to the new leader. */
  close(): void {
    this.due.clear();
    for (const [topic, polls] of this.polls)
      for (const reply of polls.keys()) {
        this.forget(topic, reply);
        reply(notLeader);
      }
  }
}
