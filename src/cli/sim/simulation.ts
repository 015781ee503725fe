import * as fs from "node:fs";
import { createRequire } from "node:module";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { root } from "../../prod/platform/process/invocation.ts";
import { quoted } from "../../prod/platform/process/platform.ts";
import { suggestion } from "../../prod/platform/process/suggest.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import {
  type CreateWorkload,
  nodeCounts,
  type RunOptions,
  type Scenario,
} from "../../sim/engine/scenario.ts";
import { faultNames } from "../../sim/faults/catalogue.ts";
import { allRegimeNames } from "../../sim/faults/regimes.ts";
import { knobPaths } from "../../sim/faults/settings.ts";
import { prodScenarios } from "./prod-scenarios.ts";

/** Custom nodes, custom clients, or both. */
export type Service = Pick<RunOptions, "createNode" | "createWorkload">;

/** What `--scenario` names. */
export interface Simulation {
  readonly scenario: Scenario;
  /** Whether it comes from a module, which may use promises. */
  readonly isCustom: boolean;
  readonly service: Service;
}

/** What a module may export. */
interface Exports {
  readonly scenario?: unknown;
  readonly createNode?: unknown;
  readonly createWorkload?: unknown;
  readonly simulation?: unknown;
  readonly default?: unknown;
}

/** Whether `--scenario` names a module and not a built-in scenario. */
export function isModule(name: string): boolean {
  return /[\\/]|\.\w+$/.test(name);
}

/** The path of a scenario's module; undefined for a built-in scenario that has none. */
export function moduleOf(name: string): string | undefined {
  if (isModule(name)) return name;
  const isProd = prodScenarios.some((scenario) => scenario.name === name);
  return isProd ? path.join(root, "dist/scenarios", `${name.replace("-", "/")}.js`) : undefined;
}

/** Finds a built-in scenario by name, or loads a module by path. @throws UsageError */
export async function findSimulation(name: string): Promise<Simulation> {
  return isModule(name)
    ? loadSimulation(name)
    : { scenario: await builtInScenario(name), isCustom: false, service: {} };
}

/** A scenario's file is named after it. Loading only that file skips the services that it does not use. */
async function builtInScenario(name: string): Promise<Scenario> {
  const exports: object = /^[a-z-]+$/.test(name) ? await import(`#scenarios/${name}`).catch(() => ({})) : {};
  const found = (Object.values(exports) as readonly Scenario[]).find((one) => one.name === name);
  // The catalogue reports an unknown name, or the error of a file that failed to load.
  return found ?? (await import("./catalogue.ts")).findScenario(name);
}

/** The options of `simulate`, if the name is that of a module which exports them. @throws UsageError */
export async function findSimulateOptions(name: string): Promise<unknown> {
  const file = moduleOf(name);
  if (file === undefined) return undefined;
  const exported = await loadModule(file);
  if (exported.scenario !== undefined) return undefined;
  return (
    exported.simulation ??
    ("hosts" in exported || "client" in exported ? (exported.default ?? exported) : undefined)
  );
}

async function loadModule(name: string): Promise<Exports> {
  const file = path.resolve(name);
  const usageError = (why: string): UsageError => new UsageError(`--scenario ${name}: ${why}`);
  if (!fs.existsSync(file)) throw usageError("no such file");
  const stripsTypes = "typescript" in process.features && Boolean(process.features.typescript);
  if (file.endsWith(".tsx") || (/\.[cm]?ts$/.test(file) && !stripsTypes))
    throw usageError(
      "this version of Node.js cannot run it; compile it first, and pass the resulting .js file",
    );
  const other = otherCopy(file);
  if (other !== undefined)
    throw usageError(`it imports another copy of this package; run that one: node ${quoted(other)} sim ...`);
  let found: Exports;
  try {
    found = await import(pathToFileURL(file).href);
  } catch (error) {
    throw usageError(`it cannot be loaded: ${error instanceof Error ? error.stack : String(error)}`);
  }
  // A CommonJS module's exports are its default export.
  return { ...(found.default as object | undefined), ...found };
}

async function loadSimulation(name: string): Promise<Simulation> {
  const exported = await loadModule(name);
  const flaw = flawOf(exported.scenario) ?? flawOfService(exported);
  if (flaw !== undefined) throw new UsageError(`--scenario ${name}: ${flaw}`);
  const { createNode, createWorkload } = exported as Service;
  const service: Service = {
    ...(createNode === undefined ? {} : { createNode }),
    ...(createWorkload === undefined ? {} : { createWorkload: guarded(createWorkload) }),
  };
  return { scenario: exported.scenario as Scenario, isCustom: true, service };
}

/** Defers an error in creating the clients to the start of the run, so that it is reported with its seed. */
function guarded(createWorkload: CreateWorkload): CreateWorkload {
  return (world, options) => {
    try {
      return createWorkload(world, options);
    } catch (error) {
      const start = (): void => {
        throw error;
      };
      return { acked: 0, histories: [], start, stop() {}, finish: () => undefined, waitingFor: () => "" };
    }
  };
}

/**
 * The CLI path of the package copy that the file would import, if it is not this one. Two copies would not
 * recognize each other's errors.
 */
function otherCopy(file: string): string | undefined {
  let library: string;
  try {
    library = createRequire(file).resolve("quorumlog/sim");
  } catch {
    // The module may not import the library: a scenario needs only types.
    return undefined;
  }
  const other = path.resolve(fs.realpathSync(library), "../../..");
  return other === fs.realpathSync(root) ? undefined : path.join(other, "dist/cli/quorumlog.js");
}

/** Validates an exported scenario. The compiler catches more. */
function flawOf(value: unknown): string | undefined {
  if (typeof value !== "object" || value === null) return "it exports no `scenario`";
  const scenario = value as Partial<Scenario>;
  const { nodes, duration, budget, faults, disturbances } = scenario;
  if (typeof scenario.name !== "string") return "its scenario has no name";
  const logless = scenario.createService !== undefined && nodes?.length === 0;
  if (!logless && !(Array.isArray(nodes) && nodes.length > 0 && nodes.every((n) => nodeCounts.includes(n))))
    return `its scenario's \`nodes\` must be a list of sizes from ${nodeCounts.join(", ")}`;
  if (!Number.isSafeInteger(duration) || (duration as number) <= 0)
    return "its scenario's `duration` is not a time in microseconds";
  if (budget !== "recoverable" && budget !== "unrestricted")
    return "its scenario's `budget` is neither recoverable nor unrestricted";
  if (typeof scenario.workload !== "object" || scenario.workload === null)
    return "its scenario has no `workload`; use `noWorkload` for an empty one";
  return (
    unknownIn("faults", faults ?? {}, knobPaths) ??
    unknownIn(
      "regimes",
      Object.fromEntries([scenario.regimes ?? []].flat().map((name) => [name, true])),
      allRegimeNames,
    ) ??
    unknownIn("disturbances", disturbances ?? {}, faultNames)
  );
}

function unknownIn(field: string, value: unknown, known: readonly string[]): string | undefined {
  if (typeof value !== "object" || value === null) return `its scenario has no \`${field}\``;
  const unknown = Object.keys(value).find((name) => !known.includes(name));
  return unknown === undefined
    ? undefined
    : `its scenario's \`${field}\` has the unknown key ${unknown}.${suggestion(unknown, known)}`;
}

function flawOfService(exported: Exports): string | undefined {
  const parts = ["createNode", "createWorkload"];
  for (const [name, value] of Object.entries(exported)) {
    if (parts.includes(name) && typeof value !== "function")
      return `its export \`${name}\` is not a function`;
    // Otherwise a misspelled export would silently simulate the log instead, and pass.
    if (!parts.includes(name) && /^create_?(node|workload)/i.test(name))
      return `its export \`${name}\` is not recognized.${suggestion(name, parts)}`;
  }
  const { budget } = exported.scenario as Scenario;
  return exported.createNode !== undefined && budget === "recoverable"
    ? "its scenario's `budget` needs checks that apply only to quorumlog's own log: with custom nodes, set it to unrestricted"
    : undefined;
}
