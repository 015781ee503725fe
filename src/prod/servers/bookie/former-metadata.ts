import { LogError } from "../../../core/base/errors.ts";
import { readCurrent } from "../../../core/io/current-metadata.ts";
import { isMetadataFault, MetadataFault } from "../../../core/io/metadata.ts";
import { readInstanceId } from "../../../core/ledger/metadata/cluster.ts";
import { promisedTask } from "../../platform/process/promised.ts";
import type { BookieSettings, MetadataLocation } from "./bookie-config.ts";
import { withMetadata } from "./cluster-tools.ts";

/** Returns the id of the cluster at a location; undefined if there is none. */
export type ClusterAt = (
  location: MetadataLocation,
) => Promise<{ readonly id: string | undefined } | "no-answer">;

const queryServers =
  ({ zkTimeoutMs, access }: BookieSettings): ClusterAt =>
  async ({ zkServers, ledgersRoot }) => {
    try {
      const location = { zkServers, zkTimeoutMs };
      return {
        id: await withMetadata(
          location,
          (metadata) => promisedTask(readCurrent(metadata, () => readInstanceId(metadata, ledgersRoot))),
          access,
        ),
      };
    } catch (error) {
      if (isMetadataFault(error, "no-node")) return { id: undefined };
      if (error instanceof MetadataFault || error instanceof LogError) return "no-answer";
      throw error;
    }
  };

/**
 * Earlier releases ignored `metadataServiceUri`. A bookie that they registered elsewhere stays there, if the
 * cluster id in its cookie is found at the former location but not at the URI. Neither location is modified.
 * @throws LogError bad-configuration or unavailable if it is unclear which cluster the bookie belongs to.
 */
export async function withOwnCluster(
  settings: BookieSettings,
  clusterAt: ClusterAt = queryServers(settings),
): Promise<BookieSettings> {
  const { formerMetadata: former } = settings;
  if (former === undefined) return settings;
  const { zkServers, ledgersRoot, instanceId } = former;
  const named = `${settings.zkServers}${settings.ledgersRoot} (metadataServiceUri)`;
  const lines = `replace metadataServiceUri with the lines zkServers=${zkServers} and zkLedgersRootPath=${ledgersRoot}`;
  const advice = `Earlier releases ignored that key. If this bookie ran under one, ${lines}.`;
  const current = await clusterAt(settings);
  // Do not fall back on the former location: it may hold an outdated copy of the same cluster.
  if (current === "no-answer") throw new LogError("unavailable", `${named} does not respond. ${advice}`);
  if (current.id === instanceId) return settings;
  const earlier = await clusterAt(former);
  if (earlier === "no-answer")
    throw new LogError(
      "bad-configuration",
      `this bookie's data belongs to cluster ${instanceId}, which is not at ${named}. ${advice} ` +
        "Otherwise restore the metadata.",
    );
  // The bookie's own identity check will report the problem.
  if (earlier.id !== instanceId) return settings;
  const warning =
    `this bookie belongs to the cluster at ${zkServers}${ledgersRoot}, where an earlier release registered it: ` +
    `using that instead of ${named}. So that bkshell uses it too, ${lines}.`;
  return { ...settings, zkServers, ledgersRoot, warnings: [...settings.warnings, warning] };
}
