import { expect } from "chai";
import { codesOf } from "#check/references/errors";
import { fillRegions, plain, table } from "#check/references/markdown";
import { guardReferences } from "#check/references/pages";
import { faultCodes } from "#core/base/errors";
import { projectRoot, sourcesUnder } from "../../support/sources.ts";

describe("the generated references", () => {
  it("of commands, settings, metrics and errors are current", async function () {
    this.timeout(60_000);
    expect(await guardReferences(projectRoot, "check")).to.deep.equal([]);
  });

  it("replace a region, and keep the text around it", () => {
    const page = (body: string): string => `Before.\n<!-- generated: a -->\n${body}<!-- end -->\nAfter.\n`;
    expect(fillRegions(page("old\n"), { a: "new $1" })).to.equal(page("\nnew $1\n\n"));
    expect(() => fillRegions(page(""), { a: "", b: "" })).to.throw("[a] instead of [a, b]");
  });

  it("escape what Markdown would interpret", () => {
    expect(table(["a"], [[plain("<x> | `<y>`\n *")]])).to.equal("| a |\n|---|\n| \\<x> \\| `<y>` \\* |");
  });

  it("read each error code with its doc comment, and refuse one without", () => {
    const source =
      'export type Code =\n  /** One. */\n  | "a"\n  /**\n   * Two; or\n   * three.\n   */\n  | "b-c";\n';
    expect(codesOf(source, "Code")).to.deep.equal([
      ["a", "One."],
      ["b-c", "Two; or three."],
    ]);
    expect(() => codesOf(source.replace("  /** One. */\n", ""), "Code")).to.throw(
      "a of Code has no doc comment",
    );
  });

  it("have every code of the log", () => {
    const [{ text }] = sourcesUnder("src/core/base", (name) => name === "errors.ts");
    expect(codesOf(text, "faultCodes").map(([code]) => code)).to.deep.equal(Object.keys(faultCodes));
  });
});
