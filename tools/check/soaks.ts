import type { Tree } from "./tree.ts";

/** A release runs these in full. All but `cluster-upgrade` take at most three minutes. */
const inFull = [
  "broker-kills",
  "cluster-upgrade",
  "crash-states",
  "disk-full",
  "jobs",
  "members",
  "proxy-kills",
  "queue-idle",
  "queue-keys",
  "restart",
];

export interface SoakRun {
  readonly name: string;
  /** Of `npm run soak`. */
  readonly args: readonly string[];
  /** Whether a release needs only its short form. */
  readonly isLong: boolean;
}

/** Every soak test. */
export function soakRuns(tree: Tree): SoakRun[] {
  return tree.paths.flatMap((file) => {
    const name = /^test\/soak\/(?!main\.)([a-z-]+)\.ts$/.exec(file)?.[1];
    // The last build whose programs keep the edits of a refused command.
    if (name === "program-upgrade") return { name, args: [name, "--from", "3c121b01"], isLong: false };
    return name === undefined ? [] : { name, args: [name], isLong: !inFull.includes(name) };
  });
}
