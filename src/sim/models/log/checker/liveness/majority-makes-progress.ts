import type { NodeId } from "../../../../../core/base/brand.ts";
import { type Micros, second } from "../../../../../core/base/units.ts";
import type { TraceKind } from "../../../../../core/io/trace.ts";
import { type History, operationsSince } from "../../../../engine/history.ts";
import { PropertyChecker } from "../base.ts";

/** The phase lasts at least this long, so that most clients make a call. */
const phaseMin: Micros = 2 * second;
/**
 * Healthy nodes respond within this time. They may first have to start, elect a leader and transfer
 * leadership.
 */
const respondsWithin: Micros = 5 * second;
/** A client times out on an unresponsive node after this long, one node at a time. */
const clientTimeout: Micros = 3 * second;
/** The time limit for the majority to serve every client. Some runs use all of it. */
export const majorityWithin: Micros = 12 * second;

/** The minority that stays unhealed. */
export interface Minority {
  /** Nodes that may leave client calls unanswered. */
  readonly missing: readonly NodeId[];
  /** Whether any healed node can accept appends as leader. */
  readonly takesAppends: boolean;
  /** Whether the minority stays unhealed until the deadline. */
  readonly isLong: boolean;
}

type CallKind = "append" | "read-index";

const names = { append: "append", "read-index": "linearizable read" } as const;

/** A client that made a call of this kind and has had no success since. */
interface Waiting {
  readonly group: string;
  readonly client: number;
  readonly kind: CallKind;
  /** When it made the call. Undefined if no client of the group had a success of this kind. */
  readonly since: Micros | undefined;
}

/**
 * A healthy majority makes progress without the other nodes. While a minority stays unhealed, every client
 * completes a linearizable read, and an append too unless no node can accept one. If the phase lasts until
 * the deadline, none of these calls may take long. The runner calls `begins`, polls `isOver` and calls
 * `overdue` at the deadline.
 */
export class MajorityMakesProgress extends PropertyChecker {
  readonly name = "majority-makes-progress";
  readonly kinds: readonly TraceKind[] = [];
  private since: Micros = Number.POSITIVE_INFINITY;
  private requiredCalls: readonly CallKind[] = [];
  private lasts: Micros = phaseMin;
  private answeredWithin: Micros = 0;

  onEvent(): void {}

  begins(at: Micros, { missing, takesAppends, isLong }: Minority): void {
    this.lasts = isLong ? Number.POSITIVE_INFINITY : phaseMin;
    this.answeredWithin = respondsWithin + missing.length * clientTimeout;
    this.since = at;
    this.requiredCalls = takesAppends ? ["append", "read-index"] : ["read-index"];
  }

  /** Whether every client that made a call has had a success. */
  isOver(at: Micros, histories: readonly History[]): boolean {
    return at - this.since >= this.lasts && this.waiting(at, histories) === undefined;
  }

  /** Whether a group must accept an append, but no client has called for one. */
  lacksAppendCall(histories: readonly History[]): boolean {
    const hasCall = (history: History): boolean =>
      [...operationsSince(history, this.since)].some(({ kind }) => kind === "append");
    return this.requiredCalls.includes("append") && !histories.every(hasCall);
  }

  /** The deadline has passed. Reports the first client that has waited too long. */
  overdue(at: Micros, histories: readonly History[]): void {
    const found = this.waiting(at - respondsWithin, histories);
    if (found === undefined) return this.checkLatencies(at, histories);
    const { group, client, kind, since } = found;
    const what = names[kind];
    this.failLiveness(
      since === undefined
        ? `no ${what} on ${group} succeeded, although a majority is healthy`
        : `no ${what} of client ${client} on ${group} succeeded, although a majority is healthy`,
      `A minority has been unavailable since ${this.since} us, and it is now ${at} us.${since === undefined ? "" : ` The client has been waiting since ${since} us.`}`,
    );
  }

  private checkLatencies(at: Micros, histories: readonly History[]): void {
    for (const history of histories) {
      for (const operation of operationsSince(history, this.since)) {
        const { kind, client, invokedAt } = operation;
        if (kind === "tail" || kind === "get" || !this.requiredCalls.includes(kind)) continue;
        const ended = kind === "append" ? operation.refusal?.at : undefined;
        const took = (ended ?? Math.min(at, operation.returnedAt)) - invokedAt;
        if (took <= this.answeredWithin) continue;
        this.failLiveness(
          `a call of client ${client} (${names[kind]}) on ${history.group} waited for ${took} us, although a majority is healthy`,
          `It was made at ${invokedAt} us, and a minority has been unavailable since ${this.since} us.`,
        );
        return;
      }
    }
  }

  /** Considers all successful calls, but only those unsuccessful ones that were made before `before`. */
  private waiting(before: Micros, histories: readonly History[]): Waiting | undefined {
    for (const history of histories) {
      const { group } = history;
      for (const kind of this.requiredCalls) {
        const first = new Map<number, Micros>();
        const served = new Set<number>();
        for (const operation of operationsSince(history, this.since)) {
          if (operation.kind !== kind) continue;
          if (operation.outcome === "ok") served.add(operation.client);
          else if (operation.invokedAt < before) first.set(operation.client, operation.invokedAt);
        }
        for (const [client, since] of first)
          if (!served.has(client))
            return { group, client, kind, since: served.size === 0 ? undefined : since };
        if (served.size === 0) return { group, client: -1, kind, since: undefined };
      }
    }
    return undefined;
  }
}
