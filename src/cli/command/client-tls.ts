import { settingsOf } from "../../prod/clients/common/tls-options.ts";
import { readTls, type TlsMaterial } from "../../prod/platform/tls/tls-files.ts";
import type { TlsRequest } from "./client-options.ts";

/** Reads a client's TLS files. @throws LogError bad-configuration, naming the flag or variable. */
export function readClientTls({ files, origins }: TlsRequest): TlsMaterial {
  return readTls(settingsOf(files, (name) => ({ key: `--tls-${name}`, origin: origins[name] })));
}
