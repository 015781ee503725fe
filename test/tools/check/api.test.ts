import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { guardApi } from "#check/api/guard";

const index = `
export { Client, Program, type Options, type Options as Settings } from "./client.ts";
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

type Change = readonly [title: string, find: string, replace: string];

const incompatible: readonly (readonly [...Change, message: string])[] = [
  ["a removed name", "function connect", "function dial", "demo.connect: removed"],
  ["a removed alias", ", type Options as Settings", "", "demo.Settings: removed"],
  ["a class that became a type", "{ Client,", "{ type Client,", "demo.Client: now only a type"],
  ["a removed method", "close(): void;", "", "Client.close: removed"],
  ["a method that became private", "close(): void;", "private close;", "Client.close: removed"],
  ["a removed option", "readonly timeoutMs?: number;", "", "Options.timeoutMs: removed"],
  ["a removed member of a result", "readonly term: number;", "", "Entry.term: removed"],
  ["a narrowed parameter", "string | Date", "Date", "demo.connect(address): no longer accepts string"],
  ["a narrowed parameter of a method", " | string)", ")", "Client.append(data): no longer accepts string"],
  ["a narrowed option", '"fast" | ', "", 'Options.mode: no longer accepts "fast"'],
  ["a removed parameter", ", retries?: number", "", "demo.connect(retries): removed"],
  ["a new required parameter", "close()", "close(force: boolean)", "Client.close(): requires more arguments"],
  ["an option that became required", "mode?", "mode", "Options.mode: now required"],
  ["a new required option", "Options {", "Options { name: string;", "Options.name: new and required"],
  ["a widened result", "term: number", "term: number | null", "Entry.term: may now be null"],
  [
    "a removed error code",
    '"reset" | "timeout"',
    '"timeout" | "x"',
    'Client.events().code: no longer includes "reset"',
  ],
  [
    "a new abstract method",
    "abstract execute",
    "abstract a(): void; abstract execute",
    "Program.a: new and required",
  ],
  [
    "a new required type argument",
    "Program<Entry>",
    "Program<Entry, B>",
    "demo.Program: takes other type arguments",
  ],
];

const compatible: readonly Change[] = [
  ["a new export", "/** Connects. */", "/** New. */ export type Name = string;\n/** Connects. */"],
  ["a new method", "close(): void;", "close(): void; flush(): void;"],
  ["a new option", "Options {", "Options { name?: string;"],
  ["a new optional parameter", "close()", "close(force?: boolean)"],
  ["a widened parameter", "string | Date", "string | Date | number"],
  ["a new member of a result", "readonly term: number;", "readonly term: number; readonly size: number;"],
  ["a new error code", '"reset" | ', '"refused" | "reset" | '],
  ["a new kind of event", '{ kind: "open" }', '{ kind: "drained" } | { kind: "open" }'],
];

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

  let generated: Record<string, string> | undefined;

  // Each test starts with a package that has just been released as 1.0.
  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-api-"));
    const exports = { ".": { default: "./dist/index.js" }, "./package.json": "./package.json" };
    const files = { "package.json": JSON.stringify({ name: "demo", exports }), "api/exceptions.json": "[]" };
    for (const [file, text] of Object.entries({ ...sources, ...files, "docs/API.md": "", ...generated }))
      write(file, text);
    if (generated === undefined) {
      expect(guardApi(root, "write")).to.deep.equal([]);
      generated = { "api/current.d.ts": read("api/current.d.ts"), "docs/API.md": read("docs/API.md") };
    }
    write("api/1.0.d.ts", read("api/current.d.ts"));
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  it("passes for an unchanged package", () => {
    expect(guardApi(root, "check")).to.deep.equal([]);
  });

  for (const [title, find, replace, message] of incompatible)
    it(`fails for ${title}, even when it regenerates the files`, () => {
      change(find, replace);
      expect(guardApi(root, "write")).to.deep.equal([`Incompatible with 1.0: ${message}`]);
    });

  for (const [title, find, replace] of compatible)
    it(`passes for ${title}`, () => {
      change(find, replace);
      expect(guardApi(root, "write")).to.deep.equal([]);
      expect(read("api/current.d.ts")).to.not.equal(read("api/1.0.d.ts"));
    });

  it("fails for a stale report or reference, and does not update them", () => {
    const [report, reference] = ["api/current.d.ts", "docs/API.md"].map(
      (file) => `${file} is out of date. Run \`npm run api\`.`,
    );
    change("Default: 10.", "Default: 20.");
    expect(guardApi(root, "check")).to.deep.equal([reference]);
    change("close(): void;", "close(): void; flush(): void;");
    expect(guardApi(root, "check")).to.deep.equal([report, reference]);
  });

  it("fails for an export without a doc comment", () => {
    change("/** A state machine. */", "// A state machine.");
    expect(guardApi(root, "write")).to.deep.equal(["src/client.ts: the export Program has no doc comment."]);
  });

  it("accepts an exception only for its releases, and only while it is needed", () => {
    const changes = ["Client.*: removed"];
    write("api/exceptions.json", JSON.stringify([{ reason: "Unused.", releases: ["1.0"], changes }]));
    expect(guardApi(root, "check")).to.deep.equal([
      'api/exceptions.json: "Client.*: removed" matches no change. Remove it.',
    ]);
    write("api/1.1.d.ts", read("api/1.0.d.ts"));
    change("close(): void;", "");
    expect(guardApi(root, "write")).to.deep.equal(["Incompatible with 1.1: Client.close: removed"]);
  });

  it("refuses a report with an unresolved name, which would match every type", () => {
    change("term: number", "term: Term");
    expect(() => guardApi(root, "write")).to.throw("does not compile: Cannot find name 'Term'");
  });

  it("writes a reference with comments, aliases and supporting types, but no private members", () => {
    const reference = read("docs/API.md");
    expect(reference).to.include("### Client\n\nA client.\n\nThrows RangeError for a negative timeout.");
    expect(reference).to.include("  /** Default: 10. */\n  readonly timeoutMs?: number;");
    expect(reference).to.include("[Settings](#options) (an alias of Options)");
    expect(reference.split("## Supporting types")[1]).to.include("### Entry");
    expect(reference).to.not.include("socket");
  });
});
