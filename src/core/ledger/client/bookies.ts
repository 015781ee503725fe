import { sharedCall } from "../../base/shared-call.ts";
import { type Call, runTask, type Task, wait } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import type { Events } from "../../io/events.ts";
import type { Random } from "../../io/random.ts";
import { ServerHealth } from "../../io/server-health.ts";
import type { WireNetwork } from "../../io/wire.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { writableBookieIds } from "../metadata/registration.ts";
import type { OutgoingRequest } from "../protocol/frames.ts";
import { BookieIdentities, type IdentityPorts } from "./bookie-identities.ts";
import { BookieLink, type ResponseHandler } from "./bookie-link.ts";
import type { LedgerClientLimits } from "./limits.ts";
import { chooseBookies } from "./placement.ts";
import { Replacements } from "./replacements.ts";

export interface LedgerPorts extends IdentityPorts {
  readonly random: Random;
  readonly network: WireNetwork;
  readonly events?: Events | undefined;
  /**
   * Called whenever a bookie fails to respond or fails a request. It is replaced if another bookie is
   * available.
   */
  readonly suspected?: (bookie: BookieId) => void;
}

/** A client's connections to bookies, and what it knows of their health. */
export class Bookies {
  readonly replacements: Replacements;
  readonly identities: BookieIdentities;
  private readonly ports: LedgerPorts;
  private readonly listWritable: Call<readonly BookieId[]>;
  private readonly limits: LedgerClientLimits;
  private readonly links = new Map<BookieId, BookieLink>();
  private readonly suspects: ServerHealth<BookieId>;
  /** The suspects, and those that were slow to answer a read. */
  private readonly slow: ServerHealth<BookieId>;
  private draws = 0;
  private isStopped = false;

  constructor(ports: LedgerPorts, root: string, limits: LedgerClientLimits) {
    this.ports = ports;
    this.listWritable = sharedCall((done) =>
      runTask(writableBookieIds(ports.metadata, root), (error, ids) => done(error, ids ?? [])),
    );
    this.limits = limits;
    this.suspects = new ServerHealth(ports.clock, { memory: limits.suspicionTime });
    this.slow = new ServerHealth(ports.clock, { memory: limits.suspicionTime });
    this.identities = new BookieIdentities(ports, root);
    this.replacements = new Replacements(ports, ports.metadata, root);
  }

  /** @param onResponse is called once, asynchronously. */
  sendRequest(
    bookie: BookieId,
    request: OutgoingRequest,
    timeout: Micros,
    onResponse: ResponseHandler,
  ): void {
    if (this.isStopped) return this.ports.clock.soon(() => onResponse(undefined));
    (this.links.get(bookie) ?? this.createLink(bookie)).sendRequest(request, timeout, onResponse);
  }

  private createLink(bookie: BookieId): BookieLink {
    const link = new BookieLink(this.ports, {
      idleMax: this.limits.linkIdleMax,
      resolve: (done) => this.identities.resolve(bookie, done),
      verify: (candidate) => this.identities.verify(bookie, candidate),
      unanswered: () => this.suspect(bookie),
    });
    this.links.set(bookie, link);
    return link;
  }

  /** The size of a ledger's adds that wait for room on the connection to a bookie. */
  queuedBytes(bookie: BookieId, ledgerId: bigint): number {
    return this.links.get(bookie)?.queuedBytes(ledgerId) ?? 0;
  }

  /** A ledger's share of the largest window among these bookies; Infinity if none has been contacted yet. */
  shareBytes(bookies: readonly BookieId[]): number {
    let bytes = 0;
    for (const bookie of bookies) bytes = Math.max(bytes, this.links.get(bookie)?.shareBytes ?? 0);
    return bytes || Number.POSITIVE_INFINITY;
  }

  /** Those adds complete without a response, and are never sent. */
  withdrawAdds(bookie: BookieId, ledgerId: bigint): void {
    this.links.get(bookie)?.withdrawAdds(ledgerId);
  }

  /** When a read last returned an entry from a bookie. */
  entryReadAt(bookie: BookieId): Micros {
    return this.links.get(bookie)?.entryReadAt ?? Number.NEGATIVE_INFINITY;
  }

  /** Identifies the current connection to a bookie. On another one, the bookie may have restarted. */
  connectionTo(bookie: BookieId): number | undefined {
    return this.links.get(bookie)?.connection;
  }

  /** Avoids the bookie for a while, if there are alternatives. */
  suspect(bookie: BookieId): void {
    this.noteSlow(bookie);
    this.suspects.failed(bookie);
    if (!this.isStopped) this.ports.suspected?.(bookie);
  }

  /** Reads prefer other bookies for a while. */
  noteSlow(bookie: BookieId): void {
    this.slow.failed(bookie);
  }

  /** Moves the slow ones to the end. The latest is last, because the others have had time to recover. */
  inReadOrder(bookies: readonly BookieId[]): readonly BookieId[] {
    return this.slow.order(bookies);
  }

  isSuspect(bookie: BookieId): boolean {
    return this.suspects.hasFailed(bookie);
  }

  /**
   * Picks writable bookies.
   * @param excluded bookies that must not be picked.
   * @param beside the other members of the ensemble. Bookies on different hosts are preferred.
   * @throws LedgerFault not-enough-bookies
   */
  *pick(
    count: number,
    excluded: ReadonlySet<BookieId>,
    beside: readonly BookieId[],
  ): Task<readonly BookieId[]> {
    const writable = yield* wait(this.listWritable);
    yield* this.identities.registrations.update();
    const candidates = writable.filter((id) => !excluded.has(id));
    if (candidates.length < count) {
      const others = excluded.size === 0 ? "" : `, excluding ${excluded.size} that failed or are in use`;
      throw new LedgerFault(
        "not-enough-bookies",
        `${count} bookies are needed, but only ${candidates.length} are writable${others}`,
      );
    }
    return this.choose(candidates, count, beside);
  }

  /** Like `pick`, among these candidates. */
  choose(candidates: readonly BookieId[], count: number, beside: readonly BookieId[]): readonly BookieId[] {
    const nextRandom = (): number => this.ports.random.draw("ledger.placement", this.draws++);
    const addressOf = (id: BookieId): string | undefined => this.identities.registrations.addressOf(id);
    return chooseBookies(candidates, {
      count,
      beside,
      isSuspect: (id) => this.isSuspect(id),
      addressOf,
      nextRandom,
    });
  }

  get isClosed(): boolean {
    return this.isStopped;
  }

  /** Closes all connections. Pending and future requests complete without a response. */
  close(): void {
    this.isStopped = true;
    for (const link of this.links.values()) link.close();
    this.links.clear();
    this.identities.close();
  }
}
