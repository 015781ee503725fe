import { forEachConcurrently, type Task } from "../../base/task.ts";
import type { ClientContext } from "../client/context.ts";
import { bookieDenial } from "../denial.ts";
import { bookieIds } from "../metadata/registration.ts";
import { freeDiskSpace } from "../protocol/request.ts";
import { callBookie } from "../repair/copies.ts";

const probesMax = 8;

/**
 * Repair treats a denial like any failure of a bookie, so to a client without credentials every ledger seems to lack copies.
 * @throws LedgerFault not-authorised if bookies deny this client access, and none serves it.
 */
export function* requireAccess(context: ClientContext): Task<void> {
  const { writable } = yield* bookieIds(context.store.port, context.store.root);
  let denying: string | undefined;
  let isServed = false;
  yield* forEachConcurrently(writable.slice(0, probesMax), probesMax, function* (bookie) {
    const response = yield* callBookie(context, bookie, { type: "bookie-info", requested: freeDiskSpace });
    if (response?.status === "EUA") denying = bookie;
    else if (response !== undefined) isServed = true;
  });
  if (denying !== undefined && !isServed) throw bookieDenial(denying, "read", "read");
}
