import { expect } from "chai";
import { type Entry, emptyLogEnd, type LogEnd } from "#core/base/entry";
import { DiskFault } from "#core/io/disk";
import type { StoreOptions } from "#core/storage/log-store";
import { endOfAll, makeEntries, recordOf, smallOptions, TestLog } from "#soak/storage/log-script";
import { MemoryDisk } from "#soak/storage/memory-disk";
import type { Choose } from "#soak/storage/memory-inode";

/** One operation that a test performs on a log. */
export type LogStep =
  | { readonly do: "append"; readonly lengths: readonly number[]; readonly newTerm: boolean }
  /** Truncates the last `back` entries. */
  | { readonly do: "truncate"; readonly back: number }
  | { readonly do: "save" }
  | { readonly do: "mark" }
  /** Executes this many disk calls, or all pending ones if undefined. */
  | { readonly do: "disk"; readonly calls: number | undefined }
  | { readonly do: "kill" }
  | { readonly do: "power" };

/** A log together with a model of its guarantees, against which every recovery is checked. */
export class ModelledLog {
  log: TestLog;
  private readonly options: StoreOptions;
  /**
   * The valid logs after a crash: the current one, and those that an unconfirmed truncation may have left.
   */
  private versions: Entry[][] = [[]];
  private term = 1;
  private salt = 0;
  private metaSaves: number[] = [0];
  private metaSaved = 0;
  private savedBefore = 0;
  private syncedSeen = 0;
  /** A fault was injected. */
  private mayFail = false;

  constructor(options: StoreOptions = smallOptions) {
    this.options = options;
    this.log = new TestLog(new MemoryDisk(), options);
  }

  private get entries(): Entry[] {
    return this.versions[this.versions.length - 1] ?? [];
  }

  private get end(): LogEnd {
    return endOfAll(this.entries, emptyLogEnd);
  }

  /** Fails the disk call that is `calls` calls from now, if it is a write or a sync. */
  failAfter(calls: number): void {
    this.mayFail = true;
    let left = calls;
    this.log.disk.fault = ({ kind }) => {
      left -= 1;
      return left === 0 && kind !== "read" && kind !== "other"
        ? new DiskFault("io", "input/output error")
        : undefined;
    };
  }

  /** Whether the store has reported a failure. */
  get failed(): boolean {
    return this.log.failures.length > 0;
  }

  step(step: LogStep, choose: Choose): void {
    const { store, disk } = this.log;
    switch (step.do) {
      case "append": {
        if (step.newTerm) this.term += 1;
        this.salt += 1;
        const entries = makeEntries(this.end, this.term, step.lengths, this.salt);
        this.versions[this.versions.length - 1] = [...this.entries, ...entries];
        return store.append(entries);
      }
      case "truncate": {
        const kept = Math.max(0, this.entries.length - step.back);
        store.truncate(kept);
        this.versions.push(this.entries.slice(0, kept));
        return;
      }
      case "save": {
        this.metaSaves.push((this.metaSaves[this.metaSaves.length - 1] ?? 0) + 1);
        const term = this.metaSaves[this.metaSaves.length - 1] ?? 0;
        return store.saveMeta({ term, votedFor: "", peers: [] });
      }
      case "mark":
        store.markIdle();
        return;
      case "disk":
        return this.runDisk(step.calls);
      case "kill":
        return this.restart(disk.killed());
      case "power":
        return this.restart(disk.crashed(choose));
    }
  }

  private runDisk(calls: number | undefined): void {
    for (let n = 0; n !== calls; n++) {
      if (!this.log.disk.step()) {
        // Nothing is in flight, so every truncation is complete.
        if (!this.failed) this.versions = [this.entries];
        break;
      }
      this.noteSynced();
    }
    this.metaSaved = this.savedBefore + this.log.saved;
    if (!this.mayFail) expect(this.log.failures).to.deep.equal([]);
  }

  /** A synced index refers to the current log, and never exceeds what was appended. */
  private noteSynced(): void {
    for (; this.syncedSeen < this.log.synced.length; this.syncedSeen++) {
      const index = this.log.synced[this.syncedSeen] ?? -1;
      expect(index).to.be.lessThan(this.entries.length);
    }
  }

  private restart(disk: MemoryDisk): void {
    const durable = this.log.store.durableIndex;
    const saved = this.metaSaved;
    this.log = new TestLog(disk, this.options);
    this.syncedSeen = 0;
    const { recovered } = this.log;
    expect(recovered.corruptIndexes, "a crash alone corrupts nothing").to.deep.equal([]);
    const got = this.log.readAll();
    expect(got.length - 1).to.equal(recovered.end.index);
    expect(recovered.end.index, "everything reported synced is there").to.be.at.least(durable);
    const records = got.map(recordOf);
    const from = this.versions.some((version) => {
      return (
        got.length <= version.length &&
        records.every((record, at) => record === recordOf(version[at] as Entry))
      );
    });
    expect(from, "the log is a prefix of what was appended, never a mix").to.equal(true);
    const { term } = recovered.meta;
    expect(term, "term and vote never go back").to.be.within(saved, this.metaSaves.length - 1);
    this.mayFail = false;
    this.versions = [got];
    this.metaSaves = this.metaSaves.slice(0, term + 1);
    this.savedBefore = term;
    this.metaSaved = term;
    this.term = Math.max(this.term, recovered.end.term);
    expect(recovered.terms, "term runs are those of the entries").to.deep.equal(runsOf(got));
  }
}

function runsOf(entries: readonly Entry[]): { firstIndex: number; term: number }[] {
  const runs: { firstIndex: number; term: number }[] = [];
  for (const { index, term } of entries) {
    if (runs[runs.length - 1]?.term !== term) runs.push({ firstIndex: index, term });
  }
  return runs;
}
