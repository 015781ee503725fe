import { LogError } from "../../base/errors.ts";
import { type Task, wait } from "../../base/task.ts";
import { readCurrent } from "../../io/current-metadata.ts";
import {
  anyVersion,
  isMetadataFault,
  type Metadata,
  type NodeKind,
  type Znode,
  type ZnodeStat,
} from "../../io/metadata.ts";
import { advanceLedgerIds, createBelow } from "./ledger-ids.ts";
import type { BookieId } from "./ledger-metadata.ts";
import { bookieIds } from "./registration.ts";
import { isSwitchSet } from "./switches.ts";
import { unlessMissing } from "./unless-missing.ts";

/** Apache BookKeeper does not look for ledgers below `underreplication`. */
const reportsPath = "underreplication/restore-reports";
const decisionsPath = "underreplication/restore-decisions";
const formatVersion = 1;
/** Covers ledgers that were created after the backup but never reached a reporting bookie. */
const idMargin = 1_000n;

/** A report lists at most this many ids of each kind. */
export const reportedIdsMax = 1_000;

/** What a bookie publishes, in an ephemeral znode, while it waits for an operator to accept restored metadata. */
export interface RestoreReport {
  /** Identifies this restore, so that an earlier decision does not apply to it. Empty while the report is only announced. */
  readonly token: string;
  readonly highestLedgerId: bigint;
  /** Ledgers that the bookie holds and the metadata does not know. */
  readonly orphanCount: number;
  readonly orphans: readonly bigint[];
  /** Ledgers that were created after the restore, with an id that had been issued before it. */
  readonly reused: readonly bigint[];
}

export type OrphanPolicy = "keep" | "delete";

/** The operator's decision on one report. The id counter was advanced before it was written. */
export interface RestoreDecision {
  readonly token: string;
  readonly orphans: OrphanPolicy;
}

export interface Census {
  readonly reports: ReadonlyMap<BookieId, RestoreReport>;
  /** Registered, but they have neither reported nor verified the metadata yet. */
  readonly undecided: readonly BookieId[];
  readonly down: readonly BookieId[];
}

type Fields = { readonly [name: string]: unknown };

/** The znodes through which bookies and an operator agree on what follows a restore of the metadata. */
export class RestoreRecords {
  private readonly metadata: Metadata;
  private readonly root: string;

  constructor(metadata: Metadata, root: string) {
    this.metadata = metadata;
    this.root = root;
  }

  /**
   * Announces that a report will follow. Replaces an earlier one, which may belong to the session of a killed
   * process.
   */
  *announce(bookie: BookieId): Task<void> {
    yield* this.withdraw(bookie);
    yield* this.publish(bookie, { token: "", highestLedgerId: -1n, orphanCount: 0, orphans: [], reused: [] });
  }

  publish(bookie: BookieId, report: RestoreReport): Task<void> {
    return this.write(`${reportsPath}/${bookie}`, report, "ephemeral");
  }

  withdraw(bookie: BookieId): Task<void> {
    const path = `${this.root}/${reportsPath}/${bookie}`;
    return unlessMissing<void>((done) => this.metadata.remove(path, anyVersion, done));
  }

  /** Whether any bookie has ever reported a restore. The parent znode outlives the reports. */
  wasEverReported(): Task<boolean> {
    return isSwitchSet(this.metadata, this.root, reportsPath);
  }

  /** @throws LogError wrong-version, malformed-frame. */
  *reports(): Task<ReadonlyMap<BookieId, RestoreReport>> {
    const reports = new Map<BookieId, RestoreReport>();
    for (const bookie of yield* readCurrent(this.metadata, () => this.children(reportsPath))) {
      const report = yield* this.read(`${reportsPath}/${bookie}`, reportOf);
      if (report !== undefined) reports.set(bookie, report);
    }
    return reports;
  }

  /**
   * The state of each bookie. A bookie that has verified the metadata writes its cookie within seconds.
   * @param versions the cookie versions at the first call, which fills them in.
   */
  *census(versions: Map<BookieId, number>): Task<Census> {
    const all = yield* this.reports();
    const reports = new Map([...all].filter(([, { token }]) => token !== ""));
    const undecided = [...all.keys()].filter((bookie) => !reports.has(bookie));
    const { writable, readOnly } = yield* bookieIds(this.metadata, this.root);
    const down: BookieId[] = [];
    for (const bookie of yield* this.children("cookies")) {
      const path = `${this.root}/cookies/${bookie}`;
      const stat = yield* wait<ZnodeStat | undefined>((done) => this.metadata.exists(path, done));
      if (stat === undefined) continue;
      if (!versions.has(bookie)) versions.set(bookie, stat.version);
      if (all.has(bookie)) continue;
      if (!writable.includes(bookie) && !readOnly.includes(bookie)) down.push(bookie);
      // Apache's bookies and earlier releases write a cookie at most once.
      else if (stat.version > 1 && stat.version === versions.get(bookie)) undecided.push(bookie);
    }
    return { reports, undecided, down };
  }

  decisionFor(bookie: BookieId): Task<RestoreDecision | undefined> {
    return this.read(`${decisionsPath}/${bookie}`, decisionOf);
  }

  /**
   * Advances the id counter past every reported id, then writes a decision for each report. @returns the last
   * id that was skipped.
   */
  *accept(reports: ReadonlyMap<BookieId, RestoreReport>, orphans: OrphanPolicy): Task<bigint> {
    let highest = -1n;
    for (const { highestLedgerId } of reports.values())
      if (highestLedgerId > highest) highest = highestLedgerId;
    const skipped = yield* advanceLedgerIds(this.metadata, this.root, highest + idMargin);
    for (const [bookie, { token }] of reports)
      yield* this.write(`${decisionsPath}/${bookie}`, { token, orphans }, "persistent");
    return skipped;
  }

  /** Bookies that were instructed to keep their orphans. */
  *bookiesKeepingOrphans(): Task<ReadonlyMap<BookieId, RestoreDecision>> {
    return new Map([...(yield* this.decisions())].filter(([, { orphans }]) => orphans === "keep"));
  }

  /** The token of each bookie's latest decision. A new one shows that the metadata has been restored. */
  *acceptedTokens(): Task<readonly string[]> {
    return [...(yield* this.decisions()).values()].map(({ token }) => token);
  }

  private *decisions(): Task<ReadonlyMap<BookieId, RestoreDecision>> {
    const decisions = new Map<BookieId, RestoreDecision>();
    for (const bookie of yield* this.children(decisionsPath)) {
      const decision = yield* this.decisionFor(bookie);
      if (decision !== undefined) decisions.set(bookie, decision);
    }
    return decisions;
  }

  /** Lets a bookie delete the orphans that it has kept. */
  release(bookie: BookieId, { token }: RestoreDecision): Task<void> {
    return this.write(`${decisionsPath}/${bookie}`, { token, orphans: "delete" }, "persistent");
  }

  private *write(below: string, record: RestoreReport | RestoreDecision, kind: NodeKind): Task<void> {
    const text = JSON.stringify({ formatVersion, ...record }, (_, value: unknown) =>
      typeof value === "bigint" ? String(value) : value,
    );
    const data = new TextEncoder().encode(text);
    try {
      yield* createBelow(this.metadata, this.root, below, data, kind);
    } catch (fault) {
      if (!isMetadataFault(fault, "node-exists")) throw fault;
      yield* wait<ZnodeStat>((done) => this.metadata.set(`${this.root}/${below}`, data, anyVersion, done));
    }
  }

  private *read<T>(below: string, decode: (fields: Fields) => T): Task<T | undefined> {
    const path = `${this.root}/${below}`;
    const found = yield* unlessMissing<Znode>((done) => this.metadata.get(path, done));
    if (found === undefined) return undefined;
    try {
      const fields = JSON.parse(new TextDecoder().decode(found.data)) as Fields;
      if (fields["formatVersion"] !== formatVersion) throw new Error("unknown format version");
      return decode(fields);
    } catch (cause) {
      throw new LogError("malformed-frame", `cannot read ${path}: ${(cause as Error).message}`, { cause });
    }
  }

  private *children(below: string): Task<readonly string[]> {
    const path = `${this.root}/${below}`;
    return (yield* unlessMissing<readonly string[]>((done) => this.metadata.children(path, done))) ?? [];
  }
}

function reportOf({ token, highestLedgerId, orphanCount, orphans, reused }: Fields): RestoreReport {
  return {
    token: String(token),
    highestLedgerId: BigInt(highestLedgerId as string),
    orphanCount: Number(orphanCount),
    orphans: (orphans as string[]).map(BigInt),
    reused: (reused as string[]).map(BigInt),
  };
}

function decisionOf({ token, orphans }: Fields): RestoreDecision {
  if (orphans !== "keep" && orphans !== "delete") throw new Error("unknown policy for orphans");
  return { token: String(token), orphans };
}
