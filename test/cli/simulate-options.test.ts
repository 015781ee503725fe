import assert from "node:assert/strict";
import * as fs from "node:fs";
import * as path from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { posixPath } from "#prod/platform/process/platform";
import { parseOptions } from "#simulate/config";
import { mountsFor } from "#simulate/mounts";
import { selfTestFailure, untestedVersion } from "#simulate/node-version";
import { createProject } from "../support/simulate-project.ts";
import { skipLoudly } from "../support/skip.ts";
import { projectRoot } from "../support/sources.ts";

describe("the options of simulate", () => {
  let root: string;
  before(() => {
    root = createProject({ "test/near.js": "", "near.js": "", "packages/p/package.json": "{}" });
  });
  after(() => fs.rmSync(root, { recursive: true }));

  const parse = (options: object) =>
    parseOptions(
      { hosts: { a: "counter.cjs" }, client: "client.mjs", ...options },
      path.join(root, "test/kv.test.js"),
    );

  const wrong: readonly (readonly [object, RegExp])[] = [
    [{ fault: {} }, /Unknown key "fault" in the options of simulate\. Did you mean faults\?/],
    [{ hosts: {} }, /hosts must name 1 to 64 hosts/],
    [{ hosts: ["counter.cjs"] }, /hosts must be an object/],
    [{ hosts: { My_Host: "counter.cjs" } }, /host name "My_Host" is invalid/],
    [{ hosts: { metadata0: "counter.cjs" } }, /"metadata0" is reserved/],
    [
      { hosts: { a: "gone.js" } },
      /hosts\.a, "gone\.js", is not a file\. Looked for .+test[\\/]gone\.js and .+[\\/]gone\.js/,
    ],
    [{ hosts: { a: { entry: "counter.cjs", arg: [] } } }, /in hosts\.a\. Did you mean args\?/],
    [{ hosts: { a: { entry: "counter.cjs", args: [1] } } }, /hosts\.a\.args\[0\] must be a string, but is 1/],
    [{ client: undefined }, /client must be a function or the path of a module, but is missing/],
    [{ client: (() => 1).bind(null) }, /bound or native function/],
    [{ data: { f() {} } }, /data must be plain data/],
    [{ seed: 1, seeds: 2 }, /either seed or seeds/],
    [{ seeds: "20" }, /seeds must be a whole number from 1 to 1000000, but is '20'/],
    [{ seconds: Number.NaN }, /seconds must be a number of seconds/],
    [{ faults: { crash: "1s" } }, /Did you mean crashNode\?/],
    [{ faults: { disk: { survive: 0 } } }, /not nested: write "disk\.survive"/],
    [{ faults: { crashNode: 3 } }, /faults\.crashNode must be a time such as/],
    [{ faults: { clog: "1s" } }, /needs at least two hosts/],
    [{ faults: { "load.clients": 2 } }, /applies only to quorumlog's own scenarios/],
    [{ faults: { "disk.survive": [1, 0] } }, /one value or a range/],
    [{ faults: { "network.loss": 2 } }, /a probability from 0 to 1, but is 2/],
  ];
  for (const [options, message] of wrong)
    it(`reports ${message.source.replaceAll("\\", "")}`, () => assert.rejects(parse(options), message));

  it("finds an entry next to the calling file, then in the root, or first in a root that is given", async () => {
    const hosts = {
      a: "./near.js",
      b: "counter.cjs",
      c: { entry: pathToFileURL(`${root}/near.js`), cwd: "data" },
    };
    const { plan } = await parse({ hosts });
    expect(plan.name).to.equal("kv");
    expect(plan.hosts.map(({ entry, cwd }) => [path.relative(root, entry), cwd])).to.deep.equal([
      [path.normalize("test/near.js"), "/srv"],
      ["counter.cjs", "/srv"],
      ["near.js", `${posixPath(root)}/data`],
    ]);
    expect((await parse({ hosts, root })).plan.hosts[0]?.entry).to.equal(path.join(root, "near.js"));
  });

  it("mounts a package, the node_modules above it and the packages linked into those", function () {
    if (!fs.existsSync(`${root}/node_modules/quorumlog`)) skipLoudly(this, "this system has no links");
    expect(mountsFor([path.join(root, "packages/p")])).to.include.members([
      path.join(root, "packages/p"),
      path.join(root, "node_modules"),
      projectRoot,
    ]);
    expect(mountsFor([path.join(root, "packages/p")])).to.not.include(root);
  });

  it("converts faults, and adds the settings that they need", async () => {
    const faults = {
      gracefulRestart: "2s",
      clockJump: "1s",
      "network.loss": 1e-7,
      "disk.syncMax": ["1ms", "5ms"],
    };
    const { plan } = await parse({ faults });
    expect(plan.nemesis.gracefulRestart).to.deep.equal({ min: 1e6, max: 3e6 });
    expect(plan.faults).to.deep.include({
      "clock.jumpMax": 1e7,
      "network.loss": 1e-7,
      "disk.syncMax": [1e3, 5e3],
    });
  });

  it("names an untested or failing version of Node.js, and the supported ones", () => {
    expect(untestedVersion("26.1.0")).to.equal(undefined);
    expect(untestedVersion("24.16.0")).to.match(/not tested on Node\.js 24\.16\.0.*only Node\.js 26, from/);
    expect(untestedVersion("27.0.1")).to.match(/not tested on Node\.js 27\.0\.1.*only Node\.js 26, from/);
    expect(selfTestFailure("26.0.0", "why")).to.match(
      /self-test on Node\.js 26\.0\.0.*supports Node\.js 26, from 26\.15 on.*why/s,
    );
  });
});
