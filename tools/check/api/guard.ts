/** Generates the API reference of a built package, and checks that every export has a doc comment. */
import * as fs from "node:fs";
import * as path from "node:path";
import { formatReference } from "./reference.ts";
import { readSurface, type Surface } from "./surface.ts";

const referenceFile = "docs/reference/api.md";

/**
 * @param mode `write` updates the reference, and `check` reports it if it is out of date.
 * @returns a message for each problem.
 */
export function guardApi(root: string, mode: "write" | "check"): string[] {
  const read = (file: string): string => fs.readFileSync(path.join(root, file), "utf8");
  const surface = readSurface(read);
  const reference = formatReference(surface);
  const problems = undocumented(surface);
  if (mode === "write") fs.writeFileSync(path.join(root, referenceFile), reference);
  else if (read(referenceFile) !== reference)
    problems.push(`${referenceFile} is out of date. Run \`npm run api\`.`);
  return problems;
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
