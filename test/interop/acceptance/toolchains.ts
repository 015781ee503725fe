import { execFile } from "node:child_process";
import * as path from "node:path";
import { promisify } from "node:util";
import { shortLivedJvm } from "#harness/java";
import { isInstalled } from "#harness/processes";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";
import { requireJava } from "../support/java.ts";

/**
 * Adds the hooks that the program in a folder needs.
 * @returns a function that builds it in a temporary directory, and returns its command line.
 */
export type Toolchain = (folder: string) => (directory: string) => Promise<readonly string[]>;

const root = "test/interop/acceptance";
const run = promisify(execFile);

function requireProgram(name: string): void {
  before(function () {
    if (!isInstalled(name)) skipLoudly(this, `${name} is not installed`);
  });
}

export const java: Toolchain = (folder) => {
  const classPath = requireJava(`${root}/${folder}`, [`${root}/Harness.java`]);
  return async (directory) => [
    ...["java", "-Xmx512m", ...shortLivedJvm, `-Duser.home=${directory}`],
    ...["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", classPath()],
  ];
};

/** The folder is a package of the module in `go`. */
export const go: Toolchain = (folder) => {
  requireProgram("go");
  return async (directory) => {
    const program = path.join(directory, "checks");
    await run("go", ["build", "-buildvcs=false", "-o", program], {
      cwd: path.join(projectRoot, root, "go", folder),
    });
    return [program];
  };
};

export const python: Toolchain = (folder) => {
  requireProgram("python3");
  return async (directory) => {
    const [cwd, packages] = [path.join(projectRoot, root, folder), path.join(directory, "packages")];
    await run("python3", ["-m", "pip", "install", "--target", packages, "-r", "requirements.txt"], { cwd });
    // A version manager's wrapper may not work with another home directory.
    const { stdout } = await run("python3", ["-c", "import sys; print(sys.executable)"], { cwd });
    return ["env", `PYTHONPATH=${packages}`, stdout.trim(), path.join(cwd, "checks.py")];
  };
};
