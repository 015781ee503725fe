import { setsHardLimit } from "../../../core/metadata/quota.ts";
import type { Acl } from "../../../core/metadata/records.ts";
import type { Tree } from "../../../core/metadata/tree.ts";

const knownSchemes: readonly (string | null)[] = ["world", "digest", "ip", "sasl", "x509"];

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
    if (seen.has(acl)) continue;
    seen.add(acl);
    for (const { id } of acl)
      if (!knownSchemes.includes(id.scheme))
        note(
          `ACL entries of the scheme ${JSON.stringify(id.scheme)} are kept, but no client can authenticate with it`,
          path,
        );
  }
  return [...examples].map(([warning, path]) => `${warning} (for example ${path})`);
}
