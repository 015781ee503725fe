/** The background workers that `quorumlog races` runs beside the service. */
import * as path from "node:path";
import { InputError } from "../../prod/platform/process/command-fault.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import type { Service } from "../../simulate/first-test/probe.ts";
import {
  findEntry,
  scriptProgram,
  scriptSettings,
  splitWords,
  workerScripts,
} from "../../simulate/first-test/start-up.ts";
import { assignments } from "../sim/service-arguments.ts";
import type { RacesOptions } from "./races-options.ts";

/** By host name. @throws InputError */
export function workersOf(options: RacesOptions, service: Service, root: string): Record<string, Service> {
  const { worker: commands = [] } = options;
  const workers = commands.map((command, index): [string, Service] => {
    const words = findEntry(command) === undefined ? splitWords(command) : [command];
    const position = words.findIndex((word) => !/^\w+=/.test(word));
    const [name = "", ...args] = position === -1 ? [] : words.slice(position);
    const entry = name === "" ? undefined : findEntry(name);
    if (entry === undefined)
      throw new InputError(
        `--worker ${name || "without a module"} is not a file or an installed package with a command. Name the worker's module, without node or npm, followed by its arguments.`,
      );
    const script = scriptSettings(entry, root, workerScripts(root));
    const execArgv = options.execArgv ?? [...new Set([...(service.execArgv ?? []), ...script.execArgv])];
    const env = { ...script.env, ...assignments(options.env), ...assignments(words.slice(0, position)) };
    return [
      commands.length === 1 ? "worker" : `worker${index + 1}`,
      { entry, cwd: ".", args, execArgv, env },
    ];
  });
  return Object.fromEntries(workers);
}

/** Undefined unless the project has a script that seems to start a worker. */
export function workerHint(root: string): string | undefined {
  const [name] = workerScripts(root);
  if (name === undefined) return undefined;
  const [file, ...args] = scriptProgram(root, name) ?? [];
  const command =
    file === undefined ? "FILE" : quoted([path.relative(".", path.resolve(root, file)), ...args].join(" "));
  return `package.json has the script "${name}", which is not started. To search its jobs too, add --worker ${command}.`;
}
