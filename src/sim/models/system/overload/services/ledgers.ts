import { wait } from "../../../../../core/base/task.ts";
import { second } from "../../../../../core/base/units.ts";
import { EntryStream } from "../../../../../core/ledger/client/entry-stream.ts";
import type { LedgerReader } from "../../../../../core/ledger/client/ledger-reader.ts";
import type { LedgerWriter } from "../../../../../core/ledger/client/ledger-writer.ts";
import { defaultLedgerClientLimits, portableRequestBytes } from "../../../../../core/ledger/client/limits.ts";
import type { Entry } from "../../../../../core/ledger/protocol/entry.ts";
import { type CreateLoadedService, outcomeOf } from "../loaded-service.ts";
import { type Mark, marksIn } from "../marks.ts";
import { ackQuorumSize, DefaultBookies } from "./bookies.ts";

const password = new Uint8Array(0);
const ledgerOptions = {
  ensembleSize: 3,
  writeQuorumSize: 3,
  ackQuorumSize,
  digestType: "CRC32C",
  password,
  customMetadata: new Map(),
  ownEntryIds: false,
  deferredSync: false,
} as const;

/** Each client writes its own ledger. */
export const loadedLedgers: CreateLoadedService = (world) => {
  const bookies = new DefaultBookies(world);
  const writers: LedgerWriter[] = [];
  return {
    roles: { bookie: bookies.role },
    laggingAdds: bookies.laggingAdds,
    timeout: 5 * second,
    hasDeadlines: true,
    copiesSent: 3,
    bodyBytesMax: portableRequestBytes,
    *connect(host) {
      const { ledgers } = bookies.connect(host);
      const writer = yield* wait<LedgerWriter>((done) => ledgers.create(ledgerOptions, done));
      writers.push(writer);
      return {
        hasSpaceFor: ({ length }) => !writer.isFull(length),
        write: (body, timeout, done) => {
          try {
            const waiting = writer.append(body, (error) => done(outcomeOf(error)), undefined, timeout);
            return () => writer.withdraw(waiting);
          } catch (error) {
            const outcome = outcomeOf(error as Error);
            host.clock.soon(() => done(outcome));
            return () => true;
          }
        },
      };
    },
    *readBack(host) {
      const { ledgers } = bookies.connect(host);
      const marks: Mark[] = [];
      for (const writer of writers) {
        // The ledger of a writer that has failed is recovered instead.
        yield* wait<void>((done) => writer.close(() => done(undefined, undefined)));
        const reader = yield* wait<LedgerReader>((done) =>
          ledgers.open(writer.ledgerId, { password, recover: true }, done),
        );
        const range = { from: 0, to: Number.MAX_SAFE_INTEGER, follow: false };
        const entries = new EntryStream(reader, defaultLedgerClientLimits, range);
        const next = () => wait<Entry | undefined>((done) => entries.next(done));
        for (let entry = yield* next(); entry !== undefined; entry = yield* next())
          marks.push(...marksIn(entry.payload));
        reader.close();
      }
      return marks;
    },
  };
};
