import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { ApacheModel } from "#bench/metadata/apache-model";
import { LogError } from "#core/base/errors";
import { type ImportOptions, importZookeeper } from "#prod/maintenance/import-zookeeper/import-zookeeper";
import { refuseUnaccountedData, unfinishedImport } from "#prod/servers/metadata/data-directory";
import { skipLoudly } from "../../../support/skip.ts";
import { projectRoot } from "../../../support/sources.ts";

/** A server that ran 30 transactions, with a fuzzy snapshot after every ten. */
function apacheFiles(): Record<string, Uint8Array> {
  const model = new ApacheModel();
  const files: Record<string, Uint8Array> = { "snapshot.0": model.snapshot() };
  const create = (): void =>
    model.run({
      session: 1n,
      writes: [{ op: "create", path: `/n${model.zxid}`, data: null, user: 0, kind: "persistent" }],
    });
  for (const zxid of [10, 20, 30]) {
    while (model.zxid < zxid) create();
    files[`log.${(zxid - 9).toString(16)}`] = model.log(zxid - 9, zxid);
    if (zxid < 30)
      files[`snapshot.${zxid.toString(16)}`] = model.snapshot(() => model.zxid < zxid + 2 && create());
  }
  return files;
}

describe("importZookeeper", () => {
  let [root, from, to] = ["", "", ""];
  const inner = (name: string): string => path.join(from, "version-2", name);
  const remove = (...names: string[]): void => {
    for (const name of names) fs.rmSync(inner(name));
  };
  const flip = (name: string, at: number): void => {
    const bytes = fs.readFileSync(inner(name));
    bytes[at] ^= 1;
    fs.writeFileSync(inner(name), bytes);
  };
  const run = (more: Partial<ImportOptions> = {}) =>
    importZookeeper({
      dataDir: from,
      dataLogDir: from,
      to: undefined,
      servers: undefined,
      snapshotOnly: false,
      ignoreDigest: false,
      progress: () => undefined,
      ...more,
    });
  const refusal = async (more: Partial<ImportOptions> = {}): Promise<string> => {
    const error = await run({ to, ...more }).catch((cause) => cause);
    expect(error).to.be.instanceOf(LogError);
    return `${error.code}: ${error.message}`;
  };
  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-import-"));
    [from, to] = [path.join(root, "from"), path.join(root, "to")];
    fs.mkdirSync(inner(""), { recursive: true });
    fs.mkdirSync(to);
    for (const [name, bytes] of Object.entries(apacheFiles())) fs.writeFileSync(inner(name), bytes);
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  const accepted: [string, () => void, RegExp?][] = [
    ["whole files", () => undefined],
    ["purged files", () => remove("snapshot.0", "snapshot.a", "log.1", "log.b")],
    ["logs without a snapshot", () => remove("snapshot.0", "snapshot.a", "snapshot.14")],
    ["an empty last log", () => fs.writeFileSync(inner("log.1f"), "")],
    ...[2, 4, 8, 15].flatMap((length) =>
      [0, 100].map((zeros) => [
        `a last log with ${length} bytes of its header and ${zeros} zeros`,
        () => {
          const header = fs.readFileSync(inner("log.15")).subarray(0, length);
          fs.writeFileSync(inner("log.1f"), Buffer.concat([header, Buffer.alloc(zeros)]));
        },
      ]),
    ),
    ["transactions that were logged twice", () => fs.copyFileSync(inner("log.15"), inner("log.16"))],
    ["an invalid newest snapshot", () => flip("snapshot.14", 200), /snapshot\.14: .*an older snapshot/],
    [
      "a truncated compressed snapshot",
      () => {
        fs.writeFileSync(
          inner("snapshot.14.gz"),
          gzipSync(fs.readFileSync(inner("snapshot.14"))).subarray(0, 99),
        );
        remove("snapshot.14");
      },
      /snapshot\.14\.gz: unexpected end/,
    ],
    [
      "a torn last record",
      () => fs.appendFileSync(inner("log.15"), fs.readFileSync(inner("log.15")).subarray(16, 40)),
      /incomplete record/,
    ],
  ];
  for (const [name, prepare, warning] of accepted)
    it(`reads all transactions from ${name}`, async () => {
      prepare();
      const summary = await run();
      expect(summary).to.include({ lastZxid: "0x1e", znodes: 33, sessions: 1 });
      expect(summary.warnings.join()).to.match(warning ?? /^$/);
    });

  it("keeps a server from starting empty after a commit that failed", async () => {
    // A directory that is not empty makes the rename fail.
    const progress = () => {
      if (fs.existsSync(path.join(to, unfinishedImport, "myid")))
        fs.mkdirSync(path.join(to, "myid", "in-the-way"), { recursive: true });
    };
    expect(await refusal({ progress })).to.contain("cannot write");
    fs.rmSync(path.join(to, "myid"), { recursive: true });
    expect(() => refuseUnaccountedData({ dataDir: to, dataLogDir: to })).to.throw("has not finished");
    expect(await run({ to })).to.include({ znodes: 33 });
  });

  const refused: [string, () => void, RegExp][] = [
    [
      "a missing log",
      () => remove("snapshot.14", "log.b"),
      /^damaged: .*gap: transaction 0xa is followed by 0x15/,
    ],
    [
      "a missing last log",
      () => remove("log.15"),
      /^damaged: .*ends at 0x14, but the snapshot has changes up to 0x15/,
    ],
    ["logs that end before the snapshot", () => remove("log.15", "log.b"), /^damaged: the log ends at 0xa/],
    ["a gap before an empty log", () => fs.writeFileSync(inner("log.20"), ""), /^damaged: .*gap/],
    ["a last log with part of another header", () => fs.writeFileSync(inner("log.1f"), "ZKSN"), /^damaged: /],
    ["a corrupt record", () => flip("log.15", 60), /^damaged: .*log\.15: the record at offset 16/],
    ["no logs", () => remove("log.1", "log.b", "log.15"), /^bad-configuration: .*--from-log/],
    [
      "purged logs without a snapshot",
      () => remove("snapshot.0", "snapshot.a", "snapshot.14", "log.1"),
      /^bad-configuration: .*logs begin at 0xb, and there is no snapshot/,
    ],
    [
      "an invalid snapshot that the log does not reach",
      () => fs.writeFileSync(inner("snapshot.30"), ""),
      /^damaged: .*snapshot at 0x30, which is invalid/,
    ],
    [
      "an ensemble's member without --servers",
      () => fs.writeFileSync(inner("currentEpoch"), "3"),
      /--servers 1,2,3/,
    ],
  ];
  for (const [name, prepare, message] of refused)
    it(`refuses ${name}, and leaves nothing behind`, async () => {
      prepare();
      expect(await refusal()).to.match(message);
      expect(fs.readdirSync(to)).to.deep.equal([]);
    });

  for (const [name, lose] of [
    ["deleted", () => remove("snapshot.14", "log.15")],
    ["truncated", () => fs.truncateSync(inner("log.15"), fs.statSync(inner("log.15")).size - 20)],
  ] as const)
    it(`notices by the zxid that ZooKeeper reported that the newest log was ${name}`, async () => {
      expect(await run({ reportedZxid: 0x1e })).to.include({ lastZxid: "0x1e" });
      lose();
      expect((await run()).lastZxid, "the files alone look complete").not.to.equal("0x1e");
      expect(await refusal({ reportedZxid: 0x1e })).to.match(/^damaged: .*0x1e, but the files lack it/);
      expect(fs.readdirSync(to)).to.deep.equal([]);
    });

  it("accepts the start of an epoch as the reported zxid, if the server has joined that epoch", async () => {
    fs.writeFileSync(inner("currentEpoch"), "3");
    expect(await run({ reportedZxid: 0x3_0000_0000 })).to.include({ lastZxid: "0x1e" });
    for (const reportedZxid of [0x1f, 0x3_0000_0001, 0x4_0000_0000])
      expect(await refusal({ reportedZxid, servers: [1] })).to.include("the files lack it");
  });

  it("reads an ensemble's logs that have neither a snapshot nor a digest only on request", async () => {
    remove("snapshot.0", "snapshot.a", "snapshot.14");
    fs.writeFileSync(inner("currentEpoch"), "3");
    expect(await refusal({ servers: [1] })).to.match(/logs but no snapshot.*--logs-only/);
    expect(await run({ logsOnly: true })).to.include({ snapshot: null, znodes: 33 });
  });

  it("writes neither over existing data nor among the source's files", async () => {
    expect(await refusal({ to: from })).to.match(/not empty: it contains version-2/);
    expect(await refusal({ to: inner("new") })).to.match(/never changed/);
    fs.writeFileSync(path.join(to, "myid"), "2\n");
    expect(await refusal()).to.match(/does not contain 1/);
    expect(fs.readdirSync(from, { recursive: true })).to.have.length(7);
  });

  it("checks the destination in a dry run, and writes nothing", async () => {
    expect(await refusal({ to: from, dryRun: true })).to.match(/not empty/);
    expect(await refusal({ to: inner("log.1/new"), dryRun: true })).to.match(/log\.1 is not a directory/);
    expect((await run({ to: path.join(to, "new"), dryRun: true })).servers).to.deep.equal([]);
    expect(fs.readdirSync(to)).to.deep.equal([]);
  });

  it("leaves nothing when it is cancelled while it writes", async () => {
    const progress = (step: string): void => {
      if (step.includes("zk2")) throw new LogError("cancelled", "interrupted");
    };
    expect(await refusal({ servers: [1, 2, 3], progress })).to.match(/^cancelled/);
    expect(fs.readdirSync(to)).to.deep.equal([]);
  });

  it("refuses a source that changes meanwhile", async () => {
    expect(await refusal({ progress: () => fs.writeFileSync(inner("log.1f"), "") })).to.match(
      /^directory-in-use/,
    );
    expect(fs.readdirSync(to)).to.deep.equal([]);
  });

  it("refuses a source whose log another process has open", async function () {
    if (process.platform !== "linux") skipLoudly(this, "open files are found through /proc");
    const log = fs.openSync(inner("log.15"), "r");
    const holder = spawn("sleep", ["60"], { stdio: [log, "ignore", "ignore"] });
    try {
      await once(holder, "spawn");
      expect(await refusal()).to.include(`process ${holder.pid} has`);
    } finally {
      holder.kill();
      fs.closeSync(log);
    }
  });

  for (const args of [["zoo.cfg"], ["2181", "from"]])
    it(`refuses the source of an idle server with the arguments ${args.join(" ")}, but not a copy`, async function () {
      if (process.platform !== "linux") skipLoudly(this, "servers are found through /proc");
      fs.writeFileSync(path.join(root, "zoo.cfg"), `tickTime=2000\ndataDir=${from}\n`);
      const main = "org.apache.zookeeper.server.quorum.QuorumPeerMain";
      const server = spawn("sh", ["-c", "read line", main, ...args], { cwd: root });
      try {
        await once(server, "spawn");
        expect(await refusal()).to.include(`directory-in-use: process ${server.pid} is a ZooKeeper server`);
        const copy = path.join(root, "copy");
        fs.cpSync(from, copy, { recursive: true });
        expect(await run({ dataDir: copy, dataLogDir: copy })).to.include({ lastZxid: "0x1e" });
      } finally {
        server.kill();
      }
    });

  describe("with the files that ZooKeeper 3.9.3 wrote", () => {
    beforeEach(() => {
      fs.rmSync(from, { recursive: true });
      fs.cpSync(path.join(projectRoot, "test/golden/zookeeper-files"), from, { recursive: true });
    });

    it("reads a Snappy snapshot, and arrives at ZooKeeper's digest", async () => {
      const summary = await run();
      expect(summary).to.include({ digest: "matches" });
      expect(summary.snapshot).to.match(/\.snappy$/);
      expect(summary.warnings.join()).to.match(/extendedTypesEnabled/);
    });

    it("notices by the digest that a snapshot is from another server", async () => {
      const [name = ""] = fs.readdirSync(inner("")).filter((one) => one.startsWith("snapshot."));
      remove(name);
      fs.writeFileSync(inner(name.replace(".snappy", "")), new ApacheModel().snapshot());
      expect(await refusal()).to.match(/^damaged: .*does not match the digest/);
      expect(await run({ ignoreDigest: true })).to.include({ digest: "differs" });
    });
  });
});
