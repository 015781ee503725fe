import { nodeId } from "../../../../core/base/brand.ts";
import { ByteReader } from "../../../../core/base/bytes.ts";
import type { Entry } from "../../../../core/base/entry.ts";
import type { Task } from "../../../../core/base/task.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { defaultLimits } from "../../../../core/node/config.ts";
import { decodeFetch, readFrameHeader } from "../../../../core/node/peers/peer-frame.ts";
import { Repair } from "../../../../core/node/repair/repair.ts";
import { Raft } from "../../../../core/raft/raft.ts";
import type { LogStore } from "../../../../core/storage/log-store.ts";
import type { Recovered } from "../../../../core/storage/recovery/open-store.ts";
import type { ModelLog } from "./log-model.ts";
import { bodySizes, type StoreRun, sleep, storeGroup } from "./store-run.ts";

const [divergent, intact] = [nodeId("divergent"), nodeId("intact")];
const repairInterval = 20 * millisecond;
/** A repair that takes more intervals than this is stuck. */
const intervalsMax = 150;

/**
 * Repairs the store from two peers. One has the same log. The other has a log that diverges inside the first
 * corrupt range, and stops responding after a few requests, as if that suffix had been truncated.
 * @param onWritten receives the copies that the store accepted.
 */
export function* repairFromPeers(
  run: StoreRun,
  store: LogStore,
  onWritten: (copies: readonly Entry[]) => void,
): Task<void> {
  const { model, clock } = run;
  const [range] = store.corruptIndexes();
  if (range === undefined) return;
  const other = model.log.upTo(run.between(range.first, range.last) - 1);
  other.extend(++model.term, bodySizes(run, range.last - other.end.index));
  let divergentResponses = run.between(0, 3);
  let isActive = true;
  const respond = (log: ModelLog, frame: Uint8Array): void => {
    const reader = new ByteReader(frame);
    readFrameHeader(reader);
    const { first, last } = decodeFetch(reader);
    const before = log.endAt(first - 1);
    const copies = log.slice(first, Math.min(last, first + run.between(0, 5)));
    const at = clock.monotonic() + run.between(100, 3 * millisecond);
    if (before !== undefined) clock.at(at, () => isActive && repair.received(before, copies));
  };
  const repair = new Repair(
    {
      group: storeGroup,
      others: [divergent, intact],
      bytesMax: run.between(256, 8_192),
      send: (to, frame) => {
        if (to === intact) respond(model.log, frame);
        else if (divergentResponses-- > 0) respond(other, frame);
      },
      range: () => store.corruptRange(),
      repair: (entries, upTo, done) => store.repair(entries, done, upTo),
    },
    {
      written: onWritten,
      repaired: ({ first, last }) => run.note("repairs", { first, last }),
      failed: (error) => run.fail(`a repair failed: ${error.message}`),
    },
  );
  for (let n = 0; n < intervalsMax && store.corruptRange() !== undefined; n++) {
    repair.requestCopies();
    yield* sleep(run, repairInterval);
  }
  isActive = false;
  for (const { first, last } of store.corruptIndexes())
    run.fail(`records ${first} to ${last} stay corrupt, although a peer keeps sending intact copies`);
}

/** Repairs the store, and checks that Raft then knows the exact terms, of which recovery found only bounds. */
export function* repairWithRaft(
  run: StoreRun,
  store: LogStore,
  { start, end, terms }: Recovered,
): Task<void> {
  const raft = new Raft(
    { ...defaultLimits, self: run.node, voters: [run.node] },
    { hardState: { term: end.term, votedFor: "" }, start, end, terms },
    () => 0,
    { detailed: false, emit: () => undefined },
    storeGroup,
  );
  yield* repairFromPeers(run, store, (records) =>
    raft.step({ type: "learned", now: run.clock.monotonic(), records }, []),
  );
  const wrong = run.model.log.entries.find(({ index, term }) => raft.termAt(index) !== term);
  if (wrong !== undefined)
    run.fail(`entry ${wrong.index} has term ${wrong.term}, but Raft has ${raft.termAt(wrong.index)} for it`);
}
