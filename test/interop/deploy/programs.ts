import * as fs from "node:fs";
import * as path from "node:path";
import { skipLoudly } from "../../support/skip.ts";
import { projectRoot } from "../../support/sources.ts";

export const programPath = (name: string): string => path.join(projectRoot, ".cache/deploy/bin", name);

export function needsProgram(context: Mocha.Context, name: string): void {
  if (!fs.existsSync(programPath(name))) skipLoudly(context, `${name} is missing: run .ci/install --release`);
}
