import * as fs from "node:fs";

/** Matches a command in inline code. */
export const inlineCommand: RegExp =
  /`((?:npm (?:ci|run|start|test|pack)|npx|node(?= )|curl|bin\/quorumlog|\.ci\/run)\b[^`]*)`/g;

/** For each line of a Markdown text, its part of a code block or its inline commands. Undefined for prose. */
export function codeLines(markdown: string): (string | undefined)[] {
  let isInBlock = false;
  return markdown.split("\n").map((line) => {
    const isFence = line.startsWith("```");
    if (isFence) isInBlock = !isInBlock;
    return isFence || isInBlock ? line : line.match(inlineCommand)?.join(" ");
  });
}

/** Reads a document with its prose blanked out. A test that reads it this way is not repeated for a rewording. */
export function readDocumentCode(file: string): string {
  // The tracer looks for `view`, which Node.js ignores.
  const options = { encoding: "utf8", view: "commands" } as const;
  return codeLines(fs.readFileSync(file, options)).join("\n");
}
