import type { Task } from "../../base/task.ts";
import { runTask } from "../../base/task.ts";
import type { Micros } from "../../base/units.ts";
import { second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Metadata } from "../../io/metadata.ts";
import type { Random } from "../../io/random.ts";
import type { WireNetwork } from "../../io/wire.ts";
import { LedgerFault } from "../fault.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { bookieIds, readBookie } from "../metadata/registration.ts";
import type { Question } from "../protocol/frames.ts";
import type { BookieResponse } from "../protocol/response.ts";
import type { Answered } from "./bookie-link.ts";
import { BookieLink } from "./bookie-link.ts";
import type { LedgerClientLimits } from "./limits.ts";
import { placed } from "./placement.ts";

export interface LedgerPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: WireNetwork;
  readonly metadata: Metadata;
  /** Told each time that a bookie does not answer, or does not do what it has to. Others take its place, if there are any. */
  readonly suspected?: (bookie: BookieId) => void;
}

/** How long the metadata may take to say where a bookie is. */
const addressPatience: Micros = second;

/** Registrations and ledgers are written by others, and the network throws on an address that is not `host:port`. */
function isAddress(text: string): boolean {
  const port = /^\[?[^\s\p{Cc}/[\]]{1,255}\]?:(\d{1,5})$/u.exec(text)?.[1];
  return port !== undefined && Number(port) <= 65_535;
}

/** A client's connections to bookies, and what it knows of their health. */
export class Bookies {
  private readonly ports: LedgerPorts;
  private readonly root: string;
  private readonly limits: LedgerClientLimits;
  private readonly links = new Map<BookieId, BookieLink>();
  /** Where bookies were found last, for when the metadata does not answer. */
  private readonly addresses = new Map<BookieId, string>();
  private readonly suspectedAt = new Map<BookieId, Micros>();
  private draws = 0;
  private isOver = false;

  constructor(ports: LedgerPorts, root: string, limits: LedgerClientLimits) {
    this.ports = ports;
    this.root = root;
    this.limits = limits;
  }

  /**
   * @param answered is called once, in a turn of its own.
   * @param part the question's own part of a frame, where several bookies are asked the same.
   */
  ask(bookie: BookieId, question: Question, timeout: Micros, answered: Answered, part?: Uint8Array): void {
    if (this.isOver) return this.ports.clock.soon(() => answered(undefined));
    let link = this.links.get(bookie);
    if (link === undefined) {
      link = new BookieLink(this.ports, this.limits.linkIdleMax, (done) => this.resolve(bookie, done));
      this.links.set(bookie, link);
    }
    const told = (answer: BookieResponse | undefined): void => {
      if (answer === undefined) this.suspect(bookie);
      answered(answer);
    };
    link.ask(question, timeout, told, part);
  }

  /**
   * Finds a bookie's address, anew for each connection: it may come back at another one. A bookie may serve while the
   * metadata does not answer, or does not know it any more; then the last address counts, or the id, which mostly is one.
   */
  private resolve(bookie: BookieId, done: (address: string | undefined) => void): void {
    const { clock, metadata } = this.ports;
    const last = (): string | undefined =>
      this.addresses.get(bookie) ?? (isAddress(bookie) ? bookie : undefined);
    let isOpen = true;
    const end = (): void => {
      if (isOpen) done(last());
      isOpen = false;
      patience.cancel();
    };
    const patience = clock.at(clock.monotonic() + addressPatience, end);
    runTask(readBookie(metadata, this.root, bookie), (_, found) => {
      if (found !== undefined && isAddress(found.address)) this.addresses.set(bookie, found.address);
      end();
    });
  }

  /** Avoids the bookie for a while, where there are others. */
  suspect(bookie: BookieId): void {
    this.suspectedAt.set(bookie, this.ports.clock.monotonic());
    if (!this.isOver) this.ports.suspected?.(bookie);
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
   * @param without bookies that may not be among them.
   * @param beside bookies that they will stand beside: other hosts are preferred.
   * @throws LedgerFault not-enough-bookies
   */
  *pick(
    count: number,
    without: ReadonlySet<BookieId>,
    beside: readonly BookieId[],
  ): Task<readonly BookieId[]> {
    const { writable } = yield* bookieIds(this.ports.metadata, this.root);
    const candidates = writable.filter((id) => !without.has(id));
    if (candidates.length < count) {
      const others = without.size === 0 ? "" : `, without the ${without.size} that failed or are in use`;
      throw new LedgerFault(
        "not-enough-bookies",
        `${count} bookies are needed, and ${candidates.length} can take entries${others}`,
      );
    }
    const draw = (): number => this.ports.random.draw("ledger.placement", this.draws++);
    return placed(candidates, { count, beside, isSuspect: (id) => this.isSuspect(id), draw });
  }

  get isClosed(): boolean {
    return this.isOver;
  }

  /** Ends every connection. Whatever is asked, or was, has no answer. */
  close(): void {
    this.isOver = true;
    for (const link of this.links.values()) link.close();
    this.links.clear();
  }
}
