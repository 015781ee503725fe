/** What matters in the text of a file, without its wording. */
import { createHash } from "node:crypto";
import { parse as parseTypeScript } from "@babel/parser";
import { type AnyNode, parse } from "acorn";
import { transform } from "sucrase";

export function digest(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("base64url").slice(0, 16);
}

export interface CompiledModule {
  /** Does not depend on comments, layout or types. */
  readonly hash: string;
  readonly imports: readonly string[];
  /** Whether it also imports a module whose name is known only at run time. */
  readonly hasComputedImport: boolean;
}

export function compile(source: string): CompiledModule {
  const imports: string[] = [];
  let hasComputedImport = false;
  const visit = (key: string, value: unknown): unknown => {
    if (key === "start" || key === "end") return undefined;
    const specifier = key === "source" ? (value as AnyNode | null) : null;
    if (specifier?.type === "Literal") imports.push(String(specifier.value));
    else if (specifier !== null) hasComputedImport = true;
    return typeof value === "bigint" ? `${value}` : value;
  };
  try {
    const options = { disableESTransforms: true, keepUnusedImports: true };
    const { code } = transform(source, { transforms: ["typescript"], ...options });
    const hash = digest(JSON.stringify(parse(code, { ecmaVersion: "latest", sourceType: "module" }), visit));
    return { hash, imports, hasComputedImport };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    // The step that loads the module reports the error.
    return { hash: digest(source), imports, hasComputedImport: true };
  }
}

/** A hash of a module with its types, but without comments and layout. */
export function typedHash(source: string): string {
  try {
    const options = { sourceType: "module", tokens: true, errorRecovery: true } as const;
    const tokens = parseTypeScript(source, { plugins: ["typescript"], ...options }).tokens ?? [];
    // Only the type of a comment is a string.
    const code = tokens.filter(({ type }) => typeof type !== "string");
    return digest(JSON.stringify(code.map(({ start, end }) => source.slice(start, end))));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return digest(source);
  }
}
