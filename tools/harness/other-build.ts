import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as library from "#prod/index";
import { UsageError } from "#prod/platform/process/usage-error";

const repository = fileURLToPath(new URL("../../..", import.meta.url));

/** Another build of quorumlog, whose nodes and clients run beside this one's. */
export interface OtherBuild {
  readonly root: string;
  readonly clients: typeof library;
}

/**
 * @param from a folder that contains a build, or a commit to build under `directory`.
 * @throws UsageError if it is neither, or if the build fails.
 */
export async function otherBuild(from: string, directory: string): Promise<OtherBuild> {
  const root = fs.existsSync(path.join(from, "package.json")) ? path.resolve(from) : make(from, directory);
  const program = path.join(root, "dist/cli/quorumlog.js");
  if (!fs.existsSync(program)) throw new UsageError(`${root} was not built`);
  const file = pathToFileURL(path.join(root, "dist/prod/index.js")).href;
  const clients = (await import(file)) as typeof library;
  return { root, clients };
}

function make(commit: string, directory: string): string {
  if (!/^[\w./~^-]+$/.test(commit) || commit.startsWith("-"))
    throw new UsageError(`${JSON.stringify(commit)} is neither a commit nor a folder with a build`);
  const root = path.join(directory, "build");
  fs.mkdirSync(root);
  const archive = path.join(directory, "build.tar");
  run(repository, "git", ["archive", "--output", archive, commit]);
  run(root, "tar", ["-xf", archive]);
  // Use npm's cache where possible.
  run(root, "npm", ["ci", "--prefer-offline", "--no-audit", "--no-fund"]);
  run(root, "npm", ["run", "build"]);
  return root;
}

function run(cwd: string, program: string, args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(program, [...args], { cwd, encoding: "utf8" });
  if (status === 0) return;
  const why = error?.message ?? stderr.trim().split("\n").slice(-3).join("; ");
  throw new UsageError(`${program} ${args.join(" ")} failed: ${why}`);
}
