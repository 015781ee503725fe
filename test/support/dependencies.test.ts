import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { projectRoot } from "./sources.ts";

/**
 * Every package that users install with quorumlog. To approve a new one, add it here and give the reason in
 * the commit.
 */
const productionPackages: readonly string[] = [
  "@colors/colors",
  "@grpc/grpc-js",
  "@grpc/proto-loader",
  "@jridgewell/gen-mapping",
  "@jridgewell/resolve-uri",
  "@jridgewell/sourcemap-codec",
  "@jridgewell/trace-mapping",
  "@js-sdsl/ordered-map",
  "@opentelemetry/api",
  "@pinojs/redact",
  "@prometheus-io/client",
  "@protobufjs/aspromise",
  "@protobufjs/base64",
  "@protobufjs/codegen",
  "@protobufjs/eventemitter",
  "@protobufjs/fetch",
  "@protobufjs/float",
  "@protobufjs/path",
  "@protobufjs/pool",
  "@protobufjs/utf8",
  "@types/node",
  "acorn",
  "ansi-regex",
  "ansi-styles",
  "any-promise",
  "argparse",
  "async",
  "atomic-sleep",
  "bintrees",
  "cjs-module-lexer",
  "cli-table3",
  "cliui",
  "color-convert",
  "color-name",
  "commander",
  "emoji-regex",
  "escalade",
  "fdir",
  "get-caller-file",
  "get-tsconfig",
  "is-fullwidth-code-point",
  "js-yaml",
  "lines-and-columns",
  "lodash.camelcase",
  "long",
  "mz",
  "node-zookeeper-client",
  "object-assign",
  "on-exit-leak-free",
  "picomatch",
  "pino",
  "pino-abstract-transport",
  "pino-std-serializers",
  "pirates",
  "process-warning",
  "properties-file",
  "protobufjs",
  "quick-format-unescaped",
  "real-require",
  "require-directory",
  "resolve-pkg-maps",
  "safe-stable-stringify",
  "seedrandom",
  "sonic-boom",
  "split2",
  "string-width",
  "strip-ansi",
  "sucrase",
  "tdigest",
  "thenify",
  "thenify-all",
  "thread-stream",
  "tinyglobby",
  "ts-interface-checker",
  "underscore",
  "undici-types",
  "uplot",
  "wrap-ansi",
  "y18n",
  "yargs",
  "yargs-parser",
];

interface LockedPackage {
  readonly version?: string;
  readonly dev?: boolean;
  readonly resolved?: string;
}

interface Lock {
  readonly packages: Readonly<Record<string, LockedPackage>>;
}

/** Names of the locked packages that are not for development only, sorted, each once. */
function productionNames(lock: Lock): string[] {
  const marker = "node_modules/";
  const names = Object.entries(lock.packages)
    .filter(([place, entry]) => place !== "" && entry.dev !== true)
    .map(([place]) => place.slice(place.lastIndexOf(marker) + marker.length));
  return [...new Set(names)].sort();
}

function unexpected(lock: Lock): string[] {
  return productionNames(lock).filter((name) => !productionPackages.includes(name));
}

function readJson<Shape>(name: string): Shape {
  return JSON.parse(fs.readFileSync(path.join(projectRoot, name), "utf8")) as Shape;
}

describe("dependencies", () => {
  const lock = readJson<Lock>("package-lock.json");

  it("the production tree contains only approved packages", () => {
    expect(unexpected(lock)).to.deep.equal([]);
  });

  it("the approved list contains no package that is no longer used", () => {
    const names = productionNames(lock);
    expect(productionPackages.filter((name) => !names.includes(name))).to.deep.equal([]);
  });

  it("fails when a package is injected into the production tree, but not for a development one", () => {
    const injected = { "node_modules/a/node_modules/left-pad": {}, "node_modules/only-dev": { dev: true } };
    expect(unexpected({ packages: { ...lock.packages, ...injected } })).to.deep.equal(["left-pad"]);
  });

  it("every direct dependency is pinned to one exact version", () => {
    const { dependencies, devDependencies } =
      readJson<Record<"dependencies" | "devDependencies", Record<string, string>>>("package.json");
    const loose = Object.entries({ ...dependencies, ...devDependencies }).filter(
      ([, version]) => !/^\d+\.\d+\.\d+$/.test(version),
    );
    expect(loose).to.deep.equal([]);
  });

  it("the lockfile names no registry host", () => {
    const named = Object.values(lock.packages).filter((entry) => entry.resolved !== undefined);
    expect(named).to.deep.equal([]);
  });
});
