import type { Done } from "../base/task.ts";
import type { Metadata } from "../io/metadata.ts";
import type { Acl } from "./records.ts";

export interface VersionedAcl {
  readonly acl: readonly Acl[];
  readonly version: number;
  /** Of the znode whose ACL was read. */
  readonly childrenCount?: number;
}

/** A client of the metadata servers that can also read and change ACLs. */
export interface AclStore extends Metadata {
  getAcl(path: string, done: Done<VersionedAcl>): void;
  setAcl(path: string, acl: VersionedAcl, done: Done<void>): void;
  /** Chooses the ACL of each znode that this client creates from now on. Undefined stands for its usual one. */
  createWith(aclOf: (path: string) => readonly Acl[] | undefined): void;
}
