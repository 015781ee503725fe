import type { NodeId } from "#core/base/brand";
import { mebibyte, second } from "#core/base/units";
import { Node } from "#core/node/node";
import type { NodePorts } from "#core/node/ports";
import { collectGarbage } from "#harness/garbage";
import type { NodeSpec, Scenario, SimNode } from "#sim/engine/scenario";
import { noWorkload } from "#sim/engine/scenario";
import type { FaultControls } from "#sim/faults/fault-controls";
import { simulatedLimits } from "#sim/models/log/core-node";
import { SimRun } from "#sim/run";
import { chunkBytes } from "#sim/world/chunks";
import { AppendLoad } from "./append-load.ts";

const growthAllowed: number = 64 * mebibyte;
/** Events to simulate between progress checks. */
const sliceEvents = 2_000;
/** Samples in each half of the run. By the first one, code is compiled and windows are full. */
const samplesPerHalf = 4;
const hour = 3_600 * second;
const seed = 1;

export interface MemorySample {
  readonly when: string;
  /** Bytes of acknowledged entries. */
  readonly appended: number;
  readonly heap: number;
  /** Bytes of buffers outside the heap, excluding the simulated disks. */
  readonly buffers: number;
  readonly disks: number;
}

export interface MemoryReport {
  readonly entryBytes: number;
  readonly segmentBytes: number;
  readonly samples: readonly MemorySample[];
  /** Peak growth of heap and buffers since the first sample. */
  readonly growth: number;
  readonly growthAllowed: number;
  /** Bytes stored on the disks per byte appended. */
  readonly disksPerByte: number;
}

export interface MemoryWork {
  /** Total bytes to append. */
  readonly bytes: number;
  readonly entryBytes: number;
  readonly segmentBytes: number;
}

/** Creates a node as the simulator does, except for the segment size. */
function nodeOf(spec: NodeSpec, ports: NodePorts, segmentBytes: number): SimNode {
  const { node: self, address: listen, peers, readOnly } = spec;
  const groups = spec.groups.map((group) => ({ group, peers, directory: group, forceBootstrap: false }));
  const limits = { ...simulatedLimits, segmentBytes };
  return new Node({ self, processId: 0, listen, groups, readOnly, limits }, ports);
}

/** Appends to one simulated group; in the second half a follower is down, and then it catches up. */
class MemoryRun {
  readonly samples: MemorySample[] = [];
  private readonly entryBytes: number;
  private readonly run: SimRun;
  private load: AppendLoad | undefined;
  private nemesis: FaultControls | undefined;

  constructor({ entryBytes, segmentBytes }: MemoryWork) {
    this.entryBytes = entryBytes;
    const scenario: Scenario = {
      name: "memory",
      summary: "appends and nothing else",
      nodes: [3],
      // The benchmark abandons the run long before this.
      duration: 1_000 * hour,
      budget: "recoverable",
      workload: noWorkload,
      faults: {},
      nemesis: (world) => {
        this.nemesis = world;
      },
    };
    this.run = new SimRun(scenario, seed, {
      createNode: (spec, ports) => nodeOf(spec, ports, segmentBytes),
      createWorkload: (world) => {
        this.load = new AppendLoad(world, entryBytes);
        return this.load;
      },
    });
  }

  measure(bytes: number): void {
    const entries = Math.max(2 * samplesPerHalf, Math.floor(bytes / this.entryBytes));
    const half = Math.floor(entries / 2);
    this.append(0, half, "all three run");
    const { nemesis } = this;
    const leader = nemesis?.leader();
    const follower = nemesis?.nodes.find((node) => node !== leader);
    if (nemesis === undefined || follower === undefined) throw new Error("no follower found");
    nemesis.crash(follower, { how: "kill" });
    this.append(half, entries, "a follower is down");
    nemesis.restart(follower);
    this.catchUp(follower);
  }

  private append(from: number, to: number, when: string): void {
    const { load } = this;
    for (let part = 1; part <= samplesPerHalf; part++) {
      const target = from + Math.floor(((to - from) * part) / samplesPerHalf);
      load?.appendUntil(target);
      this.until(() => (load?.acked ?? 0) >= target);
      this.sample(when);
    }
  }

  private catchUp(follower: NodeId): void {
    const target = this.endOf(this.nemesis?.leader());
    const first = Math.max(0, this.endOf(follower));
    for (let part = 1; part <= samplesPerHalf; part++) {
      const wanted = first + Math.floor(((target - first) * part) / samplesPerHalf);
      this.until(() => this.endOf(follower) >= wanted);
      this.sample("it catches up");
    }
  }

  private endOf(node: NodeId | undefined): number {
    return this.run.result().atEnd.find((at) => at.node === node)?.commitIndex ?? -1;
  }

  private until(reached: () => boolean): void {
    const wallMax = performance.now() + 3_600_000;
    while (!reached()) {
      if (this.run.advance(sliceEvents)) {
        const { verdict, violation } = this.run.result();
        throw new Error(`the run ended: ${verdict} ${violation?.checker} ${violation?.message}`);
      }
      if (performance.now() > wallMax) throw new Error("the target was not reached within an hour");
    }
  }

  private sample(when: string): void {
    collectGarbage();
    collectGarbage();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    const disks = this.diskBytes();
    const appended = (this.load?.acked ?? 0) * this.entryBytes;
    this.samples.push({ when, appended, heap: heapUsed, buffers: arrayBuffers - disks, disks });
  }

  private diskBytes(): number {
    const { cluster } = this.run;
    const [first] = cluster.nodes;
    let bytes = first === undefined ? 0 : cluster.diskOf(first).contents.storedBytes;
    for (const node of cluster.nodes)
      for (const file of cluster.diskOf(node).tree.files()) bytes += file.unpackedChunkCount * chunkBytes;
    return bytes;
  }
}

export function memory(work: MemoryWork): MemoryReport {
  const run = new MemoryRun(work);
  run.measure(work.bytes);
  const { samples } = run;
  const held = samples.map(({ heap, buffers }) => heap + buffers);
  const last = samples[samples.length - 1];
  return {
    entryBytes: work.entryBytes,
    segmentBytes: work.segmentBytes,
    samples,
    growth: Math.max(...held) - (held[0] ?? 0),
    growthAllowed,
    disksPerByte: last === undefined ? 0 : last.disks / last.appended,
  };
}
