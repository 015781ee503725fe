import { type Task, wait } from "../../base/task.ts";
import {
  isMetadataFault,
  type Metadata,
  MetadataFault,
  type MetadataResult,
  type Znode,
} from "../../io/metadata.ts";
import { type LedgerLayout, layoutOf, layoutText } from "./ledger-path.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Creates the znodes of a new cluster: all but `LAYOUT` atomically, then `LAYOUT`.
 * @param root its parent must exist.
 * @param instanceId a UUID that identifies the cluster. Cookies carry it.
 * @throws MetadataFault node-exists if there is already a cluster.
 */
export function* formatCluster(
  metadata: Metadata,
  root: string,
  { layout, instanceId }: { readonly layout: LedgerLayout; readonly instanceId: string },
): Task<void> {
  const nodes = { "": "", "/available": "", "/available/readonly": "", "/INSTANCEID": instanceId };
  const operations = Object.entries(nodes).map(([below, text]) => ({
    type: "create" as const,
    path: root + below,
    data: encoder.encode(text),
    kind: "persistent" as const,
  }));
  yield* wait<readonly MetadataResult[]>((done) => metadata.multi(operations, done));
  const data = encoder.encode(layoutText(layout));
  yield* wait<string>((done) => metadata.create(`${root}/LAYOUT`, data, "persistent", done));
}

/**
 * Reads the cluster's ledger layout. If `LAYOUT` is missing, it is created as hierarchical, as BookKeeper
 * does.
 * @throws MetadataFault no-node when there is no cluster at `root`.
 */
export function* readLayout(metadata: Metadata, root: string): Task<LedgerLayout> {
  const path = `${root}/LAYOUT`;
  for (;;) {
    try {
      const { data } = yield* wait<Znode>((done) => metadata.get(path, done));
      return layoutOf(decoder.decode(data));
    } catch (fault) {
      if (!isMetadataFault(fault, "no-node")) throw fault;
    }
    try {
      const data = encoder.encode(layoutText("hierarchical"));
      yield* wait<string>((done) => metadata.create(path, data, "persistent", done));
    } catch (fault) {
      if (isMetadataFault(fault, "no-node")) throw new MetadataFault("no-node", root, -1, fault);
      if (!isMetadataFault(fault, "node-exists")) throw fault;
    }
  }
}

/** @throws MetadataFault no-node when there is no cluster at `root`, or one that was never formatted. */
export function* readInstanceId(metadata: Metadata, root: string): Task<string> {
  const { data } = yield* wait<Znode>((done) => metadata.get(`${root}/INSTANCEID`, done));
  return decoder.decode(data).trim();
}
