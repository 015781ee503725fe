import { fileURLToPath } from "node:url";

/** The path of one of the compiled commands, which the hosts run unmodified. */
export function command(name: "quorumlog" | "dlog" | "dlog-daemon" | "mq"): string {
  return fileURLToPath(new URL(`../../../cli/${name}.js`, import.meta.url));
}
