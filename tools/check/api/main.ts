/** `npm run api`. With `--check`, it writes nothing. */
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { guardApi } from "./guard.ts";

const { values } = parseArgs({ options: { check: { type: "boolean" } } });
const problems = guardApi(
  fileURLToPath(new URL("../../../..", import.meta.url)),
  values.check ? "check" : "write",
);
if (problems.length > 0) {
  process.stderr.write(`${problems.join("\n")}\nSee "The public API" in CONTRIBUTING.md.\n`);
  process.exitCode = 1;
}
