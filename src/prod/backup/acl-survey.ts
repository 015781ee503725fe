import type { LedgerContents } from "../../core/backup/manifest.ts";
import { forEachInPool, type Task } from "../../core/base/task.ts";
import { isMetadataFault, type Metadata } from "../../core/io/metadata.ts";
import { retried } from "../../core/io/metadata-retries.ts";
import { permissions } from "../../core/metadata/codes.ts";
import type { Acl } from "../../core/metadata/records.ts";
import type { AclStore, VersionedAcl } from "../metadata/client/protect-tree.ts";

const visitsInFlightMax = 64;

export type Protection = Pick<LedgerContents, "isProtected" | "owners">;

/** Finds out to whom a restore may give the znodes without widening anyone's access. */
export class AclSurvey {
  /** Undefined while every znode has been open to everyone. */
  private owners: readonly string[] | undefined;

  get protection(): Protection {
    return { isProtected: this.owners !== undefined, owners: this.owners ?? [] };
  }

  *addTree(metadata: Metadata & AclStore, root: string): Task<void> {
    const pending = [root];
    while (pending.length > 0 && this.owners?.length !== 0)
      yield* forEachInPool(pending.splice(-visitsInFlightMax), visitsInFlightMax, (path) =>
        this.visit(metadata, path, pending),
      );
  }

  private *visit(metadata: Metadata & AclStore, path: string, pending: string[]): Task<void> {
    try {
      const { acl, childrenCount } = yield* retried<VersionedAcl>(metadata, (done) =>
        metadata.getAcl(path, done),
      );
      this.add(acl);
      if (childrenCount === 0) return;
      for (const name of yield* retried<readonly string[]>(metadata, (done) => metadata.children(path, done)))
        pending.push(`${path}/${name}`);
    } catch (error) {
      if (isMetadataFault(error, "not-authorised")) this.owners = [];
      else if (!isMetadataFault(error, "no-node")) throw error;
    }
  }

  private add(acl: readonly Acl[]): void {
    const unlimited = acl.filter(({ perms }) => perms === permissions.all).map(({ id }) => id);
    if (unlimited.some(({ scheme }) => scheme === "world")) return;
    const users = unlimited.filter(({ scheme }) => scheme === "sasl").flatMap(({ id }) => id ?? []);
    this.owners = this.owners?.filter((user) => users.includes(user)) ?? users;
  }
}
