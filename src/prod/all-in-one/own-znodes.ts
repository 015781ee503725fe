/** With TLS, the servers create protected znodes. Those of a start without TLS, or of its backup, are open to all. */

import * as fs from "node:fs";
import * as path from "node:path";
import { isMetadataFault } from "../../core/io/metadata.ts";
import { readAccess } from "../clients/common/cluster-access.ts";
import { protectTree } from "../clients/metadata/protect-tree.ts";
import { replaceFileSync } from "../platform/ports/directory.ts";
import { defaultLedgersRoot, zkTimeoutMs } from "../platform/process/defaults.ts";
import { metadataOn } from "../platform/process/hosts.ts";
import { credentialsOf, nodeIdOf, type OwnConfig } from "./host-plan.ts";

/** The ancestor of the ledgers and of the namespace. */
const ownRoot = `/${defaultLedgersRoot.split("/")[1]}`;
/** Records a complete walk, so that a restart neither repeats it nor reverts an operator's ACLs. */
const markerName = "znodes-protected";

/** @returns how many znodes it has changed. @throws LogError unavailable, MetadataFault. It is safe to repeat. */
export async function protectOwnZnodes(config: OwnConfig): Promise<number> {
  const marker = path.join(config.directory, markerName);
  const access = readAccess(credentialsOf(config, nodeIdOf("bookie", config.self)));
  if (access.login === undefined) fs.rmSync(marker, { force: true });
  if (access.login === undefined || fs.existsSync(marker)) return 0;
  const { withMetadata } = await import("../servers/bookie/cluster-tools.ts");
  const { signal } = new AbortController();
  const plan = { user: access.login.user, action: "protect", signal, progress: () => undefined } as const;
  const target = { zkServers: metadataOn(config.hosts), zkTimeoutMs };
  try {
    const { changed } = await withMetadata(target, (store) => protectTree(store, ownRoot, plan), access);
    replaceFileSync(marker, "", 0o644);
    return changed;
  } catch (error) {
    // The metadata is lost, which the bookies report.
    if (isMetadataFault(error, "no-node")) return 0;
    throw error;
  }
}
