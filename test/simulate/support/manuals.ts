import * as path from "node:path";
import { expect } from "chai";
import { readDocumentCode } from "#check/document-code";
import { projectRoot } from "../../support/sources.ts";

export function codeBlocks(file: string, language: string): string[] {
  const block = new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms");
  return [...readDocumentCode(path.join(projectRoot, file)).matchAll(block)].map(([, text]) => text);
}

/** Each line that a manual shows must be in the output. */
export function expectExcerpt(output: string, shown: string): void {
  // Times, counts and the order of columns differ between versions of Node.js.
  const normalized = (text) =>
    text
      .replace(/[\d.]+/g, "0")
      .replace(/ +/g, " ")
      .trim();
  for (const part of shown.split(/[\n…│]/)) expect(normalized(output), output).to.include(normalized(part));
}
