import { createRequire } from "node:module";
import * as path from "node:path";
import { parseMutant } from "../mutants/mutant.ts";
import type { Checkout } from "./checkout.ts";
import { machineContext } from "./environment.ts";
import {
  assetInputs,
  folderInputs,
  moduleInputs,
  possibleInputs,
  sharedInputs,
  typedInputs,
} from "./inputs.ts";
import { soakRuns } from "./soaks.ts";
import { groupName, type Step, type TestAction } from "./step.ts";
import type { Input, Tree } from "./tree.ts";

/** `change` trusts the base commit. `all` trusts it only for the mutants outside the sample. `release` adds the rest. */
export type Level = "change" | "all" | "release";

/** The suites run seed 1 of every scenario, with few faults. */
const scenarioSeed = 2;

/** These mutants show that the simulator still finds bugs in each part of the system. */
export const mutantSample: readonly string[] = [
  "vote-ignores-log",
  "match-of-another-leader",
  "save-is-not-synced",
  "retry-is-appended-again",
  "snapshot-loses-modification-times",
  "reader-may-add",
  "records-before-a-segment-are-forgotten",
  "future-store-time-is-carried-on",
];

/** It runs the commands of all manuals, so each manual is a step of its own. */
const manualsTest = "test/e2e/docs.test.ts";
const packageScript = "test/e2e/package-check.mjs";

type Suite = TestAction["mocha"] & { readonly spec: readonly string[]; readonly ignore?: readonly string[] };

/** Lists the steps of a check. */
export class Plan {
  private readonly checkout: Pick<Checkout, "root" | "tree" | "isCommitted">;
  private readonly tree: Tree;
  private readonly level: Level;
  private readonly context: string;
  private readonly shared: readonly Input[];
  private readonly possible: readonly Input[];
  private readonly documents: readonly string[];
  private readonly simulations = new Map<string, readonly Input[]>();

  constructor(checkout: Plan["checkout"], level: Level) {
    this.checkout = checkout;
    this.tree = checkout.tree;
    this.level = level;
    this.context = machineContext(checkout.root);
    this.shared = sharedInputs(this.tree);
    this.possible = possibleInputs(this.tree);
    this.documents = this.tree.paths.filter((file) => file.endsWith(".md"));
  }

  /** In the order in which they start. A filter that names a group of soak tests adds it at any level. */
  steps(filters: readonly string[] = []): Step[] {
    const isRelease = this.level === "release";
    const isNamed = (group: string): boolean => filters.some((name) => groupName({ name }) === group);
    return [
      this.lint(),
      this.api(),
      ...this.tests("quick"),
      this.package(),
      ...this.tests("slow"),
      ...this.tests("simulate"),
      ...this.tests("e2e"),
      ...this.tests("interop", { filter: { fgrep: "@slow", invert: true } }),
      ...(isRelease ? this.tests("interop", { group: "interop-slow", filter: { fgrep: "@slow" } }) : []),
      ...this.scenarios(),
      ...this.mutants(),
      ...(isRelease ? this.tests("backends") : []),
      ...(isRelease || isNamed("soak") ? this.soaks("soak") : []),
      ...(isNamed("soak-full") ? this.soaks("soak-full") : []),
    ];
  }

  /** One step for each file of a suite in test/suites. */
  tests(suite: string, options: { readonly group?: string; readonly filter?: Partial<Suite> } = {}): Step[] {
    const { group = suite, filter } = options;
    const config: Suite = createRequire(import.meta.url)(
      path.join(this.checkout.root, `test/suites/${suite}.cjs`),
    );
    const { spec, ignore = [], ...mocha } = { ...config, ...filter };
    const [included, ignored] = [globPattern(spec), globPattern(ignore)];
    const files = this.tree.paths.filter((file) => included.test(file) && !ignored.test(file));
    return files.flatMap((file) => {
      const closure = this.tree.closure([file, ...mocha.require.map((name) => path.posix.normalize(name))]);
      const testCode = closure.files
        .filter((name) => name.startsWith("test/"))
        .map((name) => this.tree.text(name))
        .join();
      if (mocha.fgrep !== undefined && !mocha.invert && !testCode.includes(mocha.fgrep)) return [];
      const inputs = [...closure.files.map((name): Input => `code:${name}`), ...this.shared];
      const reachesOut = [...closure.packages].some((name) =>
        /^(node:(fs|child_process|worker)|quorumlog)/.test(name),
      );
      const isIsolated =
        closure.hasComputedImport || [...closure.packages].some((name) => name.startsWith("quorumlog"));
      const step = (name: string, documents: readonly string[], env = {}): Step => ({
        name: `${group}:${name}`,
        action: { type: "test", file, mocha, env, isIsolated },
        context: this.context,
        inputs,
        ...(suite !== "quick" &&
          this.trustingBase([
            ...inputs,
            ...(reachesOut || isIsolated ? this.possible : []),
            ...(testCode.includes("test/mutants") ? folderInputs(this.tree, "test/mutants") : []),
            ...documents.map((document): Input => `commands:${document}`),
          ])),
      });
      if (file !== manualsTest)
        return step(
          file,
          this.documents.filter((name) => testCode.includes(name)),
        );
      const manuals = this.documents.filter((name) => /^(docs|scenarios)\//.test(name));
      return manuals.map((manual) =>
        step(manual, [manual, "README.md", "docs/start/tour.md"], { DOCUMENT: manual }),
      );
    });
  }

  private lint(): Step {
    const args = ["node_modules/@biomejs/biome/bin/biome", "check", "--error-on-warnings"];
    const inputs = this.tree.paths
      .filter((file) => !file.endsWith(".md"))
      .map((file): Input => `text:${file}`);
    return { name: "lint", action: { type: "script", args }, context: this.context, inputs };
  }

  /** The references contain doc comments, so the sources count with their whole text. */
  private api(): Step {
    const args = ["dist/tools/check/api/main.js", "--check"];
    const files = this.tree.paths.filter((file) => /^src\/.*\.ts$|^docs\/reference\//.test(file));
    const inputs: Input[] = [
      "exists:docs/reference/api.md",
      ...files.map((file): Input => `text:${file}`),
      ...this.shared,
    ];
    return { name: "api", action: { type: "script", args }, context: this.context, inputs };
  }

  private package(): Step {
    const { tree } = this;
    const triggers: Input[] = [
      ...this.shared,
      ...moduleInputs(tree, [packageScript]),
      "text:test/e2e/installed-session.sh",
      "text:test/e2e/support/runner-check.mjs",
      ...["bin", "conf"].flatMap((folder) => folderInputs(tree, folder)),
      ...["develop/testing", "reference/commands", "start/install"].map(
        (name): Input => `commands:docs/${name}.md`,
      ),
    ];
    const commands = this.documents.map((document): Input => `commands:${document}`);
    return {
      name: "package",
      action: { type: "script", args: [packageScript] },
      // Its installation from a Git URL sees only what is committed.
      context: this.context + this.checkout.isCommitted,
      inputs: [
        ...triggers,
        ...commands,
        ...typedInputs(tree),
        ...assetInputs(tree, triggers),
        ...folderInputs(tree, "examples"),
      ],
      ...(this.level === "change" && { triggers, isOnDemand: true }),
    };
  }

  private scenarios(): Step[] {
    const names = this.tree.paths.flatMap(
      (file) => /^scenarios\/(?!index\.)([\w-]+)\.ts$/.exec(file)?.[1] ?? [],
    );
    return names.map((scenario) => {
      const inputs = this.simulationInputs(scenario);
      const action = { type: "scenario", scenario, seed: scenarioSeed } as const;
      return {
        name: `scenario:${scenario}`,
        action,
        context: this.context,
        inputs,
        ...this.trustingBase(inputs),
      };
    });
  }

  private mutants(): Step[] {
    const engine = folderInputs(this.tree, "tools/mutants");
    return this.tree.paths.flatMap((file): Step | [] => {
      const name = /^test\/mutants\/([^/]+)\.json$/.exec(file)?.[1];
      if (name === undefined) return [];
      const mutant = parseMutant(this.tree.text(file));
      // An invalid mutant fails when it runs.
      const { file: edited = file, scenario = "index" } = typeof mutant === "string" ? {} : mutant;
      const triggers: Input[] = [`text:${file}`, `code:${edited}`, `code:scenarios/${scenario}.ts`];
      const step = { name: `mutant:${name}`, action: { type: "mutant", mutant: name } } as const;
      if (mutantSample.includes(name)) {
        const inputs = [...triggers, ...this.simulationInputs(scenario), ...engine];
        return { ...step, context: this.context, inputs, ...this.trustingBase(inputs) };
      }
      return { ...step, context: "", inputs: triggers, triggers, isOnDemand: true };
    });
  }

  /** `soak` is what a release needs, and `soak-full` has the full form of those that it shortens. */
  private soaks(group: "soak" | "soak-full"): Step[] {
    return soakRuns(this.tree)
      .filter(({ isLong }) => isLong || group === "soak")
      .map(({ name, args, isLong }) => ({
        name: `${group}:${name}`,
        action: { type: "soak", args: isLong && group === "soak" ? [...args, "--short"] : args },
        context: this.context,
        inputs: this.shared,
      }));
  }

  private simulationInputs(scenario: string): readonly Input[] {
    const entries = [`scenarios/${scenario}.ts`, "tools/check/scenario-worker.ts"];
    return this.simulations.getOrInsertComputed(scenario, () => [
      ...moduleInputs(this.tree, entries),
      ...this.shared,
    ]);
  }

  private trustingBase(triggers: readonly Input[]): Pick<Step, "triggers"> {
    return this.level === "change" ? { triggers } : {};
  }
}

function globPattern(globs: readonly string[]): RegExp {
  const parts: Readonly<Record<string, string>> = { "**/": "(.*/)?", "**": ".*", "*": "[^/]*" };
  const patterns = globs.map((glob) =>
    glob.replace(/\*\*\/?|[^\w/-]/g, (part) => parts[part] ?? `\\${part}`),
  );
  return new RegExp(`^(${patterns.join("|")})$`);
}
