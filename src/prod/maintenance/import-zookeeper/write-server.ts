import { type Entry, emptyLogEnd, encodeEntries, endOf } from "../../../core/base/entry.ts";
import { millisecond } from "../../../core/base/units.ts";
import { changeContent } from "../../../core/commitlog/group-entry.ts";
import { writeSnapshot } from "../../../core/commitlog/log-snapshot.ts";
import { type State, snapshotChunks } from "../../../core/metadata/snapshot.ts";
import type { Member } from "../../../core/raft/members.ts";
import { trimmedFormatVersion as format } from "../../../core/storage/format/format.ts";
import { metadataGroup } from "../../servers/metadata/data-directory.ts";
import { LogBuilder } from "../copy-log/log-builder.ts";
import type { Progress } from "./parse-file.ts";

export interface NewServer {
  /** The node's directory, and the log's directory within it. */
  readonly root: string;
  readonly name: string;
  readonly cluster: string;
  readonly self: Member;
  /** All servers, in the order of their names. Each is a voter, with the id of its new directory. */
  readonly members: readonly Member[];
  readonly timeMs: number;
}

/** About what a snapshot needs for a znode apart from its path and data. */
const znodeOverheadBytes = 89;

/**
 * Writes the directory of one server of a new group: a snapshot of the state at entry 0, and a log that starts
 * after it. Apart from its identity it is the same for every server, as if they had committed it together.
 * @throws LogError disk-full, disk-error.
 */
export async function writeServer(state: State, server: NewServer, progress: Progress): Promise<void> {
  const { root, name, cluster, self, members, timeMs } = server;
  const term = 1;
  const end = endOf(
    encodeEntries(emptyLogEnd, term, [changeContent({ kind: "format", version: format })])[0] as Entry,
  );
  const group = { end, format, start: end, members: { index: end.index, members }, configuration: undefined };
  const chunks = writeSnapshot(group, [].values(), { outcomes: [].values(), state: snapshotChunks(state) });
  const total = state.tree.bytes + znodeOverheadBytes * state.tree.size;
  function* reported(): Generator<Uint8Array> {
    let done = 0;
    for (const chunk of chunks) {
      done += chunk.length;
      progress(`writing the data of ${self.node}`, Math.min(done, total), total);
      yield chunk;
    }
  }
  const identity = {
    formatVersion: format,
    group: metadataGroup,
    node: self.node,
    directoryId: self.directory,
    voters: [],
  };
  await LogBuilder.build({ root, name, identity, smallFor: undefined }, async (log) => {
    await log.startAfter(end, { end, at: timeMs * millisecond }, reported());
    const last = await log.append(encodeEntries(end, term, [changeContent({ kind: "members", members })]));
    await log.finish({ committed: last.index, term }, { cluster, stage: "active" });
  });
}
