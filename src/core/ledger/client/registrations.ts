import { LogError } from "../../base/errors.ts";
import { forEachConcurrently, runTask, type Task, wait } from "../../base/task.ts";
import { isMetadataFault, type Metadata, MetadataFault } from "../../io/metadata.ts";
import type { BookieId } from "../metadata/ledger-metadata.ts";
import { addressOf, bookieIds, confirmsIdentity, readRegistration } from "../metadata/registration.ts";

const readsInFlightMax = 64;

interface Registration {
  /** Undefined if neither the registration nor the id is a valid address. */
  readonly address: string | undefined;
  readonly confirms: boolean;
}

/** Registrations and ledgers are written by others, and the network throws on an address that is not `host:port`. */
function validAddress(text: string): string | undefined {
  const port = /^\[?[^\s\p{Cc}/[\]]{1,255}\]?:(\d{1,5})$/u.exec(text)?.[1];
  return port !== undefined && Number(port) <= 65_535 ? text : undefined;
}

/** What a client last read of the bookies' registrations. It stays in effect while the metadata is unreachable. */
export class Registrations {
  /** Whether all registrations have been read at least once. */
  isComplete = false;
  private readonly metadata: Metadata;
  private readonly root: string;
  private readonly changed: () => void;
  private readonly current = new Map<BookieId, Registration>();
  /** Outlives the registration: a bookie that confirms its identity may serve without one. */
  private readonly lastAddresses = new Map<BookieId, string>();
  private readonly watchedPaths = new Set<string>();
  /** The callers of `refresh` that wait for the next read. */
  private waiting: ((fault: MetadataFault | undefined) => void)[] = [];
  private isReading = false;
  /** Counts the changes of the registrations that a watch has reported, and those that a complete read has seen. */
  private readonly changes = { reported: 0, seen: -1 };

  /** @param changed is called when the result of the last `refresh` may be out of date. */
  constructor(metadata: Metadata, root: string, changed: () => void) {
    this.metadata = metadata;
    this.root = root;
    this.changed = changed;
  }

  /** Whether every registered bookie states its identity. */
  get allConfirm(): boolean {
    return [...this.current.values()].every(({ confirms }) => confirms);
  }

  /** Where to look for a bookie: at its last known address, or at its id, which is usually an address. */
  addressOf(bookie: BookieId): string | undefined {
    return this.lastAddresses.get(bookie) ?? validAddress(bookie);
  }

  /** Why a server at `address` that does not state its identity cannot count as `bookie`; undefined if it can. */
  doubtAbout(bookie: BookieId, address: string): string | undefined {
    const registration = this.current.get(bookie);
    if (registration === undefined) return "the bookie is not registered";
    if (registration.address !== address) return "the bookie is registered at another address";
    if (registration.confirms) return "the bookie is registered as one that does";
    for (const [id, other] of this.current)
      if (id !== bookie && other.address?.toLowerCase() === address.toLowerCase())
        return `bookie ${id} is registered at the same address`;
    return undefined;
  }

  /** Reads one registration. @throws MetadataFault */
  *read(bookie: BookieId): Task<void> {
    let registration: Registration = { address: validAddress(bookie), confirms: false };
    try {
      const found = yield* readRegistration(this.metadata, this.root, bookie);
      if (found === undefined) return void this.current.delete(bookie);
      const address = validAddress(addressOf(bookie, found.service)) ?? registration.address;
      registration = { address, confirms: confirmsIdentity(found.service) };
    } catch (error) {
      const isUnreadable = error instanceof LogError || isMetadataFault(error, "not-authorised");
      if (!isUnreadable) throw error;
    }
    this.current.set(bookie, registration);
    if (registration.address !== undefined) this.lastAddresses.set(bookie, registration.address);
  }

  /** Reads all registrations. @param done is called when a read that began after this call has ended or failed. */
  refresh(done: (fault: MetadataFault | undefined) => void): void {
    this.waiting.push(done);
    this.readForWaiting();
  }

  /** Reads all registrations, unless none has changed since. @throws MetadataFault */
  *update(): Task<void> {
    if (this.changes.seen === this.changes.reported) return;
    const fault = yield* wait<MetadataFault | undefined>((done) =>
      this.refresh((found) => done(undefined, found)),
    );
    if (fault !== undefined && fault.code !== "not-authorised") throw fault;
  }

  private readForWaiting(): void {
    const { waiting } = this;
    if (this.isReading || waiting.length === 0) return;
    this.waiting = [];
    this.isReading = true;
    runTask(this.readAll(), (error) => {
      if (error !== undefined && !(error instanceof MetadataFault)) throw error;
      this.isReading = false;
      for (const done of waiting) done(error);
      this.readForWaiting();
    });
  }

  private *readAll(): Task<void> {
    const { reported } = this.changes;
    const { writable, readOnly } = yield* bookieIds({ children: this.watchChildren }, this.root);
    const listed = new Set([...writable, ...readOnly]);
    for (const id of this.current.keys()) if (!listed.has(id)) this.current.delete(id);
    yield* forEachConcurrently([...listed], readsInFlightMax, (id) => this.read(id));
    this.isComplete = true;
    this.changes.seen = reported;
  }

  /** Keeps one watch per path, however often it is read. */
  private readonly watchChildren: Metadata["children"] = (path, done) => {
    if (this.watchedPaths.has(path)) return this.metadata.children(path, done);
    this.watchedPaths.add(path);
    this.metadata.children(
      path,
      (error, names) => {
        if (error !== undefined) this.watchedPaths.delete(path);
        done(error, names);
      },
      () => {
        this.watchedPaths.delete(path);
        this.changes.reported += 1;
        this.changed();
      },
    );
  };
}
