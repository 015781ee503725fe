import { groupId, nodeId } from "../../../../core/base/brand.ts";
import { LogError } from "../../../../core/base/errors.ts";
import { kibibyte, type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { Retention } from "../../../../core/node/snapshot/retention.ts";
import { segmentNumber } from "../../../../core/storage/format/segment.ts";
import { isSnapshotName } from "../../../../core/storage/snapshot-files.ts";
import type { Checker } from "../../../engine/checker.ts";
import type { MachineAddress } from "../../../engine/scenario.ts";
import type { CreateService, ServiceWorld, SimService } from "../../../engine/service.ts";
import { coreNode, simulatedLimits } from "../core-node.ts";
import { LeaderConfirmations } from "./leader-confirmations.ts";
import { PaddedCounter } from "./padded-counter.ts";
import { RetentionModel } from "./retention-model.ts";

const group = groupId("retained");
const snapshotBytes = 16 * kibibyte;
const common = { snapshotBytes, interval: 100 * millisecond };
const retentions: readonly Retention[] = [
  { ...common, bytesMax: 96 * kibibyte },
  { ...common, ageMax: 3 * second },
  { ...common, ageMax: 4 * second, bytesMax: 128 * kibibyte },
  common,
];
const appendEveryMax: Micros = 60 * millisecond;
const bodyBytesMax = 2 * kibibyte;
const tailPauseMax: Micros = 800 * millisecond;
/** Longer than any retention keeps an entry. */
const longTailPauseMax: Micros = 12 * second;
const trimEveryMax: Micros = 5 * second;
/** Entries by which the last trim exceeds the log's end, so that it can use the snapshot that it takes. */
const lastTrimMargin = 20;
const timeout: Micros = 8 * second;
/** A node may skip the snapshots that fall due while it writes one, and the start moves only to a snapshot. */
const slackBytes = 8 * snapshotBytes;

/** A log that deletes old entries by size, by age or on an operator's request, whichever the seed picks. */
class RetentionService implements SimService {
  acked = 0;
  readonly roles: SimService["roles"];
  readonly checkers: readonly Checker[];
  /** Appends go on until the log has deleted what it should. */
  readonly restWithin: Micros = 20 * second;
  private readonly world: ServiceWorld;
  private readonly nodes: readonly MachineAddress[];
  private readonly retention: Retention;
  private readonly model: RetentionModel;
  private readonly confirmations = new LeaderConfirmations(group);
  private readonly client: Client;
  /** The term of each acknowledged entry. */
  private readonly terms = new Map<number, number>();
  private draws = 0;
  private isFinished = false;
  private isLastTrimDone = false;

  constructor(world: ServiceWorld) {
    this.world = world;
    this.nodes = world.machines["node"] ?? [];
    const retention = retentions[this.draw(retentions.length)] ?? common;
    this.retention = retention;
    this.model = new RetentionModel(group, retention, world);
    this.checkers = [this.model, this.confirmations];
    const chunks = 1 + this.draw(20);
    const counts = new Map<number, number>();
    const counter = (): PaddedCounter =>
      new PaddedCounter(chunks, counts, (message) => this.fail("state-machine-safety", message));
    this.roles = {
      node: {
        groups: [group],
        createNode: (spec, ports) => coreNode({ ...spec, retention }, ports, counter),
      },
    };
    const { clock, network, random, name } = world.client();
    const inFlightMax = simulatedLimits.sessionInFlightMax;
    const config = clientConfig({
      group,
      peers: this.nodes,
      name,
      inFlightMax,
      appendEntriesMax: inFlightMax,
    });
    this.client = new Client(config, { clock, network, random });
  }

  private draw(below: number): number {
    return this.world.draw("retention", this.draws++) % below;
  }

  private later(delayMax: Micros, act: () => void): void {
    this.world.at(this.world.now() + this.draw(delayMax), act);
  }

  start(): void {
    this.append();
    this.tailSlowly();
    this.resume();
    this.later(trimEveryMax, () => this.trim());
    this.later(trimEveryMax, () => this.addInvalidMember());
  }

  /** Every member would try to dial this address, also after a restart. */
  private addInvalidMember(): void {
    const change = { kind: "add", node: nodeId("stranger"), address: "stranger:0" } as const;
    this.client.changeMembers(change, { timeout }, (error) => {
      if (error === undefined)
        this.fail("valid-membership-change", `a member was added at ${change.address}`);
    });
  }

  private append(): void {
    this.client.append([new Uint8Array(this.draw(bodyBytesMax))], { timeout }, (error, appended) => {
      if (error === undefined) {
        this.acked += 1;
        for (const index of appended.indexes) this.terms.set(index, appended.term);
      }
      if (this.draw(4) === 0) this.read();
      this.later(appendEveryMax, () => this.append());
    });
  }

  /** Retention overtakes this reader. Its tail must then fail, and not skip entries. */
  private tailSlowly(): void {
    let expected: number | undefined;
    const tail = this.client.tail(
      "first",
      { entriesMax: 8 },
      {
        entries: (batch, next) => {
          for (let index = expected ?? next; index < next; index++)
            if (this.model.dataIndexes.has(index) && !batch.some((entry) => entry.index === index))
              return this.fail("valid-log-start", `a tail skips entry ${index} without an error`);
          expected = next;
          tail.pause();
          this.later(this.draw(4) === 0 ? longTailPauseMax : tailPauseMax, () => tail.resume());
        },
        failed: () => this.later(appendEveryMax, () => this.tailSlowly()),
      },
    );
  }

  /** Resumes after the last deleted data entry, which must work, or after the one before it, which must not skip it. */
  private resume(): void {
    const { model } = this;
    const again = (): void => this.later(tailPauseMax, () => this.resume());
    const deleted = [...model.dataIndexes].filter((index) => index < model.first);
    const after = deleted.at(-1 - this.draw(2));
    if (after === undefined) return again();
    const dataBefore = (end: number): number | undefined =>
      model.dataIndexes.values().find((index) => index > after && index < end);
    const afterTerm = this.draw(2) === 0 ? this.terms.get(after) : undefined;
    const tail = this.client.tail(
      after + 1,
      { resumes: true, afterTerm, entriesMax: 8 },
      {
        entries: (batch, next) => {
          const skipped = dataBefore(batch[0]?.index ?? next);
          if (skipped !== undefined)
            this.fail(
              "valid-log-start",
              `a tail after entry ${after} skips entry ${skipped} without an error`,
            );
          tail.close();
          again();
        },
        failed: ({ firstIndex = 0, message }) => {
          if (dataBefore(firstIndex) === undefined)
            this.fail(
              "valid-log-start",
              `a tail after entry ${after} has missed nothing, but fails: ${message}`,
            );
          again();
        },
      },
    );
  }

  /** Reads on either side of the start. A node that lags may still serve a deleted entry. */
  private read(): void {
    const index = Math.max(0, this.model.first + this.draw(5) - 2);
    this.client.get(index, { timeout }, (error) => {
      const isDeleted = error instanceof LogError && error.code === "index-below-start";
      if (isDeleted && index >= this.model.first)
        this.fail(
          "valid-log-start",
          `entry ${index} was reported as deleted, but the log begins at ${this.model.first}`,
        );
    });
  }

  /** Trims before a recent index, an index that is already deleted, or one beyond the end. */
  private trim(): void {
    if (this.isFinished) return;
    const { model, world } = this;
    const before = Math.max(0, model.next + 5 - this.draw(this.draw(4) === 0 ? 2_000 : 150));
    const earlier = model.trimmedBefore;
    model.trimmedBefore = Math.max(earlier, before);
    const isHurried = this.draw(3) === 0;
    const since = world.now();
    const leastFirst = model.expectTrim(before, since);
    this.client.trim(
      before,
      { timeout: isHurried ? 1 + this.draw(20 * millisecond) : timeout },
      (error, first) => {
        // Any error other than an unknown outcome promises that nothing was or will be deleted.
        if (error instanceof LogError && error.retry !== "unknown") model.trimmedBefore = earlier;
        if (model.reachedByTrim > model.trimmedBefore)
          this.fail(
            "trim-result",
            `a trim before entry ${before} took effect, but failed: ${error?.message}`,
          );
        const least = leastFirst();
        if (error === undefined && (first < least || first > model.first))
          this.fail(
            "trim-result",
            `a trim before entry ${before} returned ${first}, not ${least} to ${model.first}`,
          );
        if (error === undefined && !this.confirmations.isConfirmedSince(since))
          this.fail(
            "trim-result",
            `a trim before entry ${before} returned ${first}, which may be outdated: no majority has confirmed the leader since the request`,
          );
        if (
          error !== undefined &&
          !isHurried &&
          world.undisturbedSince(this.nodes.map(({ node }) => node)) <= since
        )
          this.fail("trim-result", `a trim before entry ${before} failed without a fault: ${error.message}`);
        this.later(trimEveryMax, () => this.trim());
      },
    );
  }

  private fail(checker: string, message: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation: "" });
  }

  finish(): void {
    this.isFinished = true;
    // The nodes that have just restarted are fetching a snapshot, so its sender must delete some entries later.
    this.world.at(this.world.now() + second, () => {
      const before = this.model.next + lastTrimMargin;
      this.model.trimmedBefore = Math.max(this.model.trimmedBefore, before);
      this.client.trim(before, { timeout }, () => {
        this.isLastTrimDone = true;
      });
    });
  }

  waitingFor(): string | undefined {
    if (!this.isLastTrimDone) return "the last trim has not returned";
    const { ageMax = Number.POSITIVE_INFINITY, bytesMax = Number.POSITIVE_INFINITY } = this.retention;
    const { first } = this.model;
    const [bytes, age] = [this.model.bytesFrom(first), this.model.ageOf(first, this.world.now())];
    if (bytes > bytesMax + slackBytes || age > 2 * ageMax)
      return `the log still holds ${bytes} bytes from entry ${first} on, which is ${age} us old`;
    // Segments hold headers too, and one each is partly deleted, partly written and preallocated.
    const segmentsMax = Math.ceil((1.5 * (bytes + slackBytes)) / simulatedLimits.segmentBytes) + 3;
    for (const { node } of this.nodes) {
      const names = this.world.diskOf(node).tree.list(group);
      const segments = names.filter((name) => segmentNumber(name) !== undefined).length;
      const obsolete = names.filter(
        (name) => isSnapshotName(name) && Number(name.split("-")[1]) < first,
      ).length;
      if (segments > segmentsMax || obsolete > 1)
        return `${node} has ${segments} segments for ${bytes} bytes, and ${obsolete} snapshots before entry ${first}`;
    }
    return undefined;
  }
}

export const retainedLog: CreateService = (world) => new RetentionService(world);
