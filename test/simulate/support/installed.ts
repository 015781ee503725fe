import { fileURLToPath } from "node:url";
import { simulate } from "quorumlog/simulate";

export const packagesRoot = fileURLToPath(new URL("../packages", import.meta.url));

/** `simulate` with small defaults, in the project that has the packages. */
export function withPackages(options: object) {
  return simulate({
    root: packagesRoot,
    seeds: 1,
    seconds: 0,
    shrink: false,
    regressions: false,
    ...options,
  });
}

export const statementsIn = (runs) =>
  runs.flatMap(({ timeline }) => timeline).filter(({ kind }) => kind === "statement");
