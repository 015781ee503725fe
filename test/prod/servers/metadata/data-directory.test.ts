import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { refuseUnaccountedData } from "#prod/servers/metadata/data-directory";

const own = "quorumlog/metadata/identity";

describe("a metadata server's directories", () => {
  const cases: [string, string[], RegExp | undefined][] = [
    [
      "Apache's snapshot",
      ["data/version-2/snapshot.0"],
      /"quorumlog import zookeeper --from \S+data --from-log \S+log --to/,
    ],
    ["an import that was killed", ["data/import.unfinished/myid"], /has not finished/],
    ["the whole import of an ensemble", [`data/server.2/${own}`], /the one for this server/],
    ["Apache's log", ["log/version-2/log.100000001"], /Apache ZooKeeper/],
    ["Apache's own subdirectory as dataDir", ["data/snapshot.1f.gz"], /Apache ZooKeeper/],
    ["Apache's data beside ours", [`log/${own}`, "data/version-2/snapshot.2a"], /Apache ZooKeeper/],
    ["our data from before dataLogDir was set", [`data/${own}`], /Remove the key dataLogDir/],
    [
      "our data and unrelated files",
      [`log/${own}`, "data/myid", "data/lost+found/1", "log/log.txt"],
      undefined,
    ],
  ];
  for (const [name, files, refusal] of cases)
    it(`are ${refusal === undefined ? "accepted" : "refused"} with ${name}`, () => {
      const home = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-metadata-"));
      try {
        for (const file of files) {
          fs.mkdirSync(path.dirname(`${home}/${file}`), { recursive: true });
          fs.writeFileSync(`${home}/${file}`, "");
        }
        const check = (): void =>
          refuseUnaccountedData({ dataDir: `${home}/data`, dataLogDir: `${home}/log` });
        if (refusal === undefined) expect(check).not.to.throw();
        else expect(check).to.throw(refusal).with.property("code", "wrong-directory");
      } finally {
        fs.rmSync(home, { recursive: true });
      }
    });
});
