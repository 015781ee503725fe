import { expect } from "chai";
import { type GroupId, groupId, type NodeId } from "#core/base/brand";
import { encodeEntries, recordHeaderBytes } from "#core/base/entry";
import type { TraceEvent } from "#core/io/trace";
import { directorySeed, encodeBatchHeader } from "#core/storage/format/batch";
import { batchHeaderBytes, positionOf } from "#core/storage/format/format";
import { decodeIdentity } from "#core/storage/format/identity";
import { encodeSlot, slotBytes } from "#core/storage/format/meta";
import type { Cluster } from "#sim/models/log/cluster";
import { coreNode } from "#sim/models/log/core-node";
import { LogMap } from "#sim/models/log/log-map";
import type { World } from "#sim/world/world";
import { clusterOf, seededWorld } from "../../sim/support/unrestricted-cluster.ts";

const second = 1_000_000;
const group = groupId("g0");

/** Three nodes without clients. There are no checkers either, because they would abort these runs. */
class Trio {
  readonly events: TraceEvent[] = [];
  readonly world: World;
  readonly cluster: Cluster;

  constructor(seed: number) {
    this.world = seededWorld(seed);
    this.cluster = clusterOf(this.world, group, 3, coreNode);
    this.world.trace.listen(({ event }) => this.events.push(event));
    for (const node of this.cluster.nodes) this.cluster.start(node);
  }

  run(seconds: number): TraceEvent[] {
    const from = this.events.length;
    this.world.scheduler.run(this.world.scheduler.now + seconds * second);
    return this.events.slice(from);
  }

  get leader(): NodeId {
    const led = this.events.filter((event) => event.kind === "role" && event.role === "leader");
    return led[led.length - 1]?.node as NodeId;
  }
}

/**
 * Replaces the last entry with another of the same index and term, with valid checksums. No crash can cause
 * this.
 */
function forgeLastEntry(trio: Trio, node: NodeId, of: GroupId): void {
  const { tree } = trio.cluster.diskOf(node);
  const map = LogMap.of(tree, of);
  if (map === undefined) throw new Error("the node has a log");
  const seed = directorySeed(directoryIdOf(trio, node));
  const last = map.frames.filter(({ header }) => header.count > 0).pop();
  if (last === undefined || last.header.payloadBytes !== recordHeaderBytes)
    throw new Error("it ends with a no-op");
  const content = { kind: "data", body: new Uint8Array(0), session: 0, sequence: 0 } as const;
  const bytes = last.file.read(last.offset + batchHeaderBytes, recordHeaderBytes);
  const term = new DataView(bytes.buffer, bytes.byteOffset).getUint32(20);
  const [forged] = encodeEntries(last.header.previous, term, [content]);
  if (forged === undefined) throw new Error("one entry is forged");
  last.file.corrupt(last.offset + batchHeaderBytes, forged.block);
  for (const { header, segment, offset, file: where } of map.frames) {
    if (header.previous.index !== forged.index) continue;
    const previous = { ...header.previous, chainCrc: forged.chainCrc };
    where.corrupt(offset, encodeBatchHeader({ ...header, previous }, seed, positionOf(segment, offset)));
  }
}

/** Makes the directory forget the commit index, as if the node had been killed before it learned it. */
function forgetCommitted(trio: Trio, node: NodeId, of: GroupId): void {
  const map = LogMap.of(trio.cluster.diskOf(node).tree, of);
  const seed = directorySeed(directoryIdOf(trio, node));
  map?.slots.forEach((record, slot) => {
    if (record === undefined) return;
    const { sequence, meta, lastTruncation } = record;
    map.meta?.corrupt(slot * slotBytes, encodeSlot({ sequence, meta, lastTruncation }, seed, slot));
  });
}

function directoryIdOf(trio: Trio, node: NodeId): string {
  const file = trio.cluster
    .diskOf(node)
    .tree.files()
    .find((one) => isIdentity(one.read(0, one.length)));
  if (file === undefined) throw new Error("the node has a directory");
  return decodeIdentity(file.read(0, file.length)).directoryId;
}

function isIdentity(bytes: Uint8Array): boolean {
  return new TextDecoder().decode(bytes.subarray(0, 9)) === "quorumlog";
}

describe("a node whose log differs from its leader's", () => {
  it("fails, and after a restart neither votes nor campaigns, whichever other node is down", () => {
    const trio = new Trio(3);
    trio.run(5);
    const { leader } = trio;
    const [wrong, other] = trio.cluster.nodes.filter((node) => node !== leader) as [NodeId, NodeId];
    trio.cluster.crash(wrong, "kill");
    trio.run(1);
    forgeLastEntry(trio, wrong, group);
    trio.cluster.start(wrong);
    const failed = trio.run(1).find((event) => event.kind === "fault" && event.fault === "failed-start");
    expect(failed, "its directory knows what was committed").to.deep.include({ node: wrong });
    expect(failed)
      .to.have.property("detail")
      .that.matches(/entry at \d+ differs from the one that was committed/);

    trio.cluster.crash(wrong, "kill");
    forgetCommitted(trio, wrong, group);
    trio.cluster.start(wrong);
    const reported = trio.run(5).filter((event) => event.node === wrong && event.kind === "standing");
    expect(reported).to.deep.include.members([{ ...reported[0], standing: "failed" }]);

    trio.cluster.crash(wrong, "kill");
    trio.run(1);
    trio.cluster.crash(leader, "kill");
    trio.cluster.start(wrong);
    const after = trio.run(10);
    // An operator restarts the failed node repeatedly.
    const states = after.flatMap((event) =>
      event.kind === "recovered" && event.node === wrong ? [event.standing] : [],
    );
    expect([...new Set(states)]).to.deep.equal(["failed"]);
    const deeds = after.filter(
      (event) =>
        event.node === wrong &&
        (event.kind === "vote" ||
          event.kind === "match" ||
          (event.kind === "role" && event.role !== "follower")),
    );
    expect(deeds).to.deep.equal([]);
    expect(after.some((event) => event.kind === "role" && event.role === "leader")).to.equal(false);

    // The two nodes that agree make progress.
    trio.cluster.start(leader);
    const led = trio.run(5).filter((event) => event.kind === "role" && event.role === "leader");
    expect([leader, other]).to.include(led[0]?.node);
  });
});
