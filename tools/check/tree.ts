import { posix } from "node:path";
import { type CompiledModule, compile, digest, typedHash } from "./contents.ts";
import { codeLines } from "./document-code.ts";

/**
 * The aspect of a path that a step depends on.
 * - `text`: every byte.
 * - `code`: the compiled module, without comments and types.
 * - `typed`: the module with its types, without comments.
 * - `commands`: the code blocks and inline commands of a document.
 * - `exists`: only that.
 * - `names`: the names of all files under a folder.
 */
export type View = "text" | "code" | "typed" | "commands" | "exists" | "names";
export type Input = `${View}:${string}`;

export function inputPath(input: Input): string {
  return input.slice(input.indexOf(":") + 1);
}

/** Results of parsing, by the digest of the text. Parsing all sources takes longer than most checks. */
export type ParseMemo = <Result>(key: string, compute: () => Result) => Result;

export interface ImportClosure {
  readonly files: readonly string[];
  readonly packages: ReadonlySet<string>;
  readonly hasComputedImport: boolean;
}

/** The files of the project at one moment, by their paths from the root, with `/`. */
export class Tree {
  readonly paths: readonly string[];
  /** Of the package. */
  readonly version: string;
  private readonly files: ReadonlyMap<string, Buffer>;
  private readonly memo: ParseMemo;
  private readonly fingerprints = new Map<Input, string>();
  private readonly modules = new Map<string, CompiledModule>();
  private readonly imported = new Map<string, readonly string[]>();
  private readonly aliases: Readonly<Record<string, { readonly "quorumlog-source": string }>>;

  constructor(files: ReadonlyMap<string, Buffer>, memo: ParseMemo = (_, compute) => compute()) {
    this.files = files;
    this.memo = memo;
    this.paths = [...files.keys()].sort();
    const { imports = {}, version = "" } = JSON.parse(this.text("package.json") || "{}");
    this.aliases = imports;
    this.version = version;
  }

  has(path: string): boolean {
    return this.files.has(path);
  }

  text(path: string): string {
    return this.files.get(path)?.toString() ?? "";
  }

  /** The file itself, or all files under the folder. The root is "". */
  under(path: string): readonly string[] {
    if (this.has(path)) return [path];
    const prefix = path === "" ? "" : `${path}/`;
    return this.paths.filter((file) => file.startsWith(prefix));
  }

  /** @param changes undefined deletes a file. */
  with(changes: Iterable<readonly [string, Buffer | undefined]>): Tree {
    const files = new Map(this.files);
    for (const [path, content] of changes) {
      if (content === undefined) files.delete(path);
      else files.set(path, content);
    }
    return new Tree(files, this.memo);
  }

  fingerprint(input: Input): string {
    return this.fingerprints.getOrInsertComputed(input, () => this.computeFingerprint(input));
  }

  /** The source that the build compiles or copies to a path under dist. Any other path is its own source. */
  source(path: string): string | undefined {
    if (!path.startsWith("dist/")) return path;
    const name = path.slice("dist/".length).replace(/\.(js|js\.map|d\.ts)$/, ".ts");
    const candidates = [`src/${name}`, name, `test/${name}`];
    return (
      candidates.find((file) => this.has(file)) ?? candidates.find((folder) => this.under(folder).length > 0)
    );
  }

  /** The modules that loading `entries` can load, as far as their text shows. */
  closure(entries: readonly string[]): ImportClosure {
    const files = new Set(entries);
    const packages = new Set<string>();
    let hasComputedImport = false;
    for (const file of files) {
      hasComputedImport ||= this.compiled(file).hasComputedImport;
      for (const target of this.importedBy(file)) (this.has(target) ? files : packages).add(target);
    }
    return { files: [...files], packages, hasComputedImport };
  }

  private importedBy(file: string): readonly string[] {
    return this.imported.getOrInsertComputed(file, () =>
      this.compiled(file).imports.map((name) => this.resolve(name, file)),
    );
  }

  private resolve(specifier: string, importer: string): string {
    const [, prefix, rest = ""] = /^(#[^/]+\/)(.*)$/.exec(specifier) ?? [];
    const alias = this.aliases[`${prefix}*`]?.["quorumlog-source"];
    if (alias !== undefined) return posix.normalize(alias.replace("*", rest));
    if (!specifier.startsWith(".")) return specifier;
    return this.source(posix.join(posix.dirname(importer), specifier)) ?? specifier;
  }

  private compiled(file: string): CompiledModule {
    return this.modules.getOrInsertComputed(file, () =>
      this.memo(`code ${this.fingerprint(`text:${file}`)}`, () => compile(this.text(file))),
    );
  }

  private computeFingerprint(input: Input): string {
    const path = inputPath(input);
    const view = input.slice(0, input.indexOf(":")) as View;
    const content = this.files.get(path) ?? "";
    if (!this.has(path) && view !== "names" && view !== "exists") return "absent";
    switch (view) {
      case "names":
        return digest(this.under(path).join("\n"));
      case "exists":
        return `${this.under(path).length > 0}`;
      case "text":
        return digest(content);
      case "code":
        return this.compiled(path).hash;
      case "typed":
        return this.memo(`typed ${digest(content)}`, () => typedHash(content.toString()));
      case "commands":
        return digest(
          codeLines(content.toString())
            .filter((line) => line !== undefined)
            .join("\n"),
        );
    }
  }
}
