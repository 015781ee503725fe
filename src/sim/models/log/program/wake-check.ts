import { type Application, NotYet } from "../../../../core/commitlog/application.ts";
import { Refusal } from "../../../../core/program/json-outcome.ts";
import type { Report } from "../../../engine/checker.ts";

const sleepersMax = 16;
/** Time stands still here, because only a command can wake a query. */
const context = { wallMs: 0 };

/** Keeps some queries waiting at one instance of a program. A command that makes one answerable must wake its key. */
export class WakeCheck {
  private readonly program: Application;
  private readonly nextQuery: () => unknown;
  private readonly report: Report;
  private sleepers: { readonly input: unknown; readonly key: string }[] = [];
  private readonly wokenKeys = new Set<string>();

  constructor(program: Application, nextQuery: () => unknown, report: Report) {
    this.program = program;
    this.nextQuery = nextQuery;
    this.report = report;
  }

  woken(key: string): void {
    this.wokenKeys.add(key);
  }

  /** A node wakes all queries when it restores a snapshot. */
  restored(): void {
    this.sleepers = [];
  }

  applied(index: number, preview: () => string): void {
    const asked = [...this.sleepers.slice(1 - sleepersMax), { input: this.nextQuery(), key: undefined }];
    this.sleepers = [];
    for (const { input, key } of asked) {
      const keyNow = this.keyOf(input);
      // A query that was not woken still waits for its old key.
      const isAsleep = key !== undefined && !this.wokenKeys.has(key);
      if (keyNow !== undefined) this.sleepers.push({ input, key: isAsleep ? key : keyNow });
      else if (isAsleep)
        this.report.fail({
          checker: "woken-queries",
          kind: "safety",
          message: `command ${index} does not wake the key ${JSON.stringify(key)}`,
          explanation: `After ${preview()}, the query ${JSON.stringify(input)} has an answer, but would go on waiting.`,
        });
    }
    this.wokenKeys.clear();
  }

  /** Undefined if the query is answered or refused. */
  private keyOf(input: unknown): string | undefined {
    try {
      const answer = this.program.answerQuery?.(input, context);
      return answer instanceof NotYet ? answer.key : undefined;
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return undefined;
    }
  }
}
