import type { Task } from "../../base/task.ts";
import { runTask } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Events } from "../../io/events.ts";
import type { Metadata } from "../../io/metadata.ts";
import type { Random } from "../../io/random.ts";
import type { WireNetwork } from "../../io/wire.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds, readBookie } from "../metadata/registration.ts";
import type { OutgoingRequest } from "../protocol/frames.ts";
import type { ResponseHandler } from "./bookie-link.ts";
import { BookieLink } from "./bookie-link.ts";
import type { LedgerClientLimits } from "./limits.ts";
import { chooseBookies } from "./placement.ts";
import { Replacements } from "./replacements.ts";

export interface LedgerPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: WireNetwork;
  readonly metadata: Metadata;
  readonly events?: Events | undefined;
  /**
   * Called whenever a bookie fails to respond or fails a request. It is replaced if another bookie is
   * available.
   */
  readonly suspected?: (bookie: BookieId) => void;
}

/** Timeout for looking up a bookie's address in the metadata. */
const resolveTimeout: Micros = second;

/** Registrations and ledgers are written by others, and the network throws on an address that is not `host:port`. */
function isAddress(text: string): boolean {
  const port = /^\[?[^\s\p{Cc}/[\]]{1,255}\]?:(\d{1,5})$/u.exec(text)?.[1];
  return port !== undefined && Number(port) <= 65_535;
}

/** A client's connections to bookies, and what it knows of their health. */
export class Bookies {
  readonly replacements: Replacements;
  private readonly ports: LedgerPorts;
  private readonly root: string;
  private readonly limits: LedgerClientLimits;
  private readonly links = new Map<BookieId, BookieLink>();
  /** Last known addresses, used while the metadata is unavailable. */
  private readonly addresses = new Map<BookieId, string>();
  private readonly suspectedAt = new Map<BookieId, Micros>();
  private draws = 0;
  private isStopped = false;

  constructor(ports: LedgerPorts, root: string, limits: LedgerClientLimits) {
    this.ports = ports;
    this.root = root;
    this.limits = limits;
    this.replacements = new Replacements(ports.clock, ports.metadata, root);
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
      resolve: (done) => this.resolve(bookie, done),
      unanswered: () => this.suspect(bookie),
    });
    this.links.set(bookie, link);
    return link;
  }

  /**
   * Resolves a bookie's address for each new connection, because the bookie may restart at another one. A
   * bookie can still be serving while the metadata is unavailable or no longer lists it. Then use its last
   * known address, or its id, which is usually an address.
   */
  private resolve(bookie: BookieId, done: (address: string | undefined) => void): void {
    const { clock, metadata } = this.ports;
    const last = (): string | undefined =>
      this.addresses.get(bookie) ?? (isAddress(bookie) ? bookie : undefined);
    let isOpen = true;
    const end = (): void => {
      if (isOpen) done(last());
      isOpen = false;
      timer.cancel();
    };
    const timer = clock.at(clock.monotonic() + resolveTimeout, end);
    runTask(readBookie(metadata, this.root, bookie), (_, found) => {
      if (found !== undefined && isAddress(found.address)) this.addresses.set(bookie, found.address);
      end();
    });
  }

  /** Identifies the current connection to a bookie. On another one, the bookie may have restarted. */
  connectionTo(bookie: BookieId): number | undefined {
    return this.links.get(bookie)?.connection;
  }

  /** Avoids the bookie for a while, if there are alternatives. */
  suspect(bookie: BookieId): void {
    this.suspectedAt.set(bookie, this.ports.clock.monotonic());
    if (!this.isStopped) this.ports.suspected?.(bookie);
  }

  isSuspect(bookie: BookieId): boolean {
    const since = this.suspectedAt.get(bookie);
    if (since === undefined) return false;
    if (this.ports.clock.monotonic() - since < this.limits.suspicionTime) return true;
    this.suspectedAt.delete(bookie);
    return false;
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
    const { writable } = yield* bookieIds(this.ports.metadata, this.root);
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
    return chooseBookies(candidates, { count, beside, isSuspect: (id) => this.isSuspect(id), nextRandom });
  }

  get isClosed(): boolean {
    return this.isStopped;
  }

  /** Closes all connections. Pending and future requests complete without a response. */
  close(): void {
    this.isStopped = true;
    for (const link of this.links.values()) link.close();
    this.links.clear();
  }
}
