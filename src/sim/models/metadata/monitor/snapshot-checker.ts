import { LogError } from "../../../../core/base/errors.ts";
import { type Command, snapshotChunkBytesMax } from "../../../../core/commitlog/application.ts";
import { encodeEntry } from "../../../../core/metadata/log-entry.ts";
import { MetadataState } from "../../../../core/metadata/state.ts";
import type { Znode } from "../../../../core/metadata/znode.ts";
import { sameData } from "../model/fields.ts";
import type { ModelState } from "../model/state.ts";
import { initialZnodes, isExpired } from "../model/znodes.ts";
import { stateDifference } from "./state-difference.ts";
import type { Fail } from "./violations.ts";

const entriesBetween = 48;
const missingPath = "/missing";
const paddingPaths = ["/padding0", "/padding1", "/padding2"];

interface Round {
  readonly model: ModelState;
  readonly iterator: Iterator<Uint8Array>;
  readonly padding: readonly Uint8Array[];
  readonly chunks: Uint8Array[];
  readonly since: Command[];
}

/**
 * An extra replica that is repeatedly replaced by a copy restored from its own snapshot. It keeps applying
 * entries while the chunks are read. Some snapshots include znodes larger than a chunk, which the simulated log
 * is too small to carry.
 */
export class SnapshotChecker {
  private readonly fail: Fail;
  private readonly draw: (count: number) => number;
  private replica = new MetadataState();
  private round: Round | undefined;
  private applied = 0;

  constructor(fail: Fail, draw: (count: number) => number) {
    this.fail = fail;
    this.draw = draw;
  }

  /** @param model the state after this entry. */
  apply(command: Command, model: ModelState): void {
    this.replica.apply(command);
    this.applied += 1;
    const { round } = this;
    if (round === undefined) {
      if (this.applied % entriesBetween === 0) this.begin(command, model);
      return;
    }
    round.since.push({ ...command, body: command.body.slice() });
    if (round.since.length % 4 !== 0) return;
    const chunk = round.iterator.next();
    if (chunk.done === true) this.finish(round);
    else round.chunks.push(chunk.value);
  }

  /**
   * A write may commit between the leader's choice of a znode and its sweep entry, so that the entry names a
   * znode that was refreshed, recreated or deleted. Runs rarely hit that window, so this applies such an entry.
   */
  private ignoresStaleSweep(command: Command, model: ModelState): boolean {
    const znodes = [...model.znodes].filter(([path]) => !initialZnodes.has(path));
    const time = Math.max(0, ...znodes.map(([, { mtime }]) => mtime));
    const kept = znodes.filter(([, znode]) => !isExpired(znode, time)).map(([path]) => path);
    const body = encodeEntry({ kind: "sweep", origin: 0, number: 0, time, paths: [missingPath, ...kept] });
    this.replica.apply({ ...command, body });
    const found = stateDifference(this.replica, model);
    if (found !== undefined)
      this.fail(
        "metadata-state",
        found.about,
        `expected no change from a sweep of znodes that are not due after entry ${model.index}, but ${found.text}`,
      );
    return found === undefined;
  }

  private begin(command: Command, model: ModelState): void {
    if (!this.agrees(model, "a replica that was restored earlier")) return;
    if (!this.ignoresStaleSweep(command, model)) return;
    const { tree } = this.replica;
    const padding = (this.draw(8) === 0 ? paddingPaths : []).map((path, at) => {
      const data = new Uint8Array(this.draw((3 - at) * snapshotChunkBytesMax));
      for (let offset = 0; offset < data.length; offset += 61) data[offset] = offset;
      tree.put(path, { ...(tree.get("/") as Znode), data });
      return data;
    });
    this.round = { model, iterator: this.replica.snapshot(), padding, chunks: [], since: [] };
    for (const path of paddingPaths.slice(0, padding.length)) tree.remove(path);
  }

  private finish({ model, chunks, padding, since }: Round): void {
    this.round = undefined;
    const fail = (text: string): void =>
      this.fail("metadata-snapshots", [], `the snapshot at entry ${model.index} ${text}`);
    if (chunks.some(({ length }) => length > snapshotChunkBytesMax)) return fail("has an oversized chunk");
    const last = chunks.at(-1) ?? new Uint8Array(0);
    const cut = [...chunks.slice(0, -1), last.subarray(0, this.draw(2) * this.draw(last.length))];
    if (restores(new MetadataState(), cut)) return fail("can be restored although it is truncated");
    // Half of the time the snapshot replaces a later state.
    if (this.draw(2) === 0) this.replica = new MetadataState();
    const { size } = this.replica.tree;
    this.replica.restorer().add(chunks[0] ?? last);
    if (this.replica.tree.size !== size) return fail("changes the state before it is installed");
    if (!restores(this.replica, chunks)) return fail("cannot be restored");
    const { tree, index } = this.replica;
    if (index !== model.index) return fail(`has the index ${index}`);
    for (const [at, data] of padding.entries()) {
      const path = paddingPaths[at] ?? "";
      if (!sameData(tree.get(path)?.data ?? null, data))
        return fail(`changes a znode of ${data.length} bytes`);
      tree.remove(path);
    }
    if (this.agrees(model, "a restored snapshot")) for (const command of since) this.replica.apply(command);
  }

  private agrees(model: ModelState, what: string): boolean {
    const found = stateDifference(this.replica, model);
    if (found !== undefined)
      this.fail("metadata-snapshots", found.about, `in ${what}, at entry ${model.index}, ${found.text}`);
    return found === undefined;
  }
}

function restores(state: MetadataState, chunks: readonly Uint8Array[]): boolean {
  try {
    state.restore(chunks);
    return true;
  } catch (error) {
    if (error instanceof LogError) return false;
    throw error;
  }
}
