import * as fs from "node:fs";
import * as path from "node:path";
import type { Plan, RunOutcome } from "../guest/protocol.ts";
import { printable } from "./text.ts";

/** Explains the absence of a project's file, such as `.env`, from a working directory. */
export function projectFileHint(plan: Plan, { missingInCwd }: RunOutcome): string | undefined {
  const isInProject = (file: string, directory: string): boolean =>
    plan.mounts.some((mount) => (directory + path.sep).startsWith(mount + path.sep)) &&
    (fs.existsSync(path.join(directory, file)) || isInProject(file, path.dirname(directory)));
  const found = missingInCwd.find(({ host, file }) => {
    const { entry } = plan.hosts.find(({ name }) => name === host) ?? plan.client;
    return isInProject(file, path.dirname(entry));
  });
  if (found === undefined) return undefined;
  return `${found.host} did not find ${printable(found.file)}, because its working directory does not hold the project's files. If it needs that file, set \`cwd: "."\` or pass it in \`files\`.`;
}
