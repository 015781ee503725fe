import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { LogError } from "../../../core/base/errors.ts";
import type { Application } from "../../../core/commitlog/application.ts";
import { EventStore } from "../../../core/events/event-store.ts";
import { eventsProgram } from "../../../core/events/format.ts";
import { jobsProgram } from "../../../core/jobs/format/limits.ts";
import { JobStore } from "../../../core/jobs/job-store.ts";

export const builtInPrograms: ReadonlyMap<string | undefined, () => Application> = new Map<
  string,
  () => Application
>([
  [eventsProgram, () => new EventStore()],
  [jobsProgram, () => new JobStore()],
]);

export function isApplication(program: unknown): program is Application {
  const methods = ["apply", "snapshot", "restore"] as const;
  return methods.every((method) => typeof (program as Application | undefined)?.[method] === "function");
}

/**
 * Creates the program that `--program` names: `events`, `jobs`, or a module whose default export is the program's class.
 * @throws LogError bad-configuration.
 */
export async function loadProgram(name: string): Promise<Application> {
  const builtIn = builtInPrograms.get(name);
  if (builtIn !== undefined) return builtIn();
  const file = path.resolve(name);
  try {
    const { default: exported } = await import(pathToFileURL(file).href);
    // A compiler that emits CommonJS nests the default export.
    const Class = exported?.default ?? exported;
    const program = Class?.prototype === undefined ? undefined : new Class();
    if (isApplication(program)) return program;
  } catch (cause) {
    const text = `cannot load the program ${file}: ${String(cause)}\nSpecify ${eventsProgram}, ${jobsProgram}, or the file of a module.`;
    throw new LogError("bad-configuration", text, { cause });
  }
  throw new LogError(
    "bad-configuration",
    `${file} must export a program's class, as in: export default class extends Program { ... }`,
  );
}
