/** The file of a name server's key-value pairs: RocketMQ's `kvConfig.json`, with a version and a checksum. */
import { crc32c } from "../base/crc32c.ts";
import { LogError } from "../base/errors.ts";
import { toJson } from "../broker/state/entries.ts";

/** The values of each namespace, by key. */
export type Namespaces = Map<string, Map<string, string>>;

const fileVersion = 1;

export function encodeValues(namespaces: Namespaces): Uint8Array {
  const configTable = Object.fromEntries(
    [...namespaces].map(([name, values]) => [name, Object.fromEntries(values)]),
  );
  return toJson({ version: fileVersion, crc32c: crc32c(toJson(configTable)), configTable });
}

/** RocketMQ's own files have neither a version nor a checksum. @throws LogError damaged or wrong-version. */
export function decodeValues(bytes: Uint8Array): Namespaces {
  const corrupt = (why: string): LogError =>
    new LogError("damaged", `the file is corrupt: ${why}. Restore it, or delete it and set the values again`);
  let file: { readonly version?: unknown; readonly crc32c?: unknown; readonly configTable?: unknown };
  try {
    file = Object(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes)));
  } catch {
    throw corrupt(bytes.length === 0 ? "it is empty" : "it is not JSON in UTF-8");
  }
  const entriesOf = (table: unknown): [string, unknown][] => {
    if (typeof table !== "object" || table === null || Array.isArray(table))
      throw corrupt("it has no valid configTable");
    return Object.entries(table);
  };
  const { version, configTable } = file;
  if (version !== undefined && version !== fileVersion)
    throw new LogError("wrong-version", "a later release wrote the file. Upgrade this name server");
  const namespaces: Namespaces = new Map();
  for (const [name, table] of entriesOf(configTable)) {
    const values = entriesOf(table);
    if (values.some(([, value]) => typeof value !== "string")) throw corrupt("a value is not a string");
    namespaces.set(name, new Map(values as [string, string][]));
  }
  if ((version ?? file.crc32c) !== undefined && file.crc32c !== crc32c(toJson(configTable as object)))
    throw corrupt("its checksum does not match");
  return namespaces;
}
