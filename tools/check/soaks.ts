import { releaseFormats } from "#core/base/releases";
import type { Tree } from "./tree.ts";

/** These take at most three minutes, so a release runs them in full. */
const brief = ["broker-kills", "crash-states", "disk-full", "members", "proxy-kills", "restart"];

export interface SoakRun {
  readonly name: string;
  /** Of `npm run soak`. */
  readonly args: readonly string[];
  /** Whether a release needs only its short form. */
  readonly isLong: boolean;
}

/** Every soak test, and those of upgrades once for each earlier release that they apply to. */
export function soakRuns(tree: Tree): SoakRun[] {
  const commitOf = (release: string): string =>
    new RegExp(`^## ${release}\\b.*commit (\\w+)`, "m").exec(tree.text("CHANGELOG.md"))?.[1] ?? release;
  // The first release had only the log, and `upgrade` tests the change from its format.
  const [first = "", ...later] = Object.keys(releaseFormats);
  const from = (soak: string, release: string, build: string, isLong = false): SoakRun => ({
    name: `${soak}-from-${release}`,
    args: [soak, "--from", build],
    isLong,
  });
  return tree.paths.flatMap((file) => {
    const name = /^test\/soak\/(?!main\.)([a-z-]+)\.ts$/.exec(file)?.[1];
    if (name === "upgrade") return from(name, first, commitOf(first));
    if (name === "broker-upgrade") return later.map((it) => from(name, it, commitOf(it)));
    // The last build whose programs keep the edits of a refused command.
    if (name === "program-upgrade") return from(name, "3c121b01", "3c121b01");
    if (name === "cluster-upgrade") return later.map((it) => from(name, it, it, it !== later.at(-1)));
    return name === undefined ? [] : { name, args: [name], isLong: !brief.includes(name) };
  });
}
