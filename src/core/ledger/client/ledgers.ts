import { sameBytes } from "../../base/bytes.ts";
import { type Done, runTask, type Task } from "../../base/task.ts";
import { isMetadataFault, type MetadataOperation } from "../../io/metadata.ts";
import { withRetries } from "../../io/metadata-retries.ts";
import { ledgerEvent } from "../events.ts";
import { LedgerFault } from "../fault.ts";
import { readLayout } from "../metadata/cluster.ts";
import type { BookieId, LedgerMetadata } from "../metadata/ledger-metadata.ts";
import { ledgerIdMax } from "../metadata/ledger-path.ts";
import {
  isUnmetCondition,
  LedgerStore,
  usedIdFault,
  type VersionedMetadata,
} from "../metadata/ledger-store.ts";
import { checkOfWritable } from "../metadata/registration.ts";
import { refuseUnfinishedRestore } from "../metadata/restore-marker.ts";
import { type DigestType, digestOf, masterKeyOf } from "../protocol/digest.ts";
import { readAttendance } from "./absent-bookies.ts";
import { Bookies, type LedgerPorts } from "./bookies.ts";
import { type ClientContext, isClosed, type LedgerKeys, ledgerFaultOf, writeFaultOf } from "./context.ts";
import { LedgerReader } from "./ledger-reader.ts";
import { LedgerWriter } from "./ledger-writer.ts";
import {
  defaultLedgerClientLimits,
  type LedgerClientLimits,
  urgentReadDelay,
  writeQuorumMax,
} from "./limits.ts";
import { arrangeEnsemble } from "./placement.ts";
import { recoverLedger } from "./recovery.ts";

export interface CreateLedger {
  readonly ensembleSize: number;
  readonly writeQuorumSize: number;
  readonly ackQuorumSize: number;
  readonly digestType: DigestType;
  readonly password: Uint8Array;
  readonly customMetadata: ReadonlyMap<string, Uint8Array>;
  /** If omitted, the cluster allocates an id. */
  readonly ledgerId?: bigint | undefined;
  /** `ledgerId` comes from `newId`, and has not been passed to `create` before. */
  readonly isAllocated?: boolean;
  readonly ownEntryIds: boolean;
  readonly deferredSync: boolean;
  /**
   * If too few bookies are writable, fill the ensemble with absent or read-only ones, as long as every entry can
   * reach an ack quorum. The ledger is under-replicated until they return or are replaced.
   */
  readonly allowsAbsentBookies?: boolean;
}

interface Ensemble {
  readonly bookies: readonly BookieId[];
  /** Those of them that are not registered. */
  readonly absent: readonly BookieId[];
}

export interface OpenLedger {
  readonly password: Uint8Array;
  /** Fence the writer and close the ledger. Otherwise the writer may continue. */
  readonly recover: boolean;
  /** See `ReaderOptions`. */
  readonly isBrief?: boolean;
  /** Writers wait for this reader's few reads, so it asks another bookie after `urgentReadDelay`. */
  readonly isUrgent?: boolean;
  /** Start with this last add confirmed, instead of asking the bookies. Each of them responds with a whole entry. */
  readonly knownLac?: number;
}

export interface LedgersOptions {
  /** The root znode of all ledgers. */
  readonly root: string;
  readonly limits?: Partial<LedgerClientLimits> | undefined;
}

/** Maximum number of ids that a create tries. Clients that do not reserve the ids that they choose may have taken some. */
const idAttemptsMax = 100;

/** The ledgers of one cluster: a client of its bookies and its metadata. */
export class Ledgers {
  readonly limits: LedgerClientLimits;
  private readonly ports: LedgerPorts;
  private readonly root: string;
  readonly bookies: Bookies;
  private context: ClientContext | undefined;
  private tokens = 0;
  private isClosed = false;

  constructor(ports: LedgerPorts, { root, limits }: LedgersOptions) {
    this.ports = ports;
    this.root = root;
    this.limits = { ...defaultLedgerClientLimits, ...limits };
    this.bookies = new Bookies(ports, root, this.limits);
  }

  /** Reads the cluster's ledger layout on first use. */
  *begin(): Task<ClientContext> {
    if (this.isClosed) throw new LedgerFault("client-closed", "the client was closed");
    if (this.context !== undefined) return this.context;
    const { clock, metadata, events } = this.ports;
    let store: LedgerStore;
    try {
      store = new LedgerStore(
        metadata,
        this.root,
        yield* withRetries(metadata, () => readLayout(metadata, this.root)),
      );
      yield* withRetries(metadata, () => this.bookies.identities.prepare());
      yield* refuseUnfinishedRestore(metadata, this.root);
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      if (code === "no-node")
        throw new LedgerFault("bad-metadata", `there is no BookKeeper cluster at ${this.root}`, error);
      const isUnknown = code === "wrong-version";
      throw new LedgerFault(isUnknown ? "bad-metadata" : "metadata-unavailable", message, error);
    }
    this.context ??= { clock, bookies: this.bookies, store, limits: this.limits, writers: new Set(), events };
    return this.context;
  }

  create(options: CreateLedger, done: Done<LedgerWriter>): void {
    runTask(this.createLedger(options), (error, writer) => done(error, writer as LedgerWriter));
  }

  /** Allocates an id for `create`, for callers that need it before the ledger exists. */
  newId(done: Done<bigint>): void {
    runTask(this.allocateId(), (error, id) => done(error, id as bigint));
  }

  private *allocateId(): Task<bigint> {
    const { store } = yield* this.begin();
    try {
      return yield* store.newId();
    } catch (error) {
      throw ledgerFaultOf(-1n, error);
    }
  }

  private *createLedger(options: CreateLedger): Task<LedgerWriter> {
    const flaw = flawOf(options);
    if (flaw !== undefined) throw new LedgerFault("bad-arguments", flaw);
    const context = yield* this.begin();
    for (let collisions = 0; ;) {
      try {
        const writer = yield* this.tryCreate(context, options);
        if (writer !== undefined) return writer;
      } catch (error) {
        const isTaken = error instanceof LedgerFault && error.code === "ledger-exists";
        if (!isTaken || options.ledgerId !== undefined || ++collisions === idAttemptsMax) throw error;
      }
    }
  }

  /** @returns undefined if a bookie that it has picked is no longer writable. */
  private *tryCreate(context: ClientContext, options: CreateLedger): Task<LedgerWriter | undefined> {
    const { store } = context;
    const { ensembleSize, writeQuorumSize, ackQuorumSize, digestType, password, customMetadata } = options;
    const conditions: MetadataOperation[] = [];
    let ensemble: Ensemble;
    let ledgerId: bigint;
    try {
      ensemble = yield* withRetries(store.port, () => this.pickEnsemble(options));
      ledgerId = options.ledgerId ?? (yield* store.newId());
      if (options.ledgerId !== undefined && options.isAllocated !== true)
        conditions.push(yield* store.chooseId(ledgerId));
    } catch (error) {
      throw ledgerFaultOf(options.ledgerId ?? -1n, error);
    }
    const { bookies, absent } = ensemble;
    // An absent bookie receives entries only if it is picked again, after the ledger has named it.
    for (const id of bookies) if (!absent.includes(id)) conditions.push(checkOfWritable(store.root, id));
    const metadata: LedgerMetadata = {
      formatVersion: 3,
      ensembleSize,
      writeQuorumSize,
      ackQuorumSize,
      state: "OPEN",
      lastEntryId: -1,
      length: 0,
      fragments: [{ firstEntryId: 0, bookies }],
      digestType,
      password,
      customMetadata,
      creationToken: this.token(),
    };
    let created: VersionedMetadata;
    try {
      created = yield* store.create(ledgerId, metadata, conditions);
    } catch (error) {
      if (isUnmetCondition(error)) return undefined;
      if (isMetadataFault(error, "bad-version")) throw usedIdFault(ledgerId);
      throw writeFaultOf(ledgerId, error, `ledger ${ledgerId} may have been created`);
    }
    context.events?.emit(
      ledgerEvent("creates", ledgerId, { ensemble: bookies.join(" "), writeQuorumSize, ackQuorumSize }),
    );
    const { ownEntryIds, deferredSync } = options;
    const keys = keysOf(ledgerId, digestType, password);
    return new LedgerWriter(context, keys, created, { ownEntryIds, deferredSync, absent });
  }

  private *pickEnsemble(options: CreateLedger): Task<Ensemble> {
    const { ensembleSize, ackQuorumSize } = options;
    try {
      return { bookies: yield* this.bookies.pick(ensembleSize, new Set(), []), absent: [] };
    } catch (error) {
      const isShortage = error instanceof LedgerFault && error.code === "not-enough-bookies";
      if (!isShortage || options.allowsAbsentBookies !== true) throw error;
    }
    const { writable, absent: candidates } = yield* readAttendance(this.ports.metadata, this.root);
    const present = this.bookies.choose(writable, Math.min(ensembleSize, writable.length), []);
    const missing = ensembleSize - present.length;
    const shortage = `${ensembleSize} bookies are needed, but only ${writable.length} are writable`;
    if (candidates.length < missing) throw new LedgerFault("not-enough-bookies", shortage);
    const absent = this.bookies.choose(candidates, missing, present);
    const bookies = arrangeEnsemble(options, present, absent);
    if (bookies !== undefined) return { bookies, absent };
    const why = `too few for every entry to reach an ack quorum of ${ackQuorumSize}`;
    throw new LedgerFault("not-enough-bookies", `${shortage}: ${why}`);
  }

  /** 63 random bits. */
  private token(): bigint {
    const draw = (): bigint => BigInt(this.ports.random.draw("ledger.token", this.tokens++));
    return ((draw() << 32n) | draw()) >> 1n;
  }

  open(ledgerId: bigint, options: OpenLedger, done: Done<LedgerReader>): void {
    runTask(this.openLedger(ledgerId, options), (error, reader) => done(error, reader as LedgerReader));
  }

  private *openLedger(
    ledgerId: bigint,
    { password, recover, isBrief = false, isUrgent = false, knownLac }: OpenLedger,
  ): Task<LedgerReader> {
    const shared = yield* this.begin();
    const context = isUrgent
      ? { ...shared, limits: { ...this.limits, speculativeReadDelay: urgentReadDelay } }
      : shared;
    let current: VersionedMetadata;
    try {
      current = yield* context.store.read(ledgerId);
    } catch (error) {
      throw ledgerFaultOf(ledgerId, error);
    }
    const { metadata } = current;
    if (metadata.password !== undefined && !sameBytes(metadata.password, password))
      throw new LedgerFault("wrong-password", `wrong password for ledger ${ledgerId}`);
    const keys = keysOf(ledgerId, metadata.digestType ?? "CRC32", password);
    if (recover && !isClosed(metadata)) current = yield* recoverLedger(context, keys, current);
    const reader = new LedgerReader(context, keys, current, { isBrief, confirmed: knownLac ?? -1 });
    if (knownLac === undefined && !isClosed(current.metadata)) yield* reader.readLastAddConfirmed();
    return reader;
  }

  /** Contacts no bookie. @returns undefined if the ledger does not exist. */
  *metadataOf(ledgerId: bigint): Task<LedgerMetadata | undefined> {
    const { store } = yield* this.begin();
    try {
      return (yield* store.find(ledgerId))?.metadata;
    } catch (error) {
      throw ledgerFaultOf(ledgerId, error);
    }
  }

  /** @param done receives whether the ledger existed. Bookies reclaim its disk space later. */
  remove(ledgerId: bigint, done: Done<boolean>): void {
    runTask(this.removeLedger(ledgerId), (error, existed) => done(error, existed as boolean));
  }

  private *removeLedger(ledgerId: bigint): Task<boolean> {
    const { store } = yield* this.begin();
    // If a response is lost, the retry finds no ledger and cannot determine whether it existed.
    let existed: boolean;
    try {
      existed = yield* store.prepareRemoval(ledgerId);
    } catch (error) {
      throw ledgerFaultOf(ledgerId, error);
    }
    try {
      return (yield* store.remove(ledgerId)) || existed;
    } catch (error) {
      throw writeFaultOf(ledgerId, error, `ledger ${ledgerId} may have been deleted`);
    }
  }

  /** Fails all pending calls and closes all bookie connections. Ledgers that are being written stay open. */
  close(): void {
    this.isClosed = true;
    const fault = new LedgerFault("client-closed", "the client was closed");
    for (const writer of this.context?.writers ?? []) writer.abandon(fault);
    this.bookies.close();
  }
}

function keysOf(ledgerId: bigint, digestType: DigestType, password: Uint8Array): LedgerKeys {
  return { ledgerId, digest: digestOf(digestType, password), masterKey: masterKeyOf(password) };
}

function flawOf(options: CreateLedger): string | undefined {
  const { ensembleSize, writeQuorumSize, ackQuorumSize, ledgerId } = options;
  const sizes = [ensembleSize, writeQuorumSize, ackQuorumSize];
  const isOrdered = ensembleSize >= writeQuorumSize && writeQuorumSize >= ackQuorumSize;
  if (!sizes.every(Number.isSafeInteger) || !isOrdered || ackQuorumSize < 1)
    return `ensemble size ${ensembleSize}, write quorum ${writeQuorumSize} and ack quorum ${ackQuorumSize} must be integers with ensemble size >= write quorum >= ack quorum >= 1`;
  if (writeQuorumSize > writeQuorumMax)
    return `the write quorum is ${writeQuorumSize}; the limit is ${writeQuorumMax}`;
  if (ledgerId !== undefined && (ledgerId < 0n || ledgerId > ledgerIdMax))
    return `ledger id ${ledgerId} is out of range`;
  return undefined;
}
