/** Generates the report and the reference of a built package, and checks its API against the releases. */
import * as fs from "node:fs";
import * as path from "node:path";
import { findBreaks } from "./compatibility.ts";
import { formatReference } from "./reference.ts";
import { formatReport } from "./report.ts";
import { readSurface, type Surface } from "./surface.ts";

const reportFile = "api/current.d.ts";
const referenceFile = "docs/API.md";
const exceptionsFile = "api/exceptions.json";

/** Incompatible changes that were accepted, for the releases that they affect. */
interface Exception {
  readonly reason: string;
  readonly releases: readonly string[];
  /** As the guard prints them. `*` stands for a name, which may contain dots. */
  readonly changes: readonly string[];
}

/**
 * @param mode `write` updates the generated files, and `check` reports them if they are out of date. The reports of
 * releases are never written, so neither mode accepts an incompatible change.
 * @returns a message for each problem.
 */
export function guardApi(root: string, mode: "write" | "check"): string[] {
  const read = (file: string): string => fs.readFileSync(path.join(root, file), "utf8");
  const surface = readSurface(read);
  const report = formatReport(surface);
  const problems = undocumented(surface);
  for (const [file, text] of [
    [reportFile, report],
    [referenceFile, formatReference(surface)],
  ] as const) {
    if (fs.existsSync(path.join(root, file)) && read(file) === text) continue;
    if (mode === "write") fs.writeFileSync(path.join(root, file), text);
    else problems.push(`${file} is out of date. Run \`npm run api\`.`);
  }
  const versions = fs
    .readdirSync(path.join(root, "api"))
    .flatMap((name) => /^(\d.*)\.d\.ts$/.exec(name)?.[1] ?? []);
  const released = new Map(versions.sort().map((version) => [version, read(`api/${version}.d.ts`)]));
  return [...problems, ...unaccepted(findBreaks(root, released, report), JSON.parse(read(exceptionsFile)))];
}

function undocumented({ entryPoints }: Surface): string[] {
  const items = new Set(entryPoints.flatMap(({ exports }) => exports.map(({ item }) => item)));
  return [...items]
    .filter(({ comment }) => comment === undefined)
    .map(({ declaredName, file }) => {
      const source = file.replace(/^dist\/(.*)\.d\.ts$/, "src/$1.ts");
      return `${source}: the export ${declaredName} has no doc comment.`;
    });
}

function unaccepted(
  breaks: ReadonlyMap<string, readonly string[]>,
  exceptions: readonly Exception[],
): string[] {
  const accepted = exceptions.flatMap(({ releases, changes }) =>
    changes.map((change) => {
      const pattern = change.replace(/[^\w *]/g, "\\$&").replaceAll("*", "[\\w.]+");
      return { releases, change, pattern: new RegExp(`^${pattern}$`) };
    }),
  );
  const unused = new Set(accepted);
  const affected = new Map<string, string[]>();
  for (const [version, changes] of breaks)
    for (const change of changes) {
      const exception = accepted.find(
        ({ releases, pattern }) => releases.includes(version) && pattern.test(change),
      );
      if (exception === undefined) affected.set(change, [...(affected.get(change) ?? []), version]);
      else unused.delete(exception);
    }
  return [
    ...[...affected].map(([change, versions]) => `Incompatible with ${versions.join(", ")}: ${change}`),
    ...[...unused].map(({ change }) => `${exceptionsFile}: "${change}" matches no change. Remove it.`),
  ];
}
