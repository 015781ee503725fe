import { forEachConcurrently, type Task, wait } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { asFault } from "../../../../core/io/faults.ts";
import type { LedgerWriter } from "../../../../core/ledger/client/ledger-writer.ts";
import type { CreateLedger } from "../../../../core/ledger/client/ledgers.ts";
import type { StreamProcess } from "../../stream/stream-process.ts";

/** A ledger outside the streams. */
export interface PlainLedger {
  readonly ledgerId: bigint;
  acknowledged: number;
  isDeleted: boolean;
}

export const ledgerPassword: Uint8Array = utf8("password");
export const payloadOf = (ledgerId: bigint, entryId: number): Uint8Array => utf8(`${ledgerId}@${entryId}`);

/** Writes a ledger in bursts. It is then closed, or left open with entries beyond the last add confirmed. */
export function* writePlainLedger(process: StreamProcess, all: PlainLedger[]): Task<void> {
  const { run, host, metadata } = process;
  const ledgers = run.cluster.ledgers(host, metadata);
  try {
    const ledgerId = yield* wait<bigint>((done) => ledgers.newId(done));
    run.models.overlooked.add(ledgerId);
    const options: CreateLedger = {
      ledgerId,
      isAllocated: true,
      ensembleSize: 3,
      writeQuorumSize: process.pick([2, 3, 3]),
      ackQuorumSize: 2,
      digestType: process.pick(["CRC32C", "HMAC"]),
      password: ledgerPassword,
      customMetadata: new Map(),
      ownEntryIds: false,
      deferredSync: false,
      allowsAbsentBookies: true,
    };
    const writer = yield* wait<LedgerWriter>((done) => ledgers.create(options, done));
    const ledger = { ledgerId, acknowledged: -1, isDeleted: false };
    all.push(ledger);
    for (let bursts = process.draw(8); bursts > 0; bursts--) {
      yield* process.sleep(process.draw(600 * millisecond));
      const ids = Array.from({ length: 1 + process.draw(5) }, (_, at) => ledger.acknowledged + 1 + at);
      yield* forEachConcurrently(ids, ids.length, function* (entryId) {
        ledger.acknowledged = yield* wait<number>((done) => {
          try {
            writer.append(payloadOf(ledgerId, entryId), done);
          } catch (error) {
            process.clock.soon(() => done(error as Error, -1));
          }
        });
      });
    }
    if (process.draw(2) === 0) return;
    yield* wait<number>((done) => writer.close(done));
    ledger.isDeleted = process.draw(2) === 0;
    if (ledger.isDeleted) yield* wait<boolean>((done) => ledgers.remove(ledgerId, done));
  } catch (error) {
    asFault(error);
  } finally {
    ledgers.close();
  }
}
