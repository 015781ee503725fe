import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "../support/sources.ts";
import { commandsOf } from "./support/documents.ts";
import { guideShell } from "./support/guide-shell.ts";

describe("e2e: docs/operate/separate-servers.md", () => {
  const { shell } = guideShell();

  it("sets up both clusters, and reads back what it wrote", async () => {
    const outputs = new Map<string, string>();
    const commands = commandsOf("docs/operate/separate-servers.md").map(({ text }) => text);
    for (const command of [`PATH=${path.join(projectRoot, "bin")}:$PATH`, ...commands]) {
      const { output, code } = await shell.type(command);
      expect(code, `${command}\n${output}`).to.equal(0);
      outputs.set(command, output);
    }
    expect(outputs.get("quorumlog stream tail orders")).to.contain("one coffee");
    expect(outputs.get("quorumlog topic tail greetings")).to.contain("hello");
  });
});
