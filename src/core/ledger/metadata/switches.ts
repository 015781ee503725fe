import { type Task, wait } from "../../base/task.ts";
import { anyVersion, type Metadata, type ZnodeStat } from "../../io/metadata.ts";
import { ensureNode } from "./ledger-ids.ts";
import type { BookieId } from "./ledger-metadata.ts";
import { unlessMissing } from "./unless-missing.ts";

// A switch is a znode that an operator creates and deletes. The paths are relative to the cluster's root.

/** Auto-recovery is disabled. Apache's tools and daemons use the same znode. */
export const autoRecoveryDisabledPath = "underreplication/disable";

/** Has a child for each bookie that is being decommissioned. */
export const decommissioningDirectory = "underreplication/decommissioning";

export function decommissioningPath(bookie: BookieId): string {
  return `${decommissioningDirectory}/${bookie}`;
}

export function* isSwitchSet(metadata: Metadata, root: string, below: string): Task<boolean> {
  const stat = yield* wait<ZnodeStat | undefined>((done) => metadata.exists(`${root}/${below}`, done));
  return stat !== undefined;
}

export function* setSwitch(metadata: Metadata, root: string, below: string, isSet: boolean): Task<void> {
  if (isSet) yield* ensureNode(metadata, root, below);
  else yield* unlessMissing<void>((done) => metadata.remove(`${root}/${below}`, anyVersion, done));
}
