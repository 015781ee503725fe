import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { decodeMessage, encodeMessage, withOffsets } from "#core/broker/protocol/message";
import { BrokerState } from "#core/broker/state/broker-state";
import { Turns } from "#prod/platform/process/turn";
import { LegacyCommitLog } from "#prod/servers/broker/import/apache-commit-log";
import { compareCommitLogs } from "#prod/servers/broker/import/compare-commit-logs";
import type { LegacyOptions } from "#prod/servers/broker/import/import-apache";
import { writeOldMaster } from "../../../support/old-master-files.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

const firstFile = "commitlog/00000000000000000000";

/** Uses the unmodified files of a RocketMQ 5.3.3 master. */
describe("the store of an old RocketMQ master", () => {
  const home = temporaryDirectory("old", "test");
  let output: string[];
  const store = (name: string): string => path.join(home, name);
  const copy = (name: string): string => {
    writeOldMaster(store(name));
    return store(name);
  };
  const open = async (root: string, more: Partial<LegacyOptions> = {}) => {
    output = [];
    const opened = await LegacyCommitLog.open({
      root,
      commitLog: path.join(root, "commitlog"),
      directory: path.join(root, "quorumlog/old"),
      hasGroupLog: false,
      acceptsLoss: false,
      retentionMs: Number.MAX_SAFE_INTEGER,
      turns: new Turns(),
      log: (_, text) => output.push(text),
      ...more,
    });
    if (opened === undefined) throw new Error("there is no old store");
    const state = new BrokerState(opened.end);
    state.restore(opened.importedState());
    return { opened, state };
  };
  const fault = async (run: () => Promise<unknown>): Promise<string> =>
    await run().then(
      () => "none",
      (error: Error & { code: string }) => `${error.code}: ${error.message.replaceAll(home, "")}`,
    );

  it("is imported once, with topics, consumer offsets and delayed messages", async () => {
    const root = copy("a");
    const { opened, state } = await open(root);
    expect([...state.topics.keys()]).to.have.members([
      ...["%RETRY%order-readers", "Batch", "Later", "Orders", "Paid", "TBW102"],
    ]);
    expect(state.queuesOf("Orders").map(({ end }) => end)).to.deep.equal([17, 17, 18, 18]);
    expect([0, 1, 2, 3].map((queue) => state.consumed("order-readers", "Orders", queue))).to.deep.equal(
      new Array(4).fill(15),
    );
    expect(state.delayedCount, "two levels, a time, and one that a consumer gave back").to.equal(4);
    expect(
      [...state.transactions.pending.entries()].map(([offset, { group, topic }]) => [offset, group, topic]),
    ).to.deep.equal([["20153", "old-tx", "Paid"]]);
    const place = state.formatOne.queues.get("Orders@1").at(1)?.commitLogOffset ?? -1;
    const message = await new Promise<Uint8Array | undefined>((resolve) => opened.read(place, resolve));
    expect(decodeMessage(message ?? new Uint8Array(0)).properties).to.contain("key7");
    opened.stop();
    fs.rmSync(path.join(root, "config"), { recursive: true });
    const again = await open(root, { hasGroupLog: true });
    expect(again.opened.digest).to.equal(opened.digest);
    expect([...again.state.topics]).to.deep.equal([...state.topics]);
  });

  it("distinguishes copies by their messages and consumer offsets @slow", async () => {
    const [a, b, c] = ["a", "b", "c"].map(copy) as [string, string, string];
    const offsets = path.join(c, "config/consumerOffset.json");
    fs.writeFileSync(offsets, fs.readFileSync(offsets, "utf8").replace("1:15", "1:14"));
    const digests = await Promise.all([a, b, c].map(async (root) => (await open(root)).opened.digest));
    expect([digests[0] === digests[1], digests[0] === digests[2]]).to.deep.equal([true, false]);
    const warn = (): undefined => undefined;
    expect(await compareCommitLogs([a, b], warn)).to.deep.equal({ same: 93, to: 23_400, config: [] });
    expect((await compareCommitLogs([a, c], warn)).config).to.deep.equal(["consumer offsets"]);
    fs.truncateSync(path.join(b, firstFile), 22_000);
    const { same, next } = await compareCommitLogs([a, b], warn);
    expect([same, next?.[0]?.topic, next?.[1]]).to.deep.equal([87, "Batch", undefined]);
  });

  it("tolerates corrupt configuration files, and missing consumer offsets only on request", async () => {
    const root = copy("a");
    const { digest } = (await open(root)).opened;
    fs.writeFileSync(path.join(copy("b"), "config/topics.json"), '{"topicConfigTable":{');
    expect((await open(store("b"))).opened.digest, "its .bak is the same").to.equal(digest);
    expect(output.join()).to.contain("Using its .bak instead");
    fs.rmSync(path.join(copy("c"), "config"), { recursive: true });
    expect(await fault(() => open(store("c")))).to.match(/^bad-configuration: .*consumerOffset\.json/);
    const { state } = await open(store("c"), { acceptsLoss: true });
    expect(output.join()).to.contain("every consumer group starts as a new group does");
    expect([...state.topics.keys()]).to.include.members(["Orders", "Gone"]);
  });

  for (const [topic, loss] of [
    ["RMQ_SYS_TRANS_HALF_TOPIC", "name no producer group or id are not imported (1 found)"],
    ["%RETRY%order-readers_Orders", "%RETRY%order-readers_Orders are not redelivered (1 found)"],
  ])
    it(`is refused while a message waits in ${topic}, unless that loss is accepted`, async () => {
      const root = copy("a");
      const [end, host, storedAt] = [23_400, { ip: "127.0.0.1", port: 1 }, 4e12];
      const content = { topic, queue: 0, flag: 0, sysFlag: 0, properties: "", body: Buffer.from("waits") };
      const origin = { bornAt: 1, storedAt, bornHost: host, storeHost: host, reconsumed: 0 };
      const bytes = fs.readFileSync(path.join(root, firstFile));
      bytes.set(withOffsets(encodeMessage({ ...content, ...origin }), 100, end), end);
      fs.writeFileSync(path.join(root, firstFile), bytes);
      expect(await fault(() => open(root)))
        .to.match(/^bad-configuration: .*acceptImportLoss=true/)
        .and.include(loss);
      expect(fs.existsSync(path.join(root, "quorumlog"))).to.equal(false);
      await open(root, { acceptsLoss: true });
      expect(output.join()).to.include(loss);
      expect(await fault(() => open(root)), "a restart needs no consent").to.equal("none");
    });

  it("ends where a crash left a partial message, and is refused if it has a hole", async () => {
    const file = path.join(copy("a"), firstFile);
    const bytes = fs.readFileSync(file);
    bytes.fill(0, 23_300, 23_400);
    fs.writeFileSync(file, bytes);
    const { state } = await open(store("a"));
    expect(output.join()).to.contain("ends at byte 23131: ignoring the incomplete message that follows");
    expect(state.queue("Later", 1).end).to.equal(0);
    bytes.fill(0, 9_000, 9_100);
    fs.writeFileSync(path.join(copy("b"), firstFile), bytes);
    expect(await fault(() => open(store("b")))).to.match(
      /^damaged: the commit log is corrupt at byte 8767 and resumes at byte 9240/,
    );
  });

  it("finds a message that starts with zero bytes after megabytes of unwritten space", async () => {
    const file = path.join(copy("a"), firstFile);
    const at = 23_400 + 8 * 1_024 * 1_024 - 3;
    const host = { ip: "127.0.0.1", port: 1 };
    const text = {
      topic: "Orders",
      queue: 1,
      flag: 0,
      sysFlag: 0,
      properties: "",
      body: Buffer.from("late"),
    };
    const message = withOffsets(
      encodeMessage({ ...text, bornAt: 1, storedAt: 1, bornHost: host, storeHost: host, reconsumed: 0 }),
      18,
      at,
    );
    expect([...message.subarray(0, 3)]).to.deep.equal([0, 0, 0]);
    const handle = fs.openSync(file, "r+");
    fs.ftruncateSync(handle, 64 * 1_024 * 1_024);
    fs.writeSync(handle, message, 0, message.length, at);
    fs.closeSync(handle);
    expect(await fault(() => open(store("a")))).to.contain(`at byte 23400 and resumes at byte ${at}`);
  });

  it("continues with what the broker wrote in DLedger mode", async () => {
    const root = copy("a");
    // On switching modes, RocketMQ pads the master's last file.
    const master = fs.readFileSync(path.join(root, firstFile));
    const start = master.length;
    master.writeUInt32BE(start - 23_400, 23_400);
    master.writeUInt32BE(0xcbd4_3194, 23_404);
    fs.writeFileSync(path.join(root, firstFile), master);
    const entries: Uint8Array[] = [];
    let end = start;
    const append = (kind: number, body: Uint8Array): void => {
      const header = Buffer.alloc(48);
      header.writeUInt32BE(kind, 0);
      header.writeUInt32BE(48 + body.length, 4);
      header.writeBigUInt64BE(BigInt(end), 24);
      entries.push(header, body);
      end += 48 + body.length;
    };
    const host = { ip: "127.0.0.1", port: 1 };
    const common = { topic: "Orders", queue: 1, flag: 0, sysFlag: 0, properties: "", bornAt: 1, storedAt: 1 };
    for (const [at, text] of ["newer", "newest"].entries()) {
      append(2, new Uint8Array(0));
      const body = Buffer.from(text);
      const message = encodeMessage({ ...common, body, bornHost: host, storeHost: host, reconsumed: 0 });
      append(1, withOffsets(message, 17 + at, end + 48));
    }
    const data = path.join(root, "dledger-n0/data");
    fs.mkdirSync(data, { recursive: true });
    fs.writeFileSync(
      path.join(data, String(start).padStart(20, "0")),
      Buffer.concat([...entries, Buffer.alloc(500)]),
    );
    const { opened, state } = await open(root);
    const queue = state.formatOne.queues.get("Orders@1");
    expect([queue.end, opened.end]).to.deep.equal([19, end + 500]);
    const place = queue.at(18)?.commitLogOffset ?? -1;
    const message = await new Promise<Uint8Array | undefined>((resolve) => opened.read(place, resolve));
    expect(Buffer.from(decodeMessage(message ?? new Uint8Array(0)).body).toString()).to.equal("newest");
    opened.stop();
    expect((await compareCommitLogs([root, copy("b")], () => undefined)).next?.[0]?.queueOffset).to.equal(17);
  });

  it("expires by the proven age of its import, however old its messages look", async () => {
    const { opened } = await open(copy("a"), { retentionMs: 1_000 });
    expect(opened.retainedFrom(999_999)).to.equal(0);
    opened.stop();
  });

  it("belongs to its group from then on, until its messages expire", async () => {
    const root = copy("a");
    const { opened } = await open(root, { retentionMs: 1_000 });
    expect(opened.retainedFrom(1_000_000)).to.equal(opened.end);
    fs.renameSync(path.join(root, firstFile), store("moved"));
    const missing = `wrong-directory: ${path.normalize("/a/commitlog/00000000000000000000")} belongs to this group, but is missing`;
    expect(await fault(() => open(root, { hasGroupLog: true }))).to.contain(missing);
    fs.renameSync(store("moved"), path.join(root, firstFile));
    opened.forget(opened.end);
    while (fs.existsSync(path.join(root, firstFile))) await new Promise((resolve) => setTimeout(resolve, 5));
    expect(await fault(() => open(root, { hasGroupLog: true }))).to.equal("none");
    const late = await fault(() => open(copy("b"), { hasGroupLog: true }));
    expect(late).to.contain("has messages of an old broker, but this group was created without them");
  });
});
