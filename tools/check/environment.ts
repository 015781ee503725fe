import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { nodeExecutable } from "#prod/base/platform";
import { digest } from "./contents.ts";

const supportedNodes = [20, 22, 24, 26];
/** Variables that change what tests do. */
const testVariable =
  /^(QUORUMLOG_.*|PROPERTY_SEED|ACCEPTANCE|DIFFERENTIAL_RUNS|RANDOM_FRAMES|NODE_OPTIONS|TZ)$/;
/** Tests are skipped without these. */
const optionalPrograms = ["chromium", "ip", "javac", "mvn", "promtool", "strace", "unshare"];

export interface NodeInstallation {
  /** Appended to the name of a group: `@22`, or "" for the running version. */
  readonly suffix: string;
  readonly executable: string;
  readonly version: string;
}

export const runningNode: NodeInstallation = {
  suffix: "",
  executable: process.execPath,
  version: process.version,
};

/** Where `.ci/install` puts the other supported versions. The steps of a missing one fail. */
export function otherNodes(root: string): NodeInstallation[] {
  return supportedNodes
    .filter((major) => !process.version.startsWith(`v${major}.`))
    .map((major) => {
      const executable = path.join(root, `.cache/node-${major}`, nodeExecutable());
      return { suffix: `@${major}`, executable, version: `${spawnSync(executable, ["--version"]).stdout}` };
    });
}

/** The PATH of a test: its own Node.js comes first, and what `.ci/install` unpacks comes last. */
export function searchPath(root: string, node: string): string {
  return [path.dirname(node), process.env["PATH"], path.join(root, ".cache/promtool/usr/bin")].join(
    path.delimiter,
  );
}

/** Describes what can change the outcome of a step, other than the project's files. */
export function machineContext(root: string): string {
  const folders = searchPath(root, process.execPath).split(path.delimiter);
  const programs = optionalPrograms.map((name) => {
    const found = folders.map((folder) => path.join(folder, name)).find((file) => fs.existsSync(file));
    return found && fs.realpathSync(found);
  });
  const installed = path.join(root, "node_modules/.package-lock.json");
  const packages = fs.existsSync(installed) && digest(fs.readFileSync(installed));
  const variables = Object.entries(process.env).filter(([name]) => testVariable.test(name));
  const { version, platform, arch } = process;
  return JSON.stringify([version, platform, arch, process.getuid?.(), programs, packages, variables.sort()]);
}
