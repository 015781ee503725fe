import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { loadConfig } from "#prod/servers/log/config";
import { projectRoot } from "../support/sources.ts";

const read = (name: string): string => fs.readFileSync(path.join(projectRoot, "docs", name), "utf8");

describe("docs/operate/separate-servers.md", () => {
  it("shows a three-machine configuration that a node accepts, apart from the certificates", () => {
    const [, shown = ""] = /```properties\n([^`]+)```/.exec(read("operate/separate-servers.md")) ?? [];
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-operations-"));
    try {
      const file = path.join(directory, "n0.conf");
      fs.writeFileSync(file, shown.replaceAll(/^tls(Ca|Cert|Key)=.*\n/gm, "allowInsecure=true\n"));
      const { node } = loadConfig({ file, environment: {}, flags: {} });
      expect([node.self, node.listen]).to.deep.equal(["n0", "0.0.0.0:40911"]);
    } finally {
      fs.rmSync(directory, { recursive: true });
    }
  });
});
