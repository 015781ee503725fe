import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import type { LogError } from "#core/base/errors";
import { findLog } from "#prod/runtime/data-directory/find-log";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("the log in a directory that a user names", () => {
  const root = temporaryDirectory("find", "test");

  const put = (...logs: readonly string[]): void => {
    for (const log of logs) {
      fs.mkdirSync(path.join(root, log), { recursive: true });
      fs.writeFileSync(path.join(root, log, "identity"), "");
    }
  };

  it("is found in a node's directory, one level down in a service's, or by its own path", () => {
    put("node/g0", "zookeeper/quorumlog/metadata");
    expect(findLog(path.join(root, "node"))).to.deep.equal({
      root: path.join(root, "node"),
      name: "g0",
      below: "",
    });
    const metadata = { root: path.join(root, "zookeeper/quorumlog"), name: "metadata" };
    expect(findLog(path.join(root, "zookeeper"))).to.deep.equal({ ...metadata, below: "quorumlog" });
    expect(findLog(path.join(root, "zookeeper/quorumlog/metadata"))).to.deep.equal({
      ...metadata,
      below: "",
    });
  });

  it("is never one that was set aside or is unfinished", () => {
    put("g0.former-20261224T010203", "g0.unfinished");
    expect(findLog(root)).to.equal(undefined);
    expect(findLog(path.join(root, "none"))).to.equal(undefined);
    put("g0");
    expect(findLog(root)?.name).to.equal("g0");
  });

  it("must be named when there are several", () => {
    put("n0/g0", "n1/g0");
    let fault: unknown;
    try {
      findLog(root);
    } catch (error) {
      fault = error;
    }
    expect((fault as LogError).code).to.equal("bad-configuration");
    expect((fault as LogError).message).to.contain(path.join(root, "n1/g0"));
  });
});
