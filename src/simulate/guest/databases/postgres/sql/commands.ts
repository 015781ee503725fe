/** What each statement of a query means for its transaction, and where other sessions must get a turn. */
import { splitStatements, tokenize } from "./tokens.ts";

export interface Command {
  /** `accesses` reads or writes rows, `changes` alters anything else, and `local` leaves nothing to commit. */
  readonly role: "begins" | "commits" | "aborts" | "accesses" | "changes" | "local";
  /** Whether another transaction block begins where this one ends. */
  readonly isChained: boolean;
  readonly start: number;
  readonly end: number;
}

/** What follows a call of `quorumlog_pause`. The inner ones are in a procedure, the others between statements. */
export type Pause = "statement" | "commit" | "abort" | "inner commit" | "inner abort";

/** Matched in order against the first three words of a statement. */
const roles: readonly (readonly [RegExp, Command["role"]])[] = [
  [/^(call|select) quorumlog_|^rollback (\w+ )?to\b/, "local"],
  [/^(begin|start)\b/, "begins"],
  [/^(commit|end)\b|^prepare transaction '/, "commits"],
  [/^(rollback|abort)\b/, "aborts"],
  [/^(select|insert|update|delete|merge|with|values|table|call|do|execute|copy)\b|^\(/, "accesses"],
  [
    /^((re)?set|show|discard|prepare|deallocate|(un)?listen|fetch|move|close|savepoint|release|lock)\b/,
    "local",
  ],
];

/** Each pause costs milliseconds of real time, and a query that loads data may have thousands of statements. */
const pausesMax = 50;

export function describeCommands(sql: string): Command[] {
  return Array.from(splitStatements(tokenize(sql)), (tokens) => {
    const words = tokens.map(({ text }) => text);
    const head = words.slice(0, 3).join(" ");
    const [, role = "changes"] = roles.find(([pattern]) => pattern.test(head)) ?? [];
    return {
      role,
      isChained: words.slice(-2).join(" ") === "and chain",
      start: tokens[0]?.start ?? 0,
      end: tokens.at(-1)?.end ?? 0,
    };
  });
}

export function endsTransaction(command: Command | undefined): boolean {
  return command?.role === "commits" || command?.role === "aborts";
}

export function doesWork(command: Command | undefined): boolean {
  return command?.role === "accesses" || command?.role === "changes";
}

export function pauseCall(pause: Pause): string {
  return `call quorumlog_pause('${pause}');`;
}

export function exceedsPauses(commands: readonly Command[]): boolean {
  return commands.filter(({ role }) => role === "accesses").length > pausesMax + 1;
}

/**
 * Makes a query of several statements wait between them, and before each commit but a leading one. A call takes
 * a snapshot, so it stands only where the transaction has one or is about to end.
 */
export function withPauses(sql: string, commands: readonly Command[], startsInBlock: boolean): string {
  let output = "";
  let copied = 0;
  let pauses = 0;
  let isInBlock = startsInBlock;
  let hasWorked = false;
  for (const [i, command] of commands.entries()) {
    let pause: Pause | undefined;
    if (endsTransaction(command)) {
      if (i > 0) pause = command.role === "commits" ? "commit" : "abort";
      isInBlock = command.isChained;
      hasWorked = false;
    } else if (commands[i - 1]?.role === "accesses" && ++pauses <= pausesMax) pause = "statement";
    isInBlock ||= command.role === "begins";
    hasWorked ||= doesWork(command);
    output += sql.slice(copied, command.start) + (pause === undefined ? "" : pauseCall(pause));
    output += sql.slice(command.start, command.end);
    copied = command.end;
  }
  return output + (hasWorked && !isInBlock ? `;${pauseCall("commit")}` : "") + sql.slice(copied);
}
