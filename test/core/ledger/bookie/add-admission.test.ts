import { expect } from "chai";
import { kibibyte, mebibyte, millisecond, second } from "#core/base/units";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { decodeResponse, encodeOutgoingRequest } from "#core/ledger/protocol/frames";
import { inject } from "#sim/engine/hook";
import { BookieRig, entryOf, key } from "./bookie-rig.ts";
import { WireClient } from "./wire-client.ts";

const text = "x".repeat(8 * kibibyte);

function add(client, ledgerId, entryId, payload = text) {
  const body = entryOf(ledgerId, entryId, -1, payload);
  client.server.frame(
    encodeOutgoingRequest({ type: "add", ledgerId, entryId, masterKey: key, body }, BigInt(entryId)),
  );
}

const statuses = ({ responses }) => responses.map((frame) => decodeResponse(frame).status);

/** Sends adds whenever the connection is not paused, until all are answered. @returns whether it was ever paused. */
function pour(rig, client, count) {
  let [sent, wasPaused] = [0, false];
  for (let step = 0; client.responses.length < count && step < 10_000; step++) {
    while (!client.isPaused && sent < count) add(client, 1n, sent++);
    wasPaused ||= client.isPaused;
    rig.store.checkpointIfDue();
    rig.pass(5 * millisecond);
  }
  return wasPaused;
}

/** The journal stays fast, and entry logs are written at about 1 MiB/s. */
function slowDownEntryLogs(rig) {
  inject(rig.store.logs.disk, "open", "slow-entry-log", (open, path, mode, done) =>
    open(path, mode, (error, file) => {
      if (mode === "new" && path.includes("entries-"))
        inject(file, "writeSynced", "slow-entry-log", (write, position, chunks, written) => {
          const delay = Math.ceil((chunks[0].length / mebibyte) * second);
          rig.clock.at(rig.clock.monotonic() + delay, () => write(position, chunks, written));
        });
      done(error, file);
    }),
  );
}

describe("a bookie under overload", () => {
  it("serves another connection's add and fence before the backlog of a heavy one", () => {
    const rig = new BookieRig(1, 64 * mebibyte);
    const [heavy, light] = [new WireClient(rig), new WireClient(rig)];
    rig.world.settings["disk.bytesPerSecond"] = mebibyte;
    for (let entryId = 0; entryId < 400; entryId++) add(heavy, 1n, entryId);
    add(light, 2n, 0);
    const fence = { type: "read", ledgerId: 1n, entryId: -1, masterKey: key, flag: "FENCE_LEDGER" };
    light.server.frame(encodeOutgoingRequest(fence, 1n));
    rig.settle(() => light.responses.length === 2);
    expect(statuses(light)).to.deep.equal(["EOK", "EOK"]);
    rig.pass(second);
    // The fence has overtaken the adds that waited, so it applies to them.
    const stored = statuses(heavy).filter((status) => status === "EOK").length;
    expect(stored).to.be.within(1, 40);
    expect(statuses(heavy).filter((status) => status === "EFENCED").length).to.equal(400 - stored);
    expect(rig.list(1n).length).to.equal(stored);
  });

  it("acknowledges adds promptly during a checkpoint on the journal's slow disk", () => {
    const rig = new BookieRig(1, 64 * mebibyte);
    pour(rig, new WireClient(rig), 400);
    rig.world.settings["disk.bytesPerSecond"] = mebibyte / 2;
    rig.store.checkpoint();
    const latencies = [];
    for (let entryId = 0; rig.store.entryLogs.length === 0; entryId++) {
      const sentAt = rig.clock.monotonic();
      expect(rig.add(2n, entryId)).to.equal("EOK");
      latencies.push(rig.clock.monotonic() - sentAt);
    }
    expect(latencies.length).to.be.above(20);
    expect(Math.max(...latencies)).to.be.below(200 * millisecond);
  });

  it("finishes its checkpoints in time although adds saturate the same disk", () => {
    const rig = new BookieRig(1, 4 * mebibyte);
    const client = new WireClient(rig, { ...defaultBookieLimits, connectionRequestsMax: 100 });
    rig.world.settings["disk.bytesPerSecond"] = mebibyte;
    pour(rig, client, 2_000);
    expect(rig.store.entryLogs.length).to.be.above(2);
    expect(statuses(client)).to.deep.equal(Array(2_000).fill("EOK"));
  });

  it("slows adds to the pace of a flush that takes longer than they may wait @slow", () => {
    const rig = new BookieRig(1, 8 * mebibyte);
    const client = new WireClient(rig);
    slowDownEntryLogs(rig);
    let [sent, answeredAt, gapMax] = [0, rig.clock.monotonic(), 0];
    while (client.responses.length < 5_000 && gapMax < 10 * second) {
      const answered = client.responses.length;
      while (sent < Math.min(5_000, answered + 200)) add(client, 1n, sent++);
      rig.pass(20 * millisecond);
      if (client.responses.length > answered) answeredAt = rig.clock.monotonic();
      gapMax = Math.max(gapMax, rig.clock.monotonic() - answeredAt);
    }
    expect(new Set(statuses(client))).to.deep.equal(new Set(["EOK"]));
    expect(gapMax, "adds wait for single chunks").to.be.within(500 * millisecond, 2 * second);
  });

  it("serves a light connection and reports the overload while a flush slows adds down @slow", () => {
    const rig = new BookieRig(1, 8 * mebibyte);
    const [heavy, light] = [new WireClient(rig), new WireClient(rig)];
    slowDownEntryLogs(rig);
    const [lightSentAt, lightLatencies, overloaded] = [[], [], []];
    for (let step = 0, sent = 0; step < 1_000; step++) {
      while (sent < heavy.responses.length + 600 && !heavy.isPaused) add(heavy, 1n, sent++);
      if (step % 10 === 0) add(light, 2n, lightSentAt.push(rig.clock.monotonic()) - 1, "small");
      rig.pass(20 * millisecond);
      while (lightLatencies.length < light.responses.length)
        lightLatencies.push(rig.clock.monotonic() - lightSentAt[lightLatencies.length]);
      overloaded.push(rig.bookie.admission.load.isOverloaded);
    }
    expect(new Set([...statuses(heavy), ...statuses(light)])).to.deep.equal(new Set(["EOK"]));
    expect(Math.max(...lightLatencies)).to.be.below(2 * second);
    expect(lightLatencies.length).to.be.above(90);
    expect(overloaded.filter(Boolean).length).to.be.above(600);
  });

  it("pauses a connection at its limit on requests, and refuses none of its adds", () => {
    const rig = new BookieRig(1, 64 * mebibyte);
    const client = new WireClient(rig, { ...defaultBookieLimits, connectionRequestsMax: 20 });
    expect(pour(rig, client, 100)).to.equal(true);
    expect(statuses(client)).to.deep.equal(Array(100).fill("EOK"));
  });

  it("holds adds while its memtable is full, and refuses them only if no flush ends that", () => {
    const rig = new BookieRig(1, 32 * kibibyte);
    const client = new WireClient(rig);
    pour(rig, client, 100);
    expect(statuses(client)).to.deep.equal(Array(100).fill("EOK"));
    rig.flush();
    rig.store.checkpoint = () => undefined;
    rig.store.checkpointIfDue = () => undefined;
    for (let entryId = 100; entryId < 150; entryId++) add(client, 1n, entryId);
    rig.pass(defaultBookieLimits.memoryWaitMax - second);
    expect(statuses(client)).not.to.include("ETOOMANYREQUESTS");
    rig.pass(2 * second);
    expect(statuses(client).length).to.equal(150);
    expect(statuses(client).at(-1)).to.equal("ETOOMANYREQUESTS");
  });
});
