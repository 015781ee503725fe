import { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import { type Task, wait } from "../../../base/task.ts";
import { type Disk, removeFile } from "../../../io/disk.ts";
import { replaceFile } from "../../../io/replace-file.ts";
import { isSealed, readWholeFile, sealed } from "../../../io/small-file.ts";
import { getId, putId } from "../store/ledger-state.ts";
import { ledgerFiles } from "./directories.ts";

/** "QLBL" */
const magic = 0x51_4c_42_4c;
const version = 1;
/** The content of the file `refilled` while ledgers are in limbo. It reveals the loss of their list. */
const pending = "pending";

/**
 * What a wiped or salvaged bookie may have lost of a ledger:
 * - `entries`: it stored earlier fragments, and the writer has moved on.
 * - `fence`: it may also have acknowledged the last entries, or have promised a recovery to reject the writer.
 */
export type Loss = "entries" | "fence";

/**
 * The ledgers in limbo: those of which this bookie may have lost data, and that are not repaired yet. The bookie
 * never reports that an entry of such a ledger does not exist, because a recovery would take that as proof that the
 * entry was not acknowledged. If it may have lost a fence, it also rejects the writer.
 *
 * The list is kept in the file `returning`. Any other content of that file starts the rejoin again, and so does
 * any content at all for versions that have no limbo.
 */
export class Limbo {
  private readonly disk: Disk;
  private readonly directory: string;
  private ledgers: Map<bigint, Loss> = new Map();
  private savedCount = 0;

  constructor(disk: Disk, directory: string) {
    this.disk = disk;
    this.directory = directory;
  }

  get all(): ReadonlyMap<bigint, Loss> {
    return this.ledgers;
  }

  /** @returns false if the bookie has yet to find out which ledgers it may have lost. */
  *load(): Task<boolean> {
    const bytes = yield* this.read(ledgerFiles.returning);
    if (bytes === undefined)
      return new TextDecoder().decode(yield* this.read(ledgerFiles.refilled)) !== pending;
    const ledgers = decode(bytes);
    this.ledgers = ledgers ?? new Map();
    this.savedCount = this.ledgers.size;
    return ledgers !== undefined;
  }

  /** Durably records that the bookie has lost data, before it knows of which ledgers. */
  *beginRejoin(): Task<void> {
    yield* replaceFile(this.disk, this.directory, ledgerFiles.returning, new Uint8Array(0));
  }

  /** Completes the rejoin. */
  *enter(ledgers: Map<bigint, Loss>): Task<void> {
    this.ledgers = ledgers;
    if (ledgers.size > 0)
      yield* replaceFile(this.disk, this.directory, ledgerFiles.refilled, new TextEncoder().encode(pending));
    yield* this.write();
  }

  /** Call once the ledger is deleted, or once the bookie durably has its entries and any fence that it needs. */
  release(ledgerId: bigint): void {
    this.ledgers.delete(ledgerId);
  }

  /** Until it is saved, a restart puts the released ledgers back in limbo. */
  *save(): Task<void> {
    if (this.ledgers.size !== this.savedCount) yield* this.write();
  }

  private *write(): Task<void> {
    const { disk, directory } = this;
    const { size } = this.ledgers;
    if (size > 0) yield* replaceFile(disk, directory, ledgerFiles.returning, encode(this.ledgers));
    else
      for (const name of [ledgerFiles.refilled, ledgerFiles.returning]) {
        yield* removeFile(disk, `${directory}/${name}`);
        yield* wait<void>((done) => disk.syncDirectory(directory, done));
      }
    this.savedCount = size;
  }

  private read(name: string): Task<Uint8Array | undefined> {
    return readWholeFile(this.disk, `${this.directory}/${name}`);
  }
}

function encode(ledgers: ReadonlyMap<bigint, Loss>): Uint8Array {
  const w = new ByteWriter();
  w.u32(magic).u32(version).u32(ledgers.size);
  for (const [ledgerId, loss] of ledgers) {
    putId(w, ledgerId);
    w.u8(loss === "fence" ? 1 : 0);
  }
  return sealed(w.u32(0).finish());
}

function decode(bytes: Uint8Array): Map<bigint, Loss> | undefined {
  if (bytes.length < 16 || !isSealed(bytes)) return undefined;
  const r = new ByteReader(bytes);
  if (r.u32() !== magic || r.u32() !== version) return undefined;
  return new Map(Array.from({ length: r.u32() }, () => [getId(r), r.u8() === 1 ? "fence" : "entries"]));
}
