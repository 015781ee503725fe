import type { SkippedZxids } from "./snapshot.ts";
import type { Tree } from "./tree.ts";
import type { ZnodeView } from "./znode.ts";

/** The znode at `restorePath`. @param template the stored znode that provides the ACL. */
export function viewRestore(
  tree: Pick<Tree, "view">,
  skipped: readonly SkippedZxids[],
  template: string,
): ZnodeView | undefined {
  const [stored, zxid] = [tree.view(template), skipped.at(-1)?.before];
  if (stored === undefined || zxid === undefined) return undefined;
  return { znode: { ...stored.znode, data: new Uint8Array(0), czxid: zxid, mzxid: zxid }, children: 0 };
}
