import { replayCommand } from "./runner.ts";
import type { Counts, Outcome, Step } from "./step.ts";

/** Prints failures as they occur, and at the end how to replay them and the totals. */
export class Report {
  passed = 0;
  failed = 0;
  private readonly replays: string[] = [];

  count({ passed, failed }: Counts): void {
    this.passed += passed;
    this.failed += failed;
  }

  add({ name, action }: Pick<Step, "name" | "action">, outcome: Outcome): void {
    this.count(outcome);
    if (outcome.failed === 0) return;
    const replay = `FAILED ${name}\n  ${replayCommand(action)}`;
    // CI services often keep only the end of a long log.
    const error = /\b\w*Error\b.{0,200}/.exec(outcome.output)?.[0];
    this.replays.push(error === undefined ? replay : `${replay}\n  ${error}`);
    console.log(`\n${replay}\n${outcome.output.trim()}\n`);
  }

  /** @returns the exit code. */
  finish(summary: string): number {
    console.log([...this.replays, summary, `${this.passed} passed, ${this.failed} failed`].join("\n"));
    return this.failed > 0 ? 1 : 0;
  }
}
