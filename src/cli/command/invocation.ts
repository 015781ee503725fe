import * as fs from "node:fs";
import * as path from "node:path";
import { fileURLToPath } from "node:url";

/** The path of the compiled CLI. */
export const program: string = fileURLToPath(new URL("../quorumlog.js", import.meta.url));
/** The root directory of this package. */
export const root: string = path.dirname(path.dirname(path.dirname(program)));

/**
 * The command that runs the CLI from a directory. Never npx: if the package is not installed, that would run
 * whatever the registry has under this name.
 */
export function commandFrom(directory: string): string {
  const script = path.join(root, "bin", "quorumlog");
  if (directory === root && fs.existsSync(script)) return "bin/quorumlog";
  return `node ${quoted(program)}`;
}

/** The command that runs the simulator. In the repository, it builds first. */
export function simulatorFrom(directory: string): string {
  const builds = fs.existsSync(path.join(root, "scripts", "build.mjs"));
  return directory === root && builds ? "npm run sim --" : `${commandFrom(directory)} sim`;
}

/** Quotes text for a shell. */
export function quoted(text: string): string {
  return /^[\w./:@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
