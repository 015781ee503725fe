import * as fs from "node:fs";
import * as path from "node:path";
import { digest } from "./contents.ts";

/** Variables that change what tests do. */
const testVariable =
  /^(QUORUMLOG_.*|PROPERTY_SEED|ACCEPTANCE|DIFFERENTIAL_RUNS|RANDOM_FRAMES|NODE_OPTIONS|TZ)$/;
/** Tests are skipped without these. */
const optionalPrograms = ["chromium", "ip", "javac", "mvn", "promtool", "strace", "unshare"];

/** The PATH of a test: this Node.js comes first, and what `.ci/install` unpacks comes last. */
export function searchPath(root: string): string {
  return [
    path.dirname(process.execPath),
    process.env["PATH"],
    path.join(root, ".cache/promtool/usr/bin"),
  ].join(path.delimiter);
}

/** Describes what can change the outcome of a step, other than the project's files. */
export function machineContext(root: string): string {
  const folders = searchPath(root).split(path.delimiter);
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
