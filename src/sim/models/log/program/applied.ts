import type { NodeId } from "../../../../core/base/brand.ts";
import { sameBytes } from "../../../../core/base/bytes.ts";
import type { Application, Command, LeaderTime } from "../../../../core/commitlog/application.ts";
import type { Report } from "../../../engine/checker.ts";
import type { ReferenceCheck } from "./reference-check.ts";
import type { WakeCheck } from "./wake-check.ts";

/** A command that some node has applied, and its first outcome. */
export interface AppliedCommand {
  /** As the client has sent it, without the leader's stamp. */
  readonly body: Uint8Array;
  readonly outcome: Uint8Array;
  readonly by: NodeId;
  readonly isLegacy: boolean;
}

/** The program instance of one node's current process. */
export interface Running<P> {
  readonly program: P;
  /** The last command that it has applied, or that its snapshot covered. */
  lastIndex: number;
}

/**
 * Records the outcome of every command. Every node that applies a command again must get the same outcome.
 */
export class AppliedCommands<P extends Application> {
  readonly byIndex: Map<number, AppliedCommand> = new Map();
  readonly running: Map<NodeId, Running<P>> = new Map();
  /** The first command that was applied by the current rules. */
  firstStrict: number | undefined;
  /** What the clients have sent, by the bytes that a leader has made of it. */
  private readonly unstamped = new Map<string, Uint8Array>();
  private readonly report: Report;
  private readonly reference: ReferenceCheck | undefined;

  constructor(report: Report, reference?: ReferenceCheck) {
    this.reference = reference;
    this.report = report;
  }

  /** Wraps the program of a starting node, so that its commands are checked. */
  watch(node: NodeId, program: P, wakes?: WakeCheck): Application {
    const running: Running<P> = { program, lastIndex: -1 };
    this.running.set(node, running);
    let isWriting = false;
    const overlap = (): void =>
      this.fail("one-snapshot-at-a-time", `${node} starts a second snapshot during the first`, "");
    function* exclusive(chunks: Generator<Uint8Array, void>): Generator<Uint8Array, void> {
      if (isWriting) overlap();
      isWriting = true;
      try {
        yield* chunks;
      } finally {
        isWriting = false;
      }
    }
    const { keptOutcomesMax, logFormat } = program;
    return {
      ...(logFormat !== undefined && { logFormat }),
      ...(program.isRefusalOutcome && {
        isRefusalOutcome: (outcome) => program.isRefusalOutcome?.(outcome) === true,
      }),
      ...(keptOutcomesMax !== undefined && { keptOutcomesMax }),
      apply: (command) => {
        const outcome = this.applyAndCheck(node, program, command);
        running.lastIndex = command.index;
        wakes?.applied(command.index, () => previewBytes(command.body));
        return outcome;
      },
      attachLog: (log) =>
        program.attachLog?.({
          ...log,
          wake: (key, count) => {
            wakes?.woken(key);
            log.wake(key, count);
          },
        }),
      stampCommand: (body, time) => this.stamp(program, body, time),
      whyNotAppendable: (body) => {
        const why = program.whyNotAppendable?.(body);
        this.reference?.checkAppendable(body, why);
        return why;
      },
      snapshot: () => exclusive(withIndex(running)),
      restore: (chunks) => {
        const [head = new Uint8Array(0), ...own] = chunks;
        running.lastIndex = Number(new TextDecoder().decode(head));
        program.restore(own);
        wakes?.restored();
      },
    };
  }

  private stamp(program: P, body: Uint8Array, time: LeaderTime): Uint8Array {
    const stamped = program.stampCommand?.(body.slice(), time) ?? body;
    if (!sameBytes(stamped, body)) this.unstamped.set(stamped.join(), body.slice());
    return stamped;
  }

  private applyAndCheck(by: NodeId, program: P, command: Command): Uint8Array {
    const body = command.body.slice();
    let outcome: Uint8Array;
    try {
      outcome = program.apply(command).slice();
    } catch (error) {
      const why = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.fail(
        "program-fails",
        `the program failed at command ${command.index}`,
        `${previewBytes(body)}\n${why}`,
      );
      throw error;
    }
    const first = this.byIndex.get(command.index);
    const isLegacy = command.isLegacy === true;
    if (first === undefined) {
      const sent = this.unstamped.size === 0 ? body : (this.unstamped.get(body.join()) ?? body);
      this.byIndex.set(command.index, { body: sent, outcome, by, isLegacy });
      if (!isLegacy) this.firstStrict ??= command.index;
      this.reference?.apply({ ...command, body }, outcome);
    } else if (first.isLegacy !== isLegacy)
      this.fail(
        "same-outcomes",
        `${first.by} and ${by} apply command ${command.index} by different rules`,
        "",
      );
    else if (!sameBytes(first.outcome, outcome)) {
      const earlier = first.by === by ? " before its restart" : "";
      const details = `${first.by} returned ${previewBytes(first.outcome)}${earlier}, and ${by} returned ${previewBytes(outcome)}`;
      this.fail(
        "same-outcomes",
        `nodes disagree on the outcome of command ${command.index}`,
        `${previewBytes(body)}: ${details}. The program depends on more than its commands and its snapshots.`,
      );
    }
    return outcome;
  }

  private fail(checker: string, message: string, explanation: string): void {
    this.report.fail({ checker, kind: "safety", message, explanation });
  }
}

/** A program's snapshot, prefixed with the index of its last command. */
function* withIndex({ program, lastIndex }: Running<Application>): Generator<Uint8Array, void> {
  const chunks = program.snapshot();
  try {
    // A generator reads no state before its first step, and more commands are applied after this step, so
    // start it now.
    let next = chunks.next();
    yield new TextEncoder().encode(String(lastIndex));
    for (; next.done !== true; next = chunks.next()) yield next.value;
  } finally {
    chunks.return?.();
  }
}

/** Commands and outcomes are usually text. Long ones are truncated. */
export function previewBytes(bytes: Uint8Array): string {
  const text = new TextDecoder().decode(bytes.subarray(0, 200));
  return bytes.length > 200 ? `${text}...` : text;
}
