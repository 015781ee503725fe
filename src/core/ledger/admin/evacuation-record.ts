import { pageSize } from "../../base/page-size.ts";
import type { Task } from "../../base/task.ts";
import { anyVersion, type Znode } from "../../io/metadata.ts";
import { LedgerFault } from "../fault.ts";
import { createBelow } from "../metadata/ledger-ids.ts";
import type { BookieId, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import type { LedgerStore } from "../metadata/ledger-store.ts";
import { unlessMissing } from "../metadata/unless-missing.ts";

/** A line has at most 48 bytes. */
const linesPerZnodeMax = 4_096;
const formatVersion = "1";

/** A position in the ensemble of one fragment. */
export interface Position {
  readonly firstEntryId: number;
  readonly index: number;
}

/**
 * The positions that a bookie held while it was being evacuated. Once another bookie has taken one over, the ledger's
 * metadata no longer shows that. So they are stored before they are moved, and a command that is repeated still
 * verifies them.
 *
 * Each child of `underreplication/evacuations/BOOKIE` has a line with the format version, and then lines of the form
 * `ledgerId firstEntryId index`.
 */
export class EvacuationRecord {
  readonly positions: Map<bigint, Position[]> = new Map();
  private readonly store: LedgerStore;
  private readonly bookie: BookieId;
  private readonly directory: string;
  /** The znodes that this command has read or written. */
  private readonly paths: string[] = [];

  private constructor(store: LedgerStore, bookie: BookieId) {
    this.store = store;
    this.bookie = bookie;
    this.directory = `underreplication/evacuations/${bookie}`;
  }

  /** @throws LedgerFault bad-metadata */
  static *load(store: LedgerStore, bookie: BookieId): Task<EvacuationRecord> {
    const { port, root } = store;
    const record = new EvacuationRecord(store, bookie);
    const parent = `${root}/${record.directory}`;
    for (const name of (yield* unlessMissing<readonly string[]>((done) => port.children(parent, done))) ??
      []) {
      const path = `${parent}/${name}`;
      const znode = yield* unlessMissing<Znode>((done) => port.get(path, done));
      if (znode !== undefined) record.parse(path, new TextDecoder().decode(znode.data));
    }
    return record;
  }

  private parse(path: string, text: string): void {
    const [version, ...lines] = text.trim().split(/\r?\n/);
    if (version !== formatVersion || !lines.every((line) => /^\d{1,19} \d{1,16} \d{1,9}$/.test(line))) {
      const remedy = "Check the copies with `bkshell listunderreplicated`, and then delete that znode";
      throw new LedgerFault("bad-metadata", `${path} is corrupt, or from a later version. ${remedy}`);
    }
    for (const [ledgerId = "", firstEntryId, index] of lines.map((line) => line.split(" ")))
      this.note(BigInt(ledgerId), { firstEntryId: Number(firstEntryId), index: Number(index) });
    this.paths.push(path);
  }

  /** @returns whether the position is new. */
  private note(ledgerId: bigint, position: Position): boolean {
    const known = this.positions.get(ledgerId) ?? [];
    if (
      known.some(
        ({ firstEntryId, index }) => firstEntryId === position.firstEntryId && index === position.index,
      )
    )
      return false;
    known.push(position);
    this.positions.set(ledgerId, known);
    return true;
  }

  /** Stores the bookie's positions in these ledgers. */
  *add(ledgers: Iterable<readonly [bigint, LedgerMetadata | string]>): Task<void> {
    const lines: string[] = [];
    for (const [ledgerId, metadata] of ledgers)
      for (const { firstEntryId, bookies } of typeof metadata === "string" ? [] : metadata.fragments) {
        const index = bookies.indexOf(this.bookie);
        if (index >= 0 && this.note(ledgerId, { firstEntryId, index }))
          lines.push(`${ledgerId} ${firstEntryId} ${index}`);
        if (lines.length === pageSize(linesPerZnodeMax)) yield* this.write(lines.splice(0));
      }
    if (lines.length > 0) yield* this.write(lines);
  }

  private *write(lines: readonly string[]): Task<void> {
    const { port, root } = this.store;
    const data = new TextEncoder().encode([formatVersion, ...lines].join("\n"));
    this.paths.push(
      yield* createBelow(port, root, `${this.directory}/positions-`, data, "persistent-sequential"),
    );
  }

  /** Call once every position is verified. */
  *remove(): Task<void> {
    for (const path of this.paths)
      yield* unlessMissing<void>((done) => this.store.port.remove(path, anyVersion, done));
  }
}
