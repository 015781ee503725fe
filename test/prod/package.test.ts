import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { version } from "#prod/platform/process/version";
import { run } from "../e2e/support/run.ts";
import { projectRoot } from "../support/sources.ts";

describe("the package", () => {
  it("knows its version, without a file that a bundle would miss", () => {
    const { version: packed } = JSON.parse(fs.readFileSync(path.join(projectRoot, "package.json"), "utf8"));
    expect(version).to.equal(packed);
  });

  it("does not load gRPC for a client, which never uses it @slow", async () => {
    const script = `
      import { createRequire } from "node:module";
      await import("quorumlog");
      console.log(Object.keys(createRequire(import.meta.url).cache).filter((file) => file.includes("grpc")).length);
      await import("quorumlog/server");
      console.log(Object.keys(createRequire(import.meta.url).cache).some((file) => file.includes("grpc")));
    `;
    const args = ["--input-type=module", "--eval", script];
    const { stdout, stderr } = await run(process.execPath, args, { cwd: projectRoot });
    expect(stdout.toString(), stderr).to.equal("0\ntrue\n");
  });
});
