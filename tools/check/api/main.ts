/** `npm run api`: regenerates the reference pages. With `--check`, it writes nothing. */
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { guardReferences } from "../references/pages.ts";
import { guardApi } from "./guard.ts";

const { values } = parseArgs({ options: { check: { type: "boolean" } } });
const root = fileURLToPath(new URL("../../../..", import.meta.url));
const mode = values.check ? "check" : "write";
const problems = [...guardApi(root, mode), ...(await guardReferences(root, mode))];
if (problems.length > 0) {
  process.stderr.write(`${problems.join("\n")}\nSee "Generated references" in CONTRIBUTING.md.\n`);
  process.exitCode = 1;
}
