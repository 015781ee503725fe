import * as path from "node:path";
import { expect } from "chai";
import { skipLoudly } from "../support/skip.ts";
import { projectRoot } from "../support/sources.ts";
import { commandsOf } from "./support/documents.ts";
import { GuideShell } from "./support/guide-shell.ts";

describe("e2e: docs/DEPLOYMENT.md", function () {
  this.timeout(180_000);
  let shell: GuideShell | undefined;
  before(function () {
    const lacks = GuideShell.lacks();
    if (lacks !== undefined) skipLoudly(this, lacks);
    shell = GuideShell.open();
  });
  after(() => shell?.close());

  it("sets up both clusters, and reads back what it wrote", async () => {
    const outputs = new Map<string, string>();
    const commands = commandsOf("docs/DEPLOYMENT.md").map(({ text }) => text);
    for (const command of [`PATH=${path.join(projectRoot, "bin")}:$PATH`, ...commands]) {
      const { output, code } = (await shell?.type(command)) ?? { output: "", code: -1 };
      expect(code, `${command}\n${output}`).to.equal(0);
      outputs.set(command, output);
    }
    expect(outputs.get("quorumlog stream tail orders")).to.contain("one coffee");
    expect(outputs.get("quorumlog topic tail greetings")).to.contain("hello");
  });
});
