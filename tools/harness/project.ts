import { createRequire } from "node:module";
import * as path from "node:path";

/** The root of the checkout, whether this file runs from its source or from `dist`. */
export const projectRoot: string = path.dirname(
  createRequire(import.meta.url).resolve("quorumlog/package.json"),
);

export const ownVersion: string = createRequire(import.meta.url)("quorumlog/package.json").version;

/** For build output and class paths of other software. Git ignores it, and it can be deleted at any time. */
export const cacheDirectory: string = path.join(projectRoot, ".cache");

/** The path of a compiled command. */
export function compiledProgram(name: "quorumlog" | "dlog" | "mq", build: string = projectRoot): string {
  return path.join(build, "dist/cli", `${name}.js`);
}
