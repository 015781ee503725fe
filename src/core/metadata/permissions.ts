import type { Permission } from "../io/wire.ts";
import { type OperationName, operations } from "./codes.ts";

/**
 * The permission that each operation requires of the client's certificate on a TLS port. Znode ACLs apply as
 * well.
 */
const needs: { readonly [name in OperationName]: Permission } = {
  exists: "read",
  getData: "read",
  getACL: "read",
  getChildren: "read",
  getChildren2: "read",
  getEphemerals: "read",
  getAllChildrenNumber: "read",
  multiRead: "read",
  sync: "read",
  checkWatches: "read",
  removeWatches: "read",
  setWatches: "read",
  setWatches2: "read",
  addWatch: "read",
  ping: "read",
  auth: "read",
  sasl: "read",
  whoAmI: "read",
  closeSession: "read",
  create: "append",
  create2: "append",
  createContainer: "append",
  createTTL: "append",
  delete: "append",
  setData: "append",
  setACL: "append",
  check: "append",
  multi: "append",
  reconfig: "admin",
  error: "admin",
};

const byType: ReadonlyMap<number, Permission> = new Map(
  Object.entries(needs).map(([name, permission]) => [operations[name as OperationName], permission]),
);

/** An operation that is not classified needs `admin`. */
export const permissionOf = (type: number): Permission => byType.get(type) ?? "admin";
