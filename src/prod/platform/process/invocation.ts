import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { hasPosixShell, quoted } from "./platform.ts";

/** The path of the compiled CLI. */
export const program: string = fileURLToPath(new URL("../../../cli/quorumlog.js", import.meta.url));
/** The root directory of this package. */
export const root: string = path.dirname(path.dirname(path.dirname(program)));
/** The variable that names the directory for `conf`, `pids` and `logs`. */
export const homeVariable = "QUORUMLOG_HOME";

/** The scripts in `bin` whose link in an installation has another name. */
const linkNames: { readonly [script: string]: string } = { runner: "dlog-runner" };

function isOurs(file: string): boolean {
  try {
    return fs.realpathSync(file).startsWith(root + path.sep);
  } catch {
    return false;
  }
}

/** The link that npm created for a command, in a directory's project or in one above it. */
function projectLink(directory: string, name: string): string | undefined {
  const link = path.join(directory, "node_modules", ".bin", name);
  if (fs.existsSync(link)) return isOurs(link) ? link : undefined;
  return path.dirname(directory) === directory ? undefined : projectLink(path.dirname(directory), name);
}

/**
 * The command that runs one of our programs from a directory, in the form that the user would type.
 * It uses npx only where the package is installed: elsewhere, npx would run whatever the registry has under
 * that name.
 */
export function commandFrom(
  directory: string,
  script = "quorumlog",
  environment: NodeJS.ProcessEnv = process.env,
): string {
  const isHome = directory === root || directory === environment[homeVariable];
  if (isHome && hasPosixShell() && fs.existsSync(path.join(directory, "bin", script))) return `bin/${script}`;
  const name = linkNames[script] ?? script;
  // npm adds `node_modules/.bin` to the PATH of its children, but the user's next command will not have it.
  const onPath = (environment["PATH"] ?? "")
    .split(path.delimiter)
    .filter((folder) => environment["npm_command"] === undefined || !folder.includes("node_modules"))
    .map((folder) => path.join(folder, name))
    .find((file) => fs.existsSync(file));
  const link = projectLink(directory, name);
  if (link !== undefined && environment["npm_command"] !== undefined) return `npx ${name}`;
  if (onPath !== undefined && isOurs(onPath)) return name;
  if (link !== undefined) return quoted(path.relative(directory, link));
  return script === "quorumlog" ? `node ${quoted(program)}` : quoted(path.join(root, "bin", script));
}

/** The command that runs the simulator. In the repository, it builds first. */
export function simulatorFrom(directory: string): string {
  const builds = fs.existsSync(path.join(root, "scripts", "build.mjs"));
  return directory === root && builds ? "npm run sim --" : `${commandFrom(directory)} sim`;
}
