import { type Task, wait } from "../../../../core/base/task.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import { asFault } from "../../../../core/io/faults.ts";
import { pause } from "../../../../core/io/pause.ts";
import type { LedgerReader } from "../../../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { CreateLedger, Ledgers } from "../../../../core/ledger/client/ledgers.ts";
import { type BookieId, namesBookie } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import type { LedgerRegistry } from "../model/ledger-registry.ts";

const retryDelay: Micros = 200 * millisecond;
const entriesPerLedger = 6;
const password = new Uint8Array(0);
/** With a single copy, one lost fence is enough for an acknowledgement. */
const singleCopy: CreateLedger = {
  ensembleSize: 1,
  writeQuorumSize: 1,
  ackQuorumSize: 1,
  digestType: "CRC32C",
  password,
  customMetadata: new Map(),
  ownEntryIds: false,
  deferredSync: false,
};

/** Repeats a task until it ends without a fault. */
export function* retried<T>(clock: Clock, task: () => Task<T>): Task<T> {
  for (; ; yield* pause(clock, retryDelay)) {
    try {
      return yield* task();
    } catch (error) {
      asFault(error);
    }
  }
}

/**
 * Writers that are idle while their ledgers are recovered, and resume later. They learn of the recovery only from
 * their bookie.
 *
 * - `fence-stays`: no append is acknowledged after the recovery.
 */
export class IdleWriters {
  acked = 0;
  private readonly clock: Clock;
  private readonly ledgers: Ledgers;
  private readonly registry: LedgerRegistry;
  private readonly open: LedgerWriter[] = [];
  private fenced: LedgerWriter[] = [];

  constructor(clock: Clock, ledgers: Ledgers, registry: LedgerRegistry) {
    this.clock = clock;
    this.ledgers = ledgers;
    this.registry = registry;
  }

  /** Creates ledgers with a few entries each, until `count` of them are on this bookie. */
  *write(bookie: BookieId, count: number): Task<void> {
    for (let left = count; left > 0; yield* pause(this.clock, retryDelay / 4)) {
      const writer = yield* retried(this.clock, () =>
        wait<LedgerWriter>((done) => this.ledgers.create(singleCopy, done)),
      );
      this.open.push(writer);
      let entries = 0;
      while (entries < entriesPerLedger && (yield* append(writer))) entries += 1;
      this.acked += entries;
      if (entries === entriesPerLedger && namesBookie(writer.metadata, bookie)) left -= 1;
    }
  }

  *recover(): Task<void> {
    for (const writer of this.open.splice(0)) {
      const reader = yield* retried(this.clock, () =>
        wait<LedgerReader>((done) => this.ledgers.open(writer.ledgerId, { password, recover: true }, done)),
      );
      reader.close();
      this.fenced.push(writer);
    }
  }

  /** A refused append ends its writer, so each resumes once. */
  *resume(isSelected: () => boolean = () => true): Task<void> {
    const selected = this.fenced.filter(isSelected);
    this.fenced = this.fenced.filter((writer) => !selected.includes(writer));
    for (const writer of selected)
      if (yield* append(writer))
        this.registry.fail("fence-stays", writer.ledgerId, "acknowledges an append after its recovery");
  }

  *removeLedgers(): Task<void> {
    for (const ledgerId of this.registry.ids)
      yield* retried(this.clock, () => wait<boolean>((done) => this.ledgers.remove(ledgerId, done)));
  }
}

/** @returns whether the entry was acknowledged. */
function* append(writer: LedgerWriter): Task<boolean> {
  try {
    yield* wait<number>((done) => void writer.append(new Uint8Array(16), done));
    return true;
  } catch (error) {
    asFault(error);
    return false;
  }
}
