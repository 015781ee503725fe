import * as fs from "node:fs";
import * as path from "node:path";
import { posixPath } from "../prod/platform/process/platform.ts";
import type { Plan, RunOutcome } from "./guest/protocol.ts";
import { printable } from "./text.ts";

/** Explains the absence of a project's file, such as `.env`, from a working directory. */
export function projectFileHint(plan: Plan, { missingInCwd }: RunOutcome): string | undefined {
  const findAbove = (file: string, directory: string): string | undefined => {
    if (!plan.mounts.some((mount) => (directory + path.sep).startsWith(mount + path.sep))) return undefined;
    const exists = ["", ".js", ".json"].some((suffix) => fs.existsSync(path.join(directory, file + suffix)));
    return exists ? directory : findAbove(file, path.dirname(directory));
  };
  for (const { host, file } of missingInCwd) {
    const { entry, cwd } = plan.hosts.find(({ name }) => name === host) ?? plan.client;
    const directory = findAbove(file, path.dirname(entry));
    if (directory === undefined || posixPath(directory) === cwd || /[\\/]node_modules\b/.test(directory))
      continue;
    const setting = posixPath(path.relative(plan.root ?? directory, directory)) || ".";
    return `${host} did not find ${printable(file)}, because its working directory does not hold the project's files. If it needs that file, set \`cwd: "${setting}"\` or pass it in \`files\`.`;
  }
  return undefined;
}
