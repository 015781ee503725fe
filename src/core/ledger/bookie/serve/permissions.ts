import type { Permission } from "../../../io/wire.ts";
import type { BookieRequest } from "../../protocol/request.ts";

const needs: { readonly [type in BookieRequest["type"]]: Permission } = {
  read: "read",
  "read-lac": "read",
  "list-entries": "read",
  "bookie-info": "read",
  auth: "read",
  "start-tls": "read",
  unserved: "read",
  add: "append",
  "write-lac": "append",
  force: "append",
};

/** The permission that a request needs of the client's certificate. A fence stops the ledger's writer, so it is a write. */
export function permissionOf(request: BookieRequest): Permission {
  return request.type === "read" && request.flag === "FENCE_LEDGER" ? "append" : needs[request.type];
}
