import { defaultMetadataLimits, requestBytesCeiling } from "../../../core/metadata/limits.ts";
import { setsHardLimit } from "../../../core/metadata/quota.ts";
import type { Acl } from "../../../core/metadata/records.ts";
import type { Tree } from "../../../core/metadata/tree.ts";

const builtInSchemes: readonly (string | null)[] = ["world", "digest", "ip"];
/** ZooKeeper usually has these settings outside zoo.cfg, so a copy of that file lacks them. */
const enabledBy: ReadonlyMap<string | null, string> = new Map([
  ["sasl", "set java.security.auth.login.config in zoo.cfg"],
  ["x509", "set secureClientPort and authProvider.x509=x509 in zoo.cfg"],
]);

/** Warnings about imported data that this server treats differently from Apache ZooKeeper. */
export function differencesIn(tree: Tree): readonly string[] {
  const examples = new Map<string, string>();
  const note = (warning: string, path: string): void => {
    if (!examples.has(warning)) examples.set(warning, path);
  };
  const seen = new Set<readonly Acl[]>();
  for (const [path, { acl, ttl, data }] of tree.entries()) {
    if (ttl > 0)
      note("there are TTL znodes: set extendedTypesEnabled=true so that clients can create more", path);
    if (setsHardLimit(path, data)) note("hard quotas are imported as data, but not enforced", path);
    const bytes = data?.length ?? 0;
    if (bytes > requestBytesCeiling)
      note(`znodes above ${requestBytesCeiling} bytes can be read, but not written again at that size`, path);
    else if (bytes > defaultMetadataLimits.requestBytesMax)
      note("there are znodes of 1 MiB or more: raise jute.maxbuffer so that clients can write them", path);
    if (seen.has(acl)) continue;
    seen.add(acl);
    for (const { id } of acl) if (!builtInSchemes.includes(id.scheme)) note(schemeWarning(id.scheme), path);
  }
  return [...examples].map(([warning, path]) => `${warning} (for example ${path})`);
}

function schemeWarning(scheme: string | null): string {
  const entries = `ACL entries of the scheme ${JSON.stringify(scheme)}`;
  const remedy = enabledBy.get(scheme);
  return remedy === undefined
    ? `${entries} are kept, but no client can authenticate with it`
    : `there are ${entries}: ${remedy} so that clients can authenticate`;
}
