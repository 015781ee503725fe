import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Dice } from "../../../engine/dice.ts";
import { adminAccount, keyedChecksum, secretOf } from "../accounts.ts";
import { allows, rightsByAccount } from "../model/access.ts";
import { type Fields, type Frame, noBytes } from "../model/frames.ts";

type Request = Pick<Frame, "code" | "fields" | "body">;

function sign(fields: Fields, body: Uint8Array, secret: string): Fields {
  const values = Object.entries(fields)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, value]) => value);
  return { ...fields, Signature: keyedChecksum(secret, [...values, body], "base64") };
}

/** The field `forged` reports to the monitor that the signature is not valid. */
function forge(dice: Dice, { fields: given, body }: Request): Fields {
  const fields = { ...given, forged: "true", AccessKey: adminAccount };
  const secret = secretOf(adminAccount);
  return dice.pick([
    () => ({ ...given, forged: "true" }),
    () => fields,
    () => sign(fields, body, secretOf("producer")),
    () => sign({ ...fields, AccessKey: "nobody" }, body, ""),
    () => ({ ...sign(fields, body, secret), forged: "after signing" }),
    () => sign(fields, body.length === 0 ? Uint8Array.of(1) : noBytes, secret),
  ])();
}

/** The signed fields of a request: usually an admin's, sometimes a restricted account's, and sometimes forged. */
export function signedFields(dice: Dice, request: Request): Fields {
  const { fields, body } = request;
  const as = (AccessKey: string): Fields => sign({ ...fields, AccessKey }, body, secretOf(AccessKey));
  if (fields["AccessKey"] !== undefined && fields["invalid"] === undefined) return as(fields["AccessKey"]);
  // Few messages are sent back, and those requests have a check of their own.
  const oneIn = request.code === requests.sendMessageBack ? 2 : 6;
  if (fields["invalid"] !== undefined || !dice.oneIn(oneIn)) return as(adminAccount);
  if (dice.oneIn(5)) return forge(dice, request);
  const [account, rights] = dice.pick([...rightsByAccount]);
  return as(allows(rights, request) === undefined ? adminAccount : account);
}
