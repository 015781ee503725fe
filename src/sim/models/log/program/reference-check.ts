import { sameBytes } from "../../../../core/base/bytes.ts";
import {
  type Application,
  type Command,
  snapshotChunkBytesMax,
} from "../../../../core/commitlog/application.ts";
import type { Report } from "../../../engine/checker.ts";
import { previewBytes } from "./applied.ts";
import { OutcomeCheck } from "./outcome-check.ts";

/** A simple model of a program, without snapshots. It receives every command once, in log order. */
export interface ProgramReference {
  apply(command: Command): Uint8Array;
  /** Whether the leader must accept the command. Default: it must. */
  isAppendable?(body: Uint8Array): boolean;
}

/** The shadow produces one chunk per this many commands. */
const commandsPerChunk = 6;
/** One snapshot in this many is abandoned after its first chunk. */
const abandonedOneIn = 5;

/**
 * Compares a program with its reference model. It also runs a shadow instance, which is always writing a slow
 * snapshot while it applies commands, and is then restored from it and replays them.
 */
export class ReferenceCheck {
  private readonly reference: ProgramReference;
  private readonly application: () => Application;
  private readonly report: Report;
  private readonly outcomes = new OutcomeCheck();
  private shadow: Application;
  private snapshot: Iterator<Uint8Array> | undefined;
  private snapshots = 0;
  private chunks: Uint8Array[] = [];
  /** The commands since the snapshot began, with their outcomes. */
  private applied: (readonly [Command, Uint8Array])[] = [];

  constructor(reference: ProgramReference, application: () => Application, report: Report) {
    this.reference = reference;
    this.application = application;
    this.report = report;
    this.shadow = application();
  }

  checkAppendable(body: Uint8Array, why: string | undefined): void {
    if ((why === undefined) === (this.reference.isAppendable?.(body) ?? true)) return;
    const message = `a command of ${body.length} bytes is wrongly ${why === undefined ? "accepted" : `refused: ${why}`}`;
    this.report.fail({ checker: "reference-outcomes", kind: "safety", message, explanation: "" });
  }

  /** Call for each command, when the first node has applied it. */
  apply(command: Command, outcome: Uint8Array): void {
    this.compare("reference-outcomes", command, outcome, this.reference.apply(command));
    this.compare("snapshot-is-exact", command, this.shadow.apply(command), outcome);
    this.checkRetries(command, outcome);
    this.applied.push([command, outcome]);
    if (this.snapshot === undefined || this.applied.length % commandsPerChunk === 0) this.advance(command);
  }

  private checkRetries(command: Command, outcome: Uint8Array): void {
    const wrong = this.outcomes.keep(command.index, outcome);
    if (wrong === undefined) return;
    const { index, expected, found } = wrong;
    const actual = found === undefined ? "outcome-unknown" : `"${previewBytes(found)}"`;
    const what = `leaves a retry of command ${index} with ${actual}, not "${previewBytes(expected)}"`;
    this.fail("first-outcome", command, what);
  }

  private advance(command: Command): void {
    if (this.snapshot === undefined) {
      this.snapshot = this.shadow.snapshot();
      this.snapshots += 1;
      this.chunks = [];
      this.applied = [];
    }
    const next = this.snapshot.next();
    if (next.done !== true) {
      if (next.value.length > snapshotChunkBytesMax)
        this.fail("snapshot-is-exact", command, `is followed by a chunk of ${next.value.length} bytes`);
      this.chunks.push(next.value.slice());
      if (this.snapshots % abandonedOneIn !== 0) return;
      this.snapshot.return?.();
    } else {
      // A node restores into a new instance at its start, and into a used one when it lags.
      if (this.snapshots % 2 === 0) this.shadow = this.application();
      this.shadow.restore(this.chunks);
      for (const [one, outcome] of this.applied)
        this.compare("snapshot-is-exact", one, this.shadow.apply(one), outcome);
    }
    this.snapshot = undefined;
  }

  private compare(checker: string, command: Command, found: Uint8Array, expected: Uint8Array): void {
    if (sameBytes(found, expected)) return;
    const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes.subarray(0, 300));
    this.fail(checker, command, `returns ${text(found)}, not ${text(expected)}`);
  }

  private fail(checker: string, { index, body }: Command, what: string): void {
    const explanation = new TextDecoder().decode(body.subarray(0, 300));
    this.report.fail({ checker, kind: "safety", message: `command ${index} ${what}`, explanation });
  }
}
