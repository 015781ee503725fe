import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { guardApi } from "#check/api/guard";

const index = `
export { Client, Program, type Options } from "./client.ts";
/** Connects. */
export declare function connect(address: string | Date, retries?: number): void;
`;
const client = `
import type { Entry as Stored } from "./entry.ts";
/** The options. */
export interface Options {
    /** Default: 10. */
    readonly timeoutMs?: number;
    readonly mode?: "fast" | "safe";
    readonly listener?: (entry: Stored) => void;
}
/** A client. @throws RangeError for a negative timeout. */
export declare class Client {
    private readonly socket;
    constructor(options?: Options);
    append(data: Uint8Array | string): Promise<Stored>;
    events(): readonly ({ kind: "open" } | { kind: "closed"; code: "reset" | "timeout" })[];
    close(): void;
}
/** A state machine. */
export declare abstract class Program<Entry> {
    abstract execute(command: Entry, position: Stored): void;
}
`;
const entry = `
declare const brand: unique symbol;
export interface Entry {
    readonly index: number & { readonly [brand]: "Index" };
    readonly term: number;
}
`;

describe("the API guard", () => {
  let root: string;
  const read = (file: string): string => fs.readFileSync(path.join(root, file), "utf8");
  const write = (file: string, text: string): void => {
    fs.mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    fs.writeFileSync(path.join(root, file), text);
  };
  const sources = { "dist/index.d.ts": index, "dist/client.d.ts": client, "dist/entry.d.ts": entry };

  function change(find: string, replace: string): void {
    const files = Object.keys(sources).filter((file) => read(file).includes(find));
    expect(files, find).to.have.length(1);
    write(files[0], read(files[0]).replace(find, replace));
  }

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-api-"));
    const exports = { ".": { default: "./dist/index.js" }, "./package.json": "./package.json" };
    const files = { "package.json": JSON.stringify({ name: "demo", exports }), "docs/reference/api.md": "" };
    for (const [file, text] of Object.entries({ ...sources, ...files })) write(file, text);
    expect(guardApi(root, "write")).to.deep.equal([]);
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("passes for an unchanged package", () => {
    expect(guardApi(root, "check")).to.deep.equal([]);
  });

  it("fails for a stale reference, and does not update it", () => {
    change("Default: 10.", "Default: 20.");
    expect(guardApi(root, "check")).to.deep.equal([
      "docs/reference/api.md is out of date. Run `npm run api`.",
    ]);
    expect(read("docs/reference/api.md")).to.include("Default: 10.");
  });

  it("fails for an export without a doc comment", () => {
    change("/** A state machine. */", "// A state machine.");
    expect(guardApi(root, "write")).to.deep.equal(["src/client.ts: the export Program has no doc comment."]);
  });

  it("writes a reference with comments and supporting types, but no private members", () => {
    const reference = read("docs/reference/api.md");
    expect(reference).to.include("### Client\n\nA client.\n\nThrows RangeError for a negative timeout.");
    expect(reference).to.include("  /** Default: 10. */\n  readonly timeoutMs?: number;");
    expect(reference.split("## Supporting types")[1]).to.include("### Entry");
    expect(reference).to.not.include("socket");
  });
});
