import { isMetadataFault } from "../../../core/io/metadata.ts";
import { openAcl } from "../../../core/metadata/acl.ts";
import type { AclStore, VersionedAcl } from "../../../core/metadata/acl-store.ts";
import { permissions } from "../../../core/metadata/codes.ts";
import type { Acl } from "../../../core/metadata/records.ts";
import { promised } from "../../platform/process/promised.ts";
import { repeatIfLost } from "./reconnects.ts";

/** The ACL of znodes under `zkEnableSecurity`. Certificates differ between hosts, so it names the login that they share. */
export function protectedAcl(user: string): readonly Acl[] {
  return [{ perms: permissions.all, id: { scheme: "sasl", id: user } }];
}

export interface ProtectPlan {
  readonly user: string;
  /** `check` counts what `protect` would change. `open` lets everyone access the znodes again. */
  readonly action: "protect" | "check" | "open";
  readonly signal: AbortSignal;
  progress(counts: ProtectCounts): void;
}

export interface ProtectCounts {
  znodes: number;
  /** The znodes whose ACL was changed or, in a check, would be. */
  changed: number;
  /** The znodes that this user may not read or change, and the first of them. Their subtrees were skipped. */
  denied: number;
  firstDenied?: string;
}

const visitsInFlightMax = 64;
const attemptsMax = 5;

/** Entries that an operator has added for other users are kept. @returns undefined if the ACL needs no change. */
function changedAcl(acl: readonly Acl[], { user, action }: ProtectPlan): readonly Acl[] | undefined {
  const grantsAll = (scheme: string, id: string): boolean =>
    acl.some((one) => one.id.scheme === scheme && one.id.id === id && one.perms === permissions.all);
  const others = acl.filter(({ id }) => id.scheme !== "world" && !(id.scheme === "sasl" && id.id === user));
  if (action === "open") return grantsAll("world", "anyone") ? undefined : [...openAcl, ...others];
  const isProtected = grantsAll("sasl", user) && acl.every(({ id }) => id.scheme !== "world");
  return isProtected ? undefined : [...protectedAcl(user), ...others];
}

/**
 * Changes the ACLs of a tree while it is in use. It is safe to interrupt and to repeat. A parent is protected before its
 * children are listed, so a client without the login cannot add one behind the walk.
 * @throws MetadataFault no-node if the root does not exist, or if the servers stay unavailable.
 */
export async function protectTree(store: AclStore, root: string, plan: ProtectPlan): Promise<ProtectCounts> {
  const counts: ProtectCounts = { znodes: 0, changed: 0, denied: 0 };
  const pending = [root];
  const visit = async (path: string, attempt: number): Promise<void> => {
    try {
      let isChanged = false;
      const names = await repeatIfLost(store, async () => {
        const { acl: before, version } = await promised<VersionedAcl>((done) => store.getAcl(path, done));
        const acl = changedAcl(before, plan);
        isChanged ||= acl !== undefined;
        if (acl !== undefined && plan.action !== "check")
          await promised<void>((done) => store.setAcl(path, { acl, version }, done));
        return await promised<readonly string[]>((done) => store.children(path, done));
      });
      for (const name of names) pending.push(`${path}/${name}`);
      if (isChanged) counts.changed += 1;
      counts.znodes += 1;
    } catch (error) {
      if (isMetadataFault(error, "no-node") && path !== root) return;
      if (isMetadataFault(error, "bad-version") && attempt < attemptsMax)
        return await visit(path, attempt + 1);
      if (!isMetadataFault(error, "not-authorised")) throw error;
      counts.denied += 1;
      counts.firstDenied ??= path;
    }
  };
  while (pending.length > 0 && !plan.signal.aborted) {
    await Promise.all(pending.splice(-visitsInFlightMax).map((path) => visit(path, 1)));
    plan.progress(counts);
  }
  return counts;
}
