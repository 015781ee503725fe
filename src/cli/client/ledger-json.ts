import type { LedgerMetadata } from "../../core/ledger/metadata/ledger-metadata.ts";

export const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");

export function metadataJson(metadata: LedgerMetadata): object {
  const {
    creationToken: _,
    password,
    customMetadata,
    fragments,
    state,
    length,
    lastEntryId,
    ...rest
  } = metadata;
  return {
    ...rest,
    state,
    ...(state === "CLOSED" ? { length, lastEntryId } : {}),
    ...(password === undefined ? {} : { password: base64(password) }),
    ensembles: fragments,
    customMetadata: Object.fromEntries([...customMetadata].map(([key, value]) => [key, base64(value)])),
  };
}
