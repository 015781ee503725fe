import { type Micros, second } from "../../../../../core/base/units.ts";
import type { TraceEvent, TraceKind } from "../../../../../core/io/trace.ts";
import type { EndOfRun, Flaw } from "../../../../engine/checker.ts";
import type { AppendOperation, History } from "../../../../engine/history.ts";
import { PropertyChecker } from "../base.ts";

/**
 * After healing, once one append has succeeded, every other must succeed within this time: twice a client's
 * longest waits.
 */
const succeedsWithin: Micros = 5 * second;

/** Errors that a client never receives if it respects its limits. */
const unexpectedCodes: ReadonlySet<string> = new Set([
  "sequence-too-old",
  "malformed-frame",
  "frame-too-large",
  "entry-too-large",
  "batch-too-large",
  "unknown-group",
  "wrong-cluster",
  "wrong-version",
  "not-authorised",
]);

/** @returns what is wrong with the rejections in a history whose faults ended at `healedAt`, or undefined. */
export function refusalFlaw(history: History, healedAt: Micros): Flaw | undefined {
  const { group } = history;
  let progressedAt = Number.POSITIVE_INFINITY;
  for (const { kind, outcome, invokedAt, returnedAt } of history.operations) {
    if (kind === "append" && outcome === "ok" && invokedAt >= healedAt)
      progressedAt = Math.min(progressedAt, returnedAt);
  }
  for (const operation of history.operations) {
    if (operation.kind !== "append") continue;
    const flaw = appendFlaw(operation, group, progressedAt);
    if (flaw !== undefined) return flaw;
  }
  for (const { client, at, underWay, room, until } of history.crowds ?? []) {
    if (underWay < room) {
      return {
        message: `client ${client} of ${group} reported a full append queue with at most ${underWay} in flight`,
        explanation: `At ${at} us; its queue holds ${room}.`,
      };
    }
    if (until !== Number.POSITIVE_INFINITY) continue;
    return {
      message: `client ${client} of ${group} never reported that its append queue has space again`,
      explanation: `The queue was full at ${at} us, and all its calls have completed.`,
    };
  }
  return undefined;
}

function appendFlaw(operation: AppendOperation, group: string, progressedAt: Micros): Flaw | undefined {
  const { client, refusal, invokedAt } = operation;
  if (refusal === undefined) return undefined;
  const code = refusal.codes.find((one) => unexpectedCodes.has(one));
  if (code !== undefined) {
    return {
      message: `an append of client ${client} to ${group} was rejected as ${code}`,
      explanation: `At ${refusal.at} us; a client that respects its limits must never get this error.`,
    };
  }
  const since = Math.max(invokedAt, progressedAt);
  if (refusal.at - since < succeedsWithin) return undefined;
  return {
    message: `an append of client ${client} to ${group} failed ${refusal.at - since} us after the group had recovered`,
    explanation: `It was made at ${invokedAt} us and failed with ${refusal.codes.join(", ")}; others were acknowledged from ${progressedAt} us on.`,
  };
}

/**
 * Every rejection has a valid reason:
 * - A client never gets an error that its limits rule out.
 * - Its queue is full only while the maximum number of appends is in flight, and it reports when there is
 *   space again.
 * - After healing, the appends of every client succeed, not only those of some.
 */
export class ValidRejections extends PropertyChecker {
  readonly name = "valid-rejections";
  readonly kinds: readonly TraceKind[] = ["fault"];
  private healedAt: Micros = Number.POSITIVE_INFINITY;

  onEvent(event: TraceEvent, at: Micros): void {
    if (event.kind === "fault" && event.fault === "healed") this.healedAt = at;
  }

  atEnd(end: EndOfRun): void {
    for (const history of end.histories) {
      const flaw = refusalFlaw(history, this.healedAt);
      if (flaw !== undefined) this.report.fail({ checker: this.name, kind: "liveness", ...flaw });
    }
  }
}
