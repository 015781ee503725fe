import { LogError } from "../../../core/base/errors.ts";
import type { Login } from "../../../core/metadata/digest-md5.ts";
import { type ClusterAccess, defaultClusterTls } from "../../clients/common/cluster-access.ts";
import { type ClusterTls, clusterTlsValues } from "../../clients/common/cluster-options.ts";
import { readLogin } from "../../platform/tls/jaas.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import type { ReaderOf } from "./reader.ts";
import { apachePath, oneOf, optional, type RulesOf, trueOrFalse } from "./rules.ts";

export interface ClusterValues {
  clusterTls: ClusterTls | undefined;
  zkLoginFile: string;
  zkEnableSecurity: boolean;
}

/** How a bookie or a write proxy connects to metadata servers and bookies. */
export const clusterRules: RulesOf<ClusterValues> = {
  clusterTls: optional(oneOf(clusterTlsValues, "none")),
  zkLoginFile: apachePath("a JAAS file"),
  zkEnableSecurity: trueOrFalse(false),
};

export function readClusterAccess(
  config: ReaderOf<ClusterValues & { tlsCert: string }>,
  tls: ServerTls | undefined,
): ClusterAccess {
  const clusterTls = config.get("clusterTls") ?? defaultClusterTls(tls !== undefined);
  if (clusterTls !== "none" && !config.has("tlsCert"))
    config.refuse("clusterTls", "This server has no certificate. Set tlsCert, tlsKey and tlsCa.");
  const zkEnableSecurity = config.get("zkEnableSecurity");
  if (zkEnableSecurity && !config.has("zkLoginFile"))
    config.refuse(
      "zkEnableSecurity",
      "ACLs name the cluster's SASL user. Set zkLoginFile to a JAAS file with its login.",
    );
  return { tls: tls?.material, clusterTls, login: loginOf(config), zkEnableSecurity };
}

function loginOf(config: ReaderOf<ClusterValues>): Login | undefined {
  const file = config.valid("zkLoginFile");
  try {
    return file ? readLogin(file) : undefined;
  } catch (error) {
    if (!(error instanceof LogError)) throw error;
    return void config.refuse("zkLoginFile", error.message);
  }
}
