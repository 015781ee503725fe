import { assert } from "../../../core/base/assert.ts";
import { type Entry, endOf, type LogEnd } from "../../../core/base/entry.ts";
import { LogError } from "../../../core/base/errors.ts";
import { mebibyte } from "../../../core/base/units.ts";
import type { Identity } from "../../../core/storage/format/identity.ts";
import type { LogStore } from "../../../core/storage/log-store.ts";
import { defaultStoreLimits } from "../../../core/storage/options.ts";
import { type Opened, openStore } from "../../../core/storage/recovery/open-store.ts";
import type { StateHeader } from "../../../core/storage/state-file.ts";
import { FileDisk } from "../../platform/ports/disk.ts";
import { promised, promisedTask } from "../../platform/process/promised.ts";
import { Turns } from "../../platform/process/turn.ts";
import { faultOf } from "./open-to-read.ts";

export interface NewLog {
  /** The node's directory. */
  readonly root: string;
  /** The log's directory within it. */
  readonly name: string;
  readonly identity: Omit<Identity, "cluster" | "stage">;
  /** For a log that will not be appended to: its size, so that it uses minimal disk space. */
  readonly smallFor: number | undefined;
}

/** Writes a new log directory while no node runs on it. */
export class LogBuilder {
  private opened: LogStore | undefined;
  private synced = -1;
  private failure: Error | undefined;
  /** Re-evaluates the condition that `until` is waiting for. */
  private changed: () => void = () => undefined;

  /** Creates the directory, lets `write` fill it, and closes it. @throws LogError disk-full, disk-error. */
  static async build(log: NewLog, write: (builder: LogBuilder) => Promise<void>): Promise<void> {
    const builder = new LogBuilder();
    try {
      await builder.open(log);
      await write(builder);
    } catch (error) {
      throw faultOf(log.root, error as Error);
    } finally {
      const { opened } = builder;
      if (opened !== undefined) await new Promise<void>((resolve) => opened.close(resolve));
    }
  }

  private get store(): LogStore {
    assert(this.opened !== undefined, "a log is written only once it is open");
    return this.opened;
  }

  private async open({ root, name, identity, smallFor }: NewLog): Promise<void> {
    const disk = new FileDisk(root, new Turns());
    await promised<void>((done) => disk.makeDirectory("", done));
    const fresh: Identity = { ...identity, cluster: "", stage: "empty" };
    const events = {
      synced: (index: number): void => {
        this.synced = index;
        this.changed();
      },
      saved: (): void => this.changed(),
      failed: (error: Error): void => this.fail(error),
      // Fail now, because an append would wait until space is freed.
      spaceChanged: (): void => {
        if (this.opened?.preallocator.full === true)
          this.fail(new LogError("disk-full", `the disk of ${root} has no space for the new log`));
      },
    };
    const sizes = smallFor === undefined ? defaultStoreLimits : smallLimits(smallFor);
    const { group, node } = fresh;
    const options = { ...sizes, directory: name, group, node };
    const { store } = await promised<Opened>((done) => openStore(disk, options, () => fresh, events, done));
    this.opened = store;
  }

  /** Starts the log after `start`, with a snapshot that covers the entries before. */
  async startAfter(start: LogEnd, snapshot: StateHeader, chunks: Iterator<Uint8Array>): Promise<void> {
    await promisedTask(this.store.snapshots.write(snapshot, chunks, (done) => done(undefined, undefined)));
    this.store.replace(start);
  }

  /** Saves the commit index and the term, then the final identity. */
  async finish(
    { committed, term }: { readonly committed: number; readonly term: number },
    identity: Partial<Identity>,
  ): Promise<void> {
    const { store } = this;
    store.committed(committed);
    store.saveMeta({ term, votedFor: "", peers: [] });
    await this.until(() => store.meta.record.meta.term >= term);
    // Until this write, the log counts as an empty directory.
    await promised<void>((done) => store.saveIdentity({ ...store.identity, ...identity }, done));
  }

  /** @returns the log's end, once it is durable. */
  async append(entries: readonly Entry[]): Promise<LogEnd> {
    const end = endOf(entries[entries.length - 1] as Entry);
    this.store.append(entries);
    await this.until(() => this.synced >= end.index);
    return end;
  }

  private until(condition: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.changed = (): void => {
        if (this.failure !== undefined) reject(this.failure);
        else if (condition()) resolve();
      };
      this.changed();
    });
  }

  private fail(error: Error): void {
    this.failure ??= error;
    this.changed();
  }
}

/**
 * Small segments for a log that will not be appended to: the last segment and the preallocated one are mostly
 * zeros.
 */
function smallLimits(bytes: number): typeof defaultStoreLimits {
  let segmentBytes = mebibyte;
  while (segmentBytes < defaultStoreLimits.segmentBytes && segmentBytes < bytes) segmentBytes *= 2;
  return { ...defaultStoreLimits, segmentBytes, reserveBytes: 0 };
}
