import { createHmac } from "node:crypto";
import type { Hmac } from "../../../core/broker/access/signatures.ts";

export const hmac: Hmac = (secret, parts, encoding) => {
  const digest = createHmac("sha1", secret);
  for (const part of parts) digest.update(part);
  return digest.digest(encoding);
};
