import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { loadProgram } from "#prod/servers/log/load-program";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("the module of --program", () => {
  const directory = temporaryDirectory("load-program", "test");

  it("is refused with an example unless it exports a program's class", async () => {
    const sources = ["export default () => ({});", "export default {};", "export class Named {}"];
    for (const [at, source] of sources.entries()) {
      const file = path.join(directory, `${at}.mjs`);
      fs.writeFileSync(file, source);
      const error = await loadProgram(file).catch((error) => error);
      expect(error.message, source).to.include("must export a program's class, as in");
    }
  });
});
