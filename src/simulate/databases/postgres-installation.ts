import * as fs from "node:fs";
import * as path from "node:path";
import { isDirectory } from "../mounts.ts";

/** Where Debian, Red Hat, Alpine, Homebrew, MacPorts, Postgres.app and EDB's installer put each version. */
const usualPlaces: readonly (readonly [parent: string, prefix: string])[] = [
  ["/usr/lib/postgresql", ""],
  ["/usr", "pgsql-"],
  ["/usr/libexec", "postgresql"],
  ["/opt/homebrew/opt", "postgresql"],
  ["/usr/local/opt", "postgresql"],
  ["/home/linuxbrew/.linuxbrew/opt", "postgresql"],
  ["/opt/local/lib", "postgresql"],
  ["/Applications/Postgres.app/Contents/Versions", ""],
  ["/Library/PostgreSQL", ""],
];

export const installationHint =
  "Install version 14 or later with `apt install postgresql`, `brew install postgresql@18` or `conda install -c conda-forge postgresql`. It need not be running. If it is elsewhere, set QUORUMLOG_POSTGRES_BIN to the directory of `postgres` and `initdb`.";

/** @returns the directory of the server's programs, given that directory or its parent. */
export function serverDirectory(directory: string): string | undefined {
  return [path.resolve(directory), path.resolve(directory, "bin")].find((bin) =>
    ["postgres", "initdb"].every((program) => fs.existsSync(path.join(bin, program))),
  );
}

/** The server on the PATH, or else the newest one in a usual place. */
export function findPostgres(): string | undefined {
  const version = (directory: string): number => Number(/\d+/.exec(path.basename(directory)));
  const installed = usualPlaces
    .filter(([parent]) => isDirectory(parent))
    .flatMap(([parent, prefix]) =>
      fs
        .readdirSync(parent)
        .filter((name) => name.startsWith(prefix))
        .map((name) => path.join(parent, name)),
    )
    .sort((a, b) => version(b) - version(a));
  const onPath = (process.env["PATH"] ?? "").split(path.delimiter).filter((entry) => path.isAbsolute(entry));
  return [...onPath, ...installed].map(serverDirectory).find((bin) => bin !== undefined);
}
