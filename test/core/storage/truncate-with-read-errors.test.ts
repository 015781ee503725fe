import { expect } from "chai";
import { emptyLogEnd } from "#core/base/entry";
import type { Done } from "#core/base/task";
import { DiskFault } from "#core/io/disk";
import { endOfAll, makeEntries, recordOf, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";

const old = makeEntries(emptyLogEnd, 1, [10, 900, 1_500, 10, 700]);
const kept = old.slice(0, 2);
const fresh = makeEntries(endOfAll(kept, emptyLogEnd), 2, [20, 20], 1);

/** Truncates a log whose disk fails all reads. */
function unread(): { log: TestLog; asked: Done<void>[] } {
  const log = new TestLog(new MemoryDisk());
  log.store.append(old);
  log.disk.run();
  log.disk.fault = ({ kind }) => (kind === "read" ? new DiskFault("io", "EIO") : undefined);
  const asked: Done<void>[] = [];
  log.store.truncate(2, undefined, (_, again) => asked.push(again));
  log.store.append(fresh);
  log.disk.run();
  return { log, asked };
}

describe("a truncation whose reads fail", () => {
  it("waits, with everything queued after it, and completes once the disk is readable again", () => {
    const { log, asked } = unread();
    asked[0]?.(undefined, undefined);
    log.disk.run();
    expect(asked, "it failed again").to.have.length(2);
    expect(log.store.end).to.deep.equal(endOfAll(old, emptyLogEnd));
    log.disk.fault = () => undefined;
    asked[1]?.(undefined, undefined);
    log.disk.run();
    expect(log.failures).to.deep.equal([]);
    expect(log.readAll().map(recordOf)).to.deep.equal([...kept, ...fresh].map(recordOf));
  });

  it("fails the log when the owner stops retrying", () => {
    const { log, asked } = unread();
    asked[0]?.(new DiskFault("io", "EIO"), undefined);
    log.disk.run();
    expect(log.failures).to.have.length(1);
    expect(log.store.end, "nothing was changed").to.deep.equal(endOfAll(old, emptyLogEnd));
  });
});
