import { type Done, wait } from "#core/base/task";
import { EntryStream, type EntryStreamOptions } from "#core/ledger/client/entry-stream";
import type { LedgerReader } from "#core/ledger/client/ledger-reader";
import type { LedgerWriter } from "#core/ledger/client/ledger-writer";
import { type CreateLedger, Ledgers } from "#core/ledger/client/ledgers";
import type { LedgerClientLimits } from "#core/ledger/client/limits";
import { formatCluster } from "#core/ledger/metadata/cluster";
import type { LedgerMetadata } from "#core/ledger/metadata/ledger-metadata";
import { decodeLedgerMetadata } from "#core/ledger/metadata/metadata-codec";
import type { Entry } from "#core/ledger/protocol/entry";
import type { FaultSettings } from "#sim/faults/settings";
import { utf8 } from "./golden.ts";
import { LedgerWorld } from "./ledger-world.ts";
import { MemoryBookie } from "./memory-bookie.ts";

const root = "/ledgers";
export const password = utf8("secret");

/** Bookies, metadata and clients in one simulated world. */
export class LedgerCluster extends LedgerWorld {
  readonly bookies: readonly MemoryBookie[];
  /** Bookies that clients have reported as failing. */
  readonly suspected = new Set<string>();
  private clients = 0;

  constructor(bookies: number, seed = 1, settings: Partial<FaultSettings> = {}) {
    super(seed, settings);
    const metadata = this.metadata(this.machine("admin"));
    this.run(formatCluster(metadata, root, { layout: "hierarchical", instanceId: "i-1" }));
    this.bookies = Array.from({ length: bookies }, (_, at) => new MemoryBookie(this, at + 1));
  }

  client(limits: Partial<LedgerClientLimits> = {}): Ledgers {
    const machine = this.machine(`c${++this.clients}`);
    const ports = {
      clock: this.world.clock(machine),
      random: this.world.randomPort(machine),
      network: this.world.wirePort(machine),
      metadata: this.metadata(machine),
      suspected: (bookie: string): void => void this.suspected.add(bookie),
    };
    return new Ledgers(ports, { root, limits });
  }

  /** Makes a call and lets time pass until it is answered. */
  call<T>(make: (done: Done<T>) => void): T {
    return this.run(wait<T>(make));
  }

  create(client: Ledgers, options: Partial<CreateLedger> = {}): LedgerWriter {
    const all: CreateLedger = {
      ensembleSize: 3,
      writeQuorumSize: 3,
      ackQuorumSize: 2,
      digestType: "CRC32C",
      password,
      customMetadata: new Map(),
      ownEntryIds: false,
      deferredSync: false,
      ...options,
    };
    return this.call((done) => client.create(all, done));
  }

  open(client: Ledgers, ledgerId: bigint, recover = true): LedgerReader {
    return this.call((done) => client.open(ledgerId, { password, recover }, done));
  }

  append(writer: LedgerWriter, text: string, ownId?: number): number {
    return this.call((done) => writer.append(utf8(text), done, ownId));
  }

  /** All entries that a stream returns, as text. */
  texts(client: Ledgers, reader: LedgerReader, options: Partial<EntryStreamOptions> = {}): string[] {
    const all = { from: 0, to: Number.POSITIVE_INFINITY, follow: false, ...options };
    const stream = new EntryStream(reader, client.limits, all);
    const texts: string[] = [];
    for (;;) {
      const entry = this.call<Entry | undefined>((done) => stream.next(done));
      if (entry === undefined) return texts;
      texts.push(new TextDecoder().decode(entry.payload));
    }
  }

  stored(writer: { readonly ledgerId: bigint }): LedgerMetadata {
    const path = `${root}/00/0000/L${String(writer.ledgerId).padStart(4, "0")}`;
    return decodeLedgerMetadata(this.tree.nodes.get(path)?.data ?? new Uint8Array(0));
  }

  bookie(id: string | undefined): MemoryBookie {
    const found = this.bookies.find((bookie) => bookie.id === id);
    if (found === undefined) throw new Error(`no bookie ${id}`);
    return found;
  }
}
