import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { homeVariable, root } from "../../prod/platform/process/invocation.ts";

/**
 * The directory for `conf`, `pids` and `logs`. An installed package must not use its own: `node_modules` may
 * be read-only, and the next installation replaces it.
 */
export function home(): string {
  const chosen = process.env[homeVariable];
  if (chosen) return path.resolve(chosen);
  return root.split(path.sep).includes("node_modules") ? path.join(os.homedir(), ".quorumlog") : root;
}

/** The user's copy of a file in `conf`, or else the package's. */
export function confFile(name: string): string {
  const own = path.join(home(), "conf", name);
  return fs.existsSync(own) ? own : path.join(root, "conf", name);
}
