import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { orUndefined } from "../or-undefined.ts";
import type { Plan } from "../protocol.ts";

/** The directory of an optional package that any of the programs, or quorumlog itself, could import. */
export function findPackage(
  { client, hosts }: Plan,
  name: string,
  isSupported: (version: string) => boolean,
): string | undefined {
  return [client.entry, ...hosts.map(({ entry }) => entry), import.meta.url]
    .flatMap((importer) => createRequire(importer).resolve.paths(name) ?? [])
    .map((modules) => join(modules, name))
    .find((directory) =>
      orUndefined(() =>
        isSupported(JSON.parse(readFileSync(join(directory, "package.json"), "utf8")).version),
      ),
    );
}
