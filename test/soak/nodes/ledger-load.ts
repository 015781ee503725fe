import { setTimeout as pause } from "node:timers/promises";
import { sameBytes } from "#core/base/bytes";
import { writeSet } from "#core/ledger/client/schedule";
import { LedgerFault } from "#core/ledger/fault";
import { fragmentOf } from "#core/ledger/metadata/ledger-metadata";
import { decodeEntry } from "#core/ledger/protocol/entry";
import { callBookie } from "#core/ledger/repair/copies";
import { keysOf } from "#core/ledger/repair/ledger-repair";
import type { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import type { LedgerTools } from "#prod/maintenance/ledgers/ledger-tools";

/** The quorums of DistributedLog, of Pulsar, and of a striped ledger. */
export const quorums: readonly { ensembleSize: number; writeQuorumSize: number; ackQuorumSize: number }[] = [
  { ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2 },
  { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 },
  { ensembleSize: 3, writeQuorumSize: 2, ackQuorumSize: 2 },
];
const readsInFlight = 32;
/** What a writer must expect while bookies fail. */
const expectedFaults: readonly string[] = ["ledger-fenced", "not-enough-bookies", "bookies-unavailable"];

interface Written {
  readonly entryBytes: number;
  acknowledged: number;
}

function payloadOf(ledgerId: bigint, entryId: number, bytes: number): Uint8Array {
  return Buffer.alloc(bytes, `${ledgerId}:${entryId} `);
}

/** Writes ledgers with known content, and checks every copy of them afterwards. */
export class LedgerLoad {
  readonly ledgers: Map<bigint, Written> = new Map();
  readonly problems: string[] = [];
  /** How many ledgers ended with an expected error. */
  interrupted = 0;
  private readonly client: LedgerClient;
  private writers: Promise<void>[] = [];
  private isStopped = false;

  constructor(client: LedgerClient) {
    this.client = client;
  }

  /** Writes and closes one ledger. */
  async write(
    options: (typeof quorums)[number],
    { entries, entryBytes, pauseMs = 0 }: { entries: number; entryBytes: number; pauseMs?: number },
  ): Promise<void> {
    const ledger = await this.client.create(options);
    const written: Written = { entryBytes, acknowledged: -1 };
    this.ledgers.set(ledger.ledgerId, written);
    for (let entryId = 0; entryId < entries && !this.isStopped; entryId++) {
      written.acknowledged = await ledger.append(payloadOf(ledger.ledgerId, entryId, entryBytes));
      if (pauseMs > 0) await pause(pauseMs);
    }
    await ledger.close();
  }

  /** Starts one writer for each kind of quorum. Each continues in a new ledger when it is fenced. */
  start(): void {
    this.writers = quorums.map(async (options) => {
      while (!this.isStopped)
        await this.write(options, { entries: 1_000, entryBytes: 512, pauseMs: 15 }).catch((error: Error) => {
          if (error instanceof LedgerFault && expectedFaults.includes(error.code)) this.interrupted += 1;
          else if (!this.isStopped) this.problems.push(`a writer failed: ${error.message}`);
          return pause(200);
        });
    });
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.writers);
  }

  /** Reads each entry from every bookie that should have it. @returns the number of intact copies. */
  async verify(tools: LedgerTools, ledgerId: bigint): Promise<number> {
    const { metadata } = await tools.run(tools.store.read(ledgerId));
    const { entryBytes = 0, acknowledged = -1 } = this.ledgers.get(ledgerId) ?? {};
    const digest = keysOf(ledgerId, metadata)?.digest;
    if (digest === undefined || metadata.state !== "CLOSED" || metadata.lastEntryId < acknowledged) {
      const state = `${metadata.state} at entry ${metadata.lastEntryId}`;
      this.problems.push(`ledger ${ledgerId} is ${state}, but entry ${acknowledged} was acknowledged`);
      return 0;
    }
    let [next, copies] = [0, 0];
    const wrong: string[] = [];
    const check = async (entryId: number, bookie: string): Promise<void> => {
      const response = await tools.run(
        callBookie(tools.context, bookie, { type: "read", ledgerId, entryId }),
      );
      const body = response?.type === "read" ? response.body : undefined;
      const payload = body && decodeEntry(digest, body, { ledgerId, entryId }).payload;
      if (payload !== undefined && sameBytes(payload, payloadOf(ledgerId, entryId, entryBytes))) copies += 1;
      else wrong.push(`entry ${entryId} on ${bookie}: ${response?.status ?? "no response"}`);
    };
    const work = async (): Promise<void> => {
      for (let entryId = next++; entryId <= metadata.lastEntryId; entryId = next++)
        for (const index of writeSet(metadata, entryId))
          await check(entryId, fragmentOf(metadata, entryId).bookies[index] ?? "");
    };
    await Promise.all(Array.from({ length: Math.min(readsInFlight, metadata.lastEntryId + 1) }, work));
    if (wrong.length > 0) this.problems.push(`ledger ${ledgerId} lacks ${wrong.length} copies; ${wrong[0]}`);
    return copies;
  }
}
