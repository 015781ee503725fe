/**
 * Packages and built-in modules that cannot run in a guest, and the modules in `../substitutes` that `import` and
 * `require` load instead. A substitute is ordinary guest code: it uses the simulated disk, network and clock.
 */

interface Substitution {
  readonly specifier: RegExp;
  /** Limits it to the modules whose path or URL matches. */
  readonly importer?: RegExp;
  readonly substitute: string;
}

const substitutions: readonly Substitution[] = [
  { specifier: /^node:sqlite$/, substitute: "node-sqlite" },
  { specifier: /\bbetter_sqlite3\.node$/, substitute: "better-sqlite3" },
  {
    specifier: /^\.\/binding$|\/prebuilds\/.*\.node$/,
    importer: /\/better-sqlite3\//,
    substitute: "better-sqlite3",
  },
  { specifier: /^thread-stream$/, substitute: "thread-stream" },
  {
    specifier: /^(node:)?worker_threads$/,
    importer: /\/pino-abstract-transport\//,
    substitute: "transport-thread",
  },
  {
    specifier:
      /^(tsx(\/esm|\/cjs)?|(ts-node|@swc-node|@swc|sucrase|jiti)\/(register|esm)(\/.*|\.m?js)?|esbuild-register(\/loader)?)$/,
    substitute: "typescript-loader",
  },
];

/** @returns the URL of the substitute, if there is one. */
export function findSubstitute(specifier: string, importer: string): string | undefined {
  const found = substitutions.find(
    (entry) => entry.specifier.test(specifier) && entry.importer?.test(importer) !== false,
  );
  return found && new URL(`../substitutes/${found.substitute}.js`, import.meta.url).href;
}
