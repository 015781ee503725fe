import { concatBytes } from "../../../../core/base/bytes.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import type { OutboundWire } from "../../../../core/io/wire.ts";
import type { BookieLimits } from "../../../../core/ledger/bookie/limits.ts";
import type { BookieId } from "../../../../core/ledger/metadata/ledger-metadata.ts";
import {
  bookieProtocol,
  encodeOutgoingRequest,
  type OutgoingRequest,
} from "../../../../core/ledger/protocol/frames.ts";
import { type Dice, processDice } from "../../../engine/dice.ts";
import type { ClientHost } from "../../../engine/scenario.ts";
import type { LedgerCluster } from "../ledger-cluster.ts";
import { protocolLimits } from "../model/bookie-refusals.ts";
import { headerOf, type LedgerBounds, never } from "../model/bookie-state.ts";
import { encodeV2Call, int64s, keyOfV2Call, type V2Call } from "./protocol-v2.ts";

/** Scratch ledgers have ids from here on, above those of all other clients. A double cannot hold them. */
export const scratchIdMin: bigint = 2n ** 63n - 2n ** 24n + 1n;
const { keyBytesMax, entryIdMax, lacBytesMin, lacBytesMax, overheadBytesMax } = protocolLimits;
const malformedFrames: readonly (readonly number[])[] = [
  [2],
  [0, 2, 0, 0],
  [2, 9, 0, 0],
  [2, 1, 0, 0, 7],
  [2, 2, 0, 0, 7],
];
const wrongKey: Uint8Array = new Uint8Array(20).fill(9);
const burstInterval: Micros = 60 * millisecond;

/** A ledger without metadata, which only the probe writes. Its bookie garbage-collects it soon. */
interface Scratch {
  readonly ledgerId: bigint;
  readonly masterKey: Uint8Array;
  next: number;
  requestsLeft: number;
}

/**
 * A client that speaks the bookie protocol directly, in versions 2 and 3, as Apache's clients and tools do. It
 * sends every operation, valid and invalid, at and just past each limit. It writes only scratch and deleted ledgers, and
 * reads those of the other clients too. `BookieModel` checks the responses.
 */
export class BookieProbe {
  private readonly cluster: LedgerCluster;
  private readonly host: ClientHost;
  private readonly limits: BookieLimits;
  private readonly dice: Dice;
  private readonly scratches = new Map<BookieId, Scratch>();
  private count = 0;
  /** An entry of megabytes is expensive, so a run sends few. */
  private hugeLeft = 2;

  constructor(cluster: LedgerCluster, limits: BookieLimits) {
    this.cluster = cluster;
    this.host = cluster.world.client();
    cluster.probeHost = cluster.world.world.network.hostOf(this.host.process);
    this.limits = limits;
    this.dice = processDice(this.host, "probe");
    cluster.whenFormatted(this.host.clock, () => this.after(300 * millisecond, () => this.connect()));
  }

  private after(span: Micros, run: () => void): void {
    this.host.clock.at(this.host.clock.monotonic() + span, run);
  }

  private connect(): void {
    const { dice, cluster } = this;
    if (cluster.areFaultsOver) return;
    this.after(dice.below(700 * millisecond), () => this.connect());
    const bookie = dice.pick(cluster.bookieIds);
    // The probe verifies no identity, and its wrong keys are harmless only at the bookie that they are chosen for.
    if (cluster.world.world.network.isReassigned(bookie)) return;
    const usedKeys = dice.oneIn(3) ? new Set<string>() : undefined;
    let isOpen = true;
    const burst = (left: number): void => {
      if (!isOpen) return;
      if (left === 0 || cluster.areFaultsOver) return this.leave(wire);
      if (usedKeys === undefined && dice.oneIn(4))
        for (const request of this.lateRecovery(bookie))
          wire.send(encodeOutgoingRequest(request, BigInt(++this.count)));
      const size = dice.oneIn(25) ? 40 : 1 + dice.below(6);
      for (let n = 0; n < size; n++) {
        const frame = this.frameOf(bookie, usedKeys);
        if (frame !== undefined) wire.send(frame);
      }
      this.after(dice.below(burstInterval), () => burst(left - 1));
    };
    const wire = this.host.wire.connect(bookie, bookieProtocol, {
      opened: () => burst(2 + dice.below(8)),
      frame: () => undefined,
      drained: () => undefined,
      closed: () => {
        isOpen = false;
      },
    });
  }

  /** Disconnects with requests in flight, sends a malformed frame, or half-closes and takes the responses. */
  private leave(wire: OutboundWire): void {
    const how = this.dice.below(8);
    if (how === 0) return wire.close();
    if (how === 1) wire.send(Uint8Array.from(this.dice.pick(malformedFrames)));
    wire.end();
    this.after(6 * second, () => wire.close());
  }

  /** @param usedKeys set for a connection of version 2, whose responses must be distinguishable. */
  private frameOf(bookie: BookieId, usedKeys: Set<string> | undefined): Uint8Array | undefined {
    const { dice } = this;
    const stale = dice.oneIn(20) ? this.addOfPausedWriter(bookie) : undefined;
    const drawn = stale ?? (dice.oneIn(3) ? this.readOfAnyLedger(bookie) : this.requestOnScratch(bookie));
    const outgoing = dice.oneIn(60) ? { ...drawn, version: 2 } : drawn;
    const txnId = BigInt(++this.count) + (dice.oneIn(8) ? 2n ** 63n : 0n);
    if (usedKeys === undefined) {
      const frame = encodeOutgoingRequest(outgoing, txnId);
      if (!dice.oneIn(150)) return frame;
      // An unknown field of 3 bytes plus its content, which ends at or just past the limit on overhead.
      const bytes =
        overheadBytesMax -
        frame.length +
        (outgoing.type === "add" ? outgoing.body.length : 0) -
        3 +
        dice.below(2);
      return concatBytes([frame, Uint8Array.of(122, 128 | (bytes & 127), bytes >> 7), new Uint8Array(bytes)]);
    }
    if (outgoing.type !== "add" && outgoing.type !== "read" && outgoing.type !== "auth") return undefined;
    if (outgoing.type === "add" && outgoing.body.length < 32) return undefined;
    const request = { ...outgoing, txnId };
    const isBatch = request.type === "read" && dice.oneIn(2);
    const call: V2Call = isBatch ? { request, batch: this.batchOf(bookie, request) } : { request };
    if (call.request.type === "add" && headerOf(call.request.body).entryId !== call.request.entryId)
      return undefined;
    if (usedKeys.has(keyOfV2Call(call))) return undefined;
    usedKeys.add(keyOfV2Call(call));
    return encodeV2Call(call);
  }

  /** The size limit is often exactly that of the next few entries, or one byte less. */
  private batchOf(
    bookie: BookieId,
    first: { ledgerId: bigint; entryId: number },
  ): NonNullable<V2Call["batch"]> {
    const { dice } = this;
    const { entries } = this.boundsOf(bookie, first.ledgerId);
    let exact = 36;
    for (let n = dice.below(4); n >= 0; n--)
      exact += 4 + (entries.get(first.entryId + n)?.at(-1)?.body.length ?? 0);
    const bytesMax = dice.pick([exact, exact, exact - 1, 0, 64 * kibibyte]);
    return { requestId: BigInt(this.count), entriesMax: dice.pick([0, -1, 1, 2, 3, 50]), bytesMax };
  }

  private boundsOf(bookie: BookieId, ledgerId: bigint): LedgerBounds {
    return this.cluster.watch(bookie).model.boundsOf(ledgerId);
  }

  /** An add to a ledger that the bookie has fenced and collected, if there is one. */
  private addOfPausedWriter(bookie: BookieId): Extract<OutgoingRequest, { type: "add" }> | undefined {
    const collected = [...this.cluster.watch(bookie).model.ledgers].filter(
      ([ledgerId, { isCollected, durable }]) =>
        ledgerId < scratchIdMin && isCollected && durable.fencedAt < never,
    );
    if (collected.length === 0) return undefined;
    const [ledgerId, { durable }] = this.dice.pick(collected);
    const { key: masterKey = wrongKey, lastEntryId } = durable;
    const entryId = lastEntryId + 1;
    return { type: "add", ledgerId, entryId, masterKey, body: int64s(ledgerId, entryId, -1, 0) };
  }

  /** A late copy of such a ledger, or its fence between two explicit LACs of its writer. */
  private lateRecovery(bookie: BookieId): readonly OutgoingRequest[] {
    const add = this.addOfPausedWriter(bookie);
    if (add === undefined) return [];
    if (this.dice.oneIn(3)) return [{ ...add, flag: "RECOVERY_ADD" }];
    const { ledgerId, masterKey } = add;
    const lac = { type: "write-lac", ledgerId, masterKey, lac: -1, body: int64s(ledgerId, -1) } as const;
    return [lac, { type: "read", ledgerId, masterKey, entryId: -1, flag: "FENCE_LEDGER" }, lac];
  }

  private readOfAnyLedger(bookie: BookieId): OutgoingRequest {
    const { dice } = this;
    const ids = [...this.cluster.watch(bookie).model.ledgers.keys()];
    const ledgerId = dice.pick([scratchIdMin - 1n, ...(dice.oneIn(2) ? ids : ids.slice(-6))]);
    const bounds = this.boundsOf(bookie, ledgerId);
    // A wrong key would become the ledger's if the bookie did not know it yet.
    if (bounds.durable.key !== undefined && dice.oneIn(10))
      return dice.oneIn(2)
        ? { type: "read", ledgerId, entryId: -1, flag: "FENCE_LEDGER", masterKey: wrongKey }
        : {
            type: "write-lac",
            ledgerId,
            lac: 1_000_000,
            masterKey: wrongKey,
            body: int64s(ledgerId, 1_000_000),
          };
    return this.readOf(ledgerId, bounds);
  }

  private readOf(ledgerId: bigint, { known }: LedgerBounds): OutgoingRequest {
    const { dice } = this;
    const last = Math.min(known.lastEntryId, 1_000);
    const entryId = dice.oneIn(5) ? dice.pick([-1, -1, -1, -2, known.lastEntryId]) : dice.below(last + 3);
    const previousLac = Math.max(-1, Math.min(known.lac, 1_000) - dice.pick([0, 0, 0, 1, 3, -1]));
    const poll = {
      type: "read",
      ledgerId,
      previousLac,
      timeoutMs: dice.pick([0, 50, 400, 3_000, 60_000]),
    } as const;
    return dice.pick<OutgoingRequest>([
      { type: "read", ledgerId, entryId },
      { type: "read", ledgerId, entryId },
      { type: "read", ledgerId, entryId },
      { type: "read-lac", ledgerId },
      { type: "list-entries", ledgerId },
      { ...poll, entryId: dice.oneIn(10) ? entryId : -1, flag: "ENTRY_PIGGYBACK" },
      dice.oneIn(3) ? { ...poll, entryId } : { type: "force", ledgerId },
    ]);
  }

  private scratchOf(bookie: BookieId): Scratch {
    const { dice } = this;
    const current = this.scratches.get(bookie);
    if (
      current !== undefined &&
      current.requestsLeft-- > 0 &&
      !this.boundsOf(bookie, current.ledgerId).isCollected
    )
      return current;
    const masterKey = new Uint8Array(dice.oneIn(8) ? keyBytesMax : 20).fill(10 + dice.below(200));
    const scratch = {
      ledgerId: scratchIdMin + BigInt(this.count),
      masterKey,
      next: 0,
      requestsLeft: 10 + dice.below(60),
    };
    this.scratches.set(bookie, scratch);
    return scratch;
  }

  private requestOnScratch(bookie: BookieId): OutgoingRequest {
    const { dice } = this;
    const scratch = this.scratchOf(bookie);
    const bounds = this.boundsOf(bookie, scratch.ledgerId);
    const ledgerId = dice.oneIn(80) ? -5n : scratch.ledgerId;
    const oddKeys = [
      wrongKey,
      new Uint8Array(0),
      new Uint8Array(keyBytesMax + 1),
      scratch.masterKey.subarray(1),
    ];
    const masterKey = dice.oneIn(15) ? dice.pick(oddKeys) : scratch.masterKey;
    const kind = dice.below(40);
    if (kind < 20) return this.addOf(scratch, bounds, { ledgerId, masterKey });
    if (kind < 33) return this.readOf(ledgerId, bounds);
    if (kind < 37) {
      const lac = dice.oneIn(10)
        ? dice.pick([-2, -1, entryIdMax, entryIdMax + 1])
        : scratch.next - 1 - dice.below(2);
      const bytes = dice.oneIn(5)
        ? dice.pick([lacBytesMin - 1, lacBytesMin, lacBytesMax, lacBytesMax + 1])
        : 24;
      const body = new Uint8Array(bytes);
      body.set(int64s(dice.oneIn(20) ? 1n : ledgerId, lac, this.count).subarray(0, bytes));
      return { type: "write-lac", ledgerId, lac, masterKey, body };
    }
    if (kind === 37 || (kind === 38 && bounds.possible.isFenced))
      return {
        type: "read",
        ledgerId,
        entryId: dice.pick([-1, -1, scratch.next - 1, scratch.next]),
        flag: "FENCE_LEDGER",
        masterKey,
      };
    return dice.pick<OutgoingRequest>([
      { type: "bookie-info", requested: dice.below(4) },
      { type: "auth", authPluginName: "none", payload: new Uint8Array(0) },
      { type: "start-tls" },
      { type: "unserved", operation: dice.pick([3, 4, 12]) },
    ]);
  }

  private addOf(
    scratch: Scratch,
    bounds: LedgerBounds,
    keys: { ledgerId: bigint; masterKey: Uint8Array },
  ): OutgoingRequest {
    const { dice } = this;
    const old = dice.below(scratch.next + 1);
    const replaces = dice.oneIn(8) && bounds.isDurable(old);
    // Gaps, as striping leaves them.
    scratch.next += dice.pick([0, 0, 0, 0, 1, 2]);
    const odd = dice.oneIn(40) ? dice.pick([-1, entryIdMax, entryIdMax + 1, 2 ** 32 + old]) : undefined;
    const entryId = odd !== undefined && !bounds.entries.has(odd) ? odd : replaces ? old : scratch.next++;
    const lac = dice.oneIn(100)
      ? entryIdMax + dice.below(2)
      : Math.max(-1, Math.min(entryId, scratch.next) - 1 - dice.below(3));
    const body = new Uint8Array(this.entryBytes()).fill(this.count);
    body.set(int64s(keys.ledgerId, entryId, lac, this.count).subarray(0, body.length));
    const isRecovery = dice.oneIn(replaces || bounds.possible.isFenced ? 2 : 12);
    const isMislabelled = dice.oneIn(50);
    return {
      type: "add",
      ...keys,
      entryId: isMislabelled ? scratch.next++ : entryId,
      body,
      flag: isRecovery ? "RECOVERY_ADD" : undefined,
      writeFlags: dice.oneIn(4) ? 1 : undefined,
      priority: dice.oneIn(10) ? dice.pick([99, 100]) : undefined,
    };
  }

  private entryBytes(): number {
    const { dice } = this;
    const { entryBytesMax } = this.limits;
    if (!dice.oneIn(20)) return 40 + dice.below(dice.oneIn(10) ? 2_000 : 100);
    const isLargest = dice.oneIn(2) && (entryBytesMax < 100 * kibibyte || this.hugeLeft-- > 0);
    return isLargest ? entryBytesMax + dice.pick([0, 0, 0, 1]) : dice.pick([31, 32]);
  }
}
