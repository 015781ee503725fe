import * as fs from "node:fs";
import * as path from "node:path";
import { skipLoudly } from "./skip.ts";

/** The installed browser, for Playwright. Without one, the test is skipped. */
export function chromiumPath(test: Mocha.Context): string {
  const found = ["chromium", "google-chrome"]
    .flatMap((name) =>
      (process.env.PATH ?? "").split(path.delimiter).map((folder) => path.join(folder, name)),
    )
    .find((file) => fs.existsSync(file));
  return found ?? skipLoudly(test, "no Chromium is installed");
}
