import { splitStatements, tokenize } from "./tokens.ts";

export interface ScriptCommand {
  readonly start: number;
  /** A statement, or a command of psql with its backslash. */
  readonly text: string;
  /** The lines that follow COPY FROM STDIN. */
  readonly copyData?: string;
}

/** Splits a script for psql, such as the output of pg_dump. Only parts of it are SQL. */
export function* scriptCommands(script: string): Generator<ScriptCommand> {
  let position = 0;
  const read = (pattern: RegExp): string => {
    pattern.lastIndex = position;
    const end = pattern.exec(script);
    const text = script.slice(position, end?.index);
    position = end === null ? script.length : pattern.lastIndex;
    return text;
  };
  for (;;) {
    const [tokens] = splitStatements(tokenize(script, position));
    if (tokens?.[0] === undefined) return;
    const { start, text: command } = tokens[0];
    if (command === "\\") {
      position = start;
      yield { start, text: read(/[\r\n]/g).trim() };
      continue;
    }
    position = tokens.at(-1)?.end ?? script.length;
    const text = script.slice(start, position);
    if (command === "copy" && tokens.some((token) => token.text === "stdin")) {
      read(/;.*(\r\n?|\n)/g);
      yield { start, text, copyData: read(/(?<=[\r\n])\\\.$/gm) };
    } else yield { start, text };
  }
}
