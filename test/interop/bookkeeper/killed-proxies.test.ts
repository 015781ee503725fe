import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect } from "chai";
import { projectRoot } from "../../support/sources.ts";
import { requireJava } from "../support/java.ts";

describe("interop: write proxies that are killed under load", () => {
  requireJava("test/interop/bookkeeper");

  it("store every record once and in order, for our reader and for DistributedLog's", async () => {
    const args = ["dist/soak/main.js", "proxy-kills", "--short"];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: projectRoot });
    expect(stdout).to.contain("by Apache DistributedLog");
  });
});
