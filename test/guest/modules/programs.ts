/** Programs that must print the same when simulated as in the real Node.js. The first file is the entry. */
import type { Files } from "./graphs.ts";

const helpers = `
  const show = (...values) => console.log(JSON.stringify(values));
  const describe = (error) => [error.name, error.code, error instanceof Error];
  const attempt = (run) => { try { return run(); } catch (error) { return describe(error); } };
  const rejection = (promise) => promise.then(() => "fulfilled", describe);`;

const bindings: Files = {
  "main.mjs": `\uFEFFimport { count, bump, self, Box, tag, "a b" as spaced, all, late } from "./lib.mjs"
    import * as lib from "./lib.mjs"
    import f from "./function.mjs"; import C from "./class.mjs"; import arrow from "./arrow.mjs";
    import sum from "./sum.mjs"; import * as stars from "./stars.mjs";
    ${helpers}
    const $q = 1, $qLoad = 2
    bump()
    show(count, { count }, lib.count, self(), tag\`x\`, self?.(), new Box().v, new Box.Inner().v, spaced, this);
    show(f.name, C.name, arrow.name, sum, all.x, late(), $q, $qLoad, typeof require, typeof module);
    show(attempt(() => { count = 1; }), attempt(() => spaced++), attempt(() => ({ count = 1 } = {})));
    show(attempt(() => { for (count of [1]); }), attempt(() => { [...count] = []; }), count ||= 5);
    show(
      ((count) => count)(7),
      ((a = count) => { var count = 8; return [a, count]; })(),
      (() => { { var count = 9; } return count; })(),
      (() => { { let count = 0; } return count; })(),
      (function count() { return typeof count; })(),
      (() => { return typeof count; function count() {} })(),
      (() => { try { throw { count: 10 }; } catch ({ count }) { return count; } })(),
      (() => { for (const count of [11]) return count; })(),
      (() => { switch (count) { case 1: let count = 12; return count; } })(),
      (() => { count: for (;;) break count; const { a = count, [count]: b } = { 1: 13 }; return [a, b]; })(),
      class count { static a = typeof count; }.a,
      new (class { count = count; [count] = 14; static { var count; } })(),
      { count: 15, [count]: 16 }.count,
    );
    show(Reflect.ownKeys(stars).map(String), Object.getPrototypeOf(lib), Object.isExtensible(lib));
    show(Object.getOwnPropertyDescriptor(lib, "count"), attempt(() => { lib.count = 1; }));
    show(attempt(() => delete lib.count), Reflect.defineProperty(lib, "count", { value: 0 }), "self" in lib);
    show(lib === await import("./lib.mjs"), stars.all === all, (await import("./lib.mjs?again")).count);
    const { url, filename, dirname, resolve } = import.meta;
    show(url, filename, dirname, resolve("./none.mjs"), resolve("fs"), (await import("./lib.mjs?q#h")).url);
    show(import.meta === import.meta, import("./lib.mjs") instanceof Promise);`,
  "lib.mjs": `#!/usr/bin/env node
    export let count = 0, self = function () { return typeof this; }, tag = self;
    export let Box = class { v = 1; static Inner = class { v = 2; } };
    export function bump() { count++; [self, tag, Box] = [self, tag, Box]; late = () => "new"; }
    export function late() { return "old"; }
    const { a: [spaced], ...rest } = { a: [3] };
    export {
      spaced as "a b",
      rest,
    };
    export * as all from "./x.mjs";
    export const url = import.meta.url;`,
  "x.mjs": "export const x = 1, clash = 1; export default 0;",
  "y.mjs": `import { x } from "./x.mjs"; export { x }; export const clash = 2;`,
  "stars.mjs": `export * from "./x.mjs"; export * from "./y.mjs"; export * from "./stars.mjs";
    export { all } from "./lib.mjs";`,
  "function.mjs": `import self from "./function.mjs"; self(); export default async /* ( */ function * () {}
    (1)`,
  "class.mjs": "export default class {}\n[1].length",
  "arrow.mjs": "export /* default */ default (() => {});",
  "sum.mjs": "export default (1, 2) + 3 // no semicolon",
};

const failures: Files = {
  "main.mjs": `${helpers}
    const names = ["./none.mjs", "none", "./directory", "./missing.mjs", "./ambiguous.mjs", "./syntax.mjs",
      "./syntax.cjs", "./named.mjs", "./a.txt", "node:none", "internal/errors", "node:internal/errors", "#none"];
    for (const name of names) show(name, await rejection(import(name)), await rejection(import(name)));
    const thrown = (name) => import(name).catch((error) => error);
    show(await thrown("./throws.mjs") === await thrown("./parent.mjs"), globalThis.runs);
    show((await thrown("./missing.mjs")).message, await rejection(import("./a.txt", 1)));
    show((await thrown("./a.json")).name, (await import("./a.json", { with: { type: "json" } })).default);
    show((await import("./effect.mjs")).x, globalThis.effects);`,
  "directory/index.js": "",
  "missing.mjs": `import { none } from "./effect.mjs";`,
  "effect.mjs": "globalThis.effects = (globalThis.effects ?? 0) + 1; export const x = 1;",
  "other.mjs": "export const x = 2;",
  "stars.mjs": `export * from "./effect.mjs"; export * from "./other.mjs";`,
  "ambiguous.mjs": `export { x } from "./stars.mjs";`,
  "syntax.mjs": "let a; let a;",
  "syntax.cjs": "let a; let a;",
  "named.mjs": `import { hidden } from "./hidden.cjs";`,
  "hidden.cjs": `module.exports = Object.fromEntries([["hidden", 1]]);`,
  "throws.mjs": "globalThis.runs = (globalThis.runs ?? 0) + 1; throw new Error();",
  "parent.mjs": `import "./throws.mjs";`,
  "a.txt": "",
  "a.json": "\uFEFF[1]",
};

const commonJs: Files = {
  "main.js": `#!/usr/bin/env node
    ${helpers}
    const Module = require("node:module");
    const child = require("./child");
    show(require.main === module, module.id, module.loaded, module.parent, this === exports);
    show(child.parent === module, child.loaded, module.children.length, module.paths, Object.keys(module));
    show(module instanceof Module, exports instanceof Object, module.paths instanceof Array);
    show(require("./child.js") === child, delete require.cache[require.resolve("./child")], require("./child") === child);
    show(require("./data"), require("./data") instanceof Object, attempt(() => require("./bad.json")));
    show(require("./cycle"), attempt(() => require("./throws")), attempt(() => require("./throws")), runs);
    for (const name of ["none", "./none", "internal/errors", "node:internal/errors", "dual/hidden", "", 1]) {
      show(attempt(() => require(name)));
    }
    try { require("./indirect"); } catch (error) { show(error.message, error.requireStack); }
    show(require("dual"), require("#own"), require.resolve("fs"), require.resolve("./data", { paths: [__dirname] }));
    show(Module.isBuiltin("internal/errors"), Module.builtinModules.filter((name) => /^(fs|internal)/.test(name)));
    show(process.getBuiltinModule("module") === Module, process.getBuiltinModule("node:fs") === require("fs"));
    show(process.getBuiltinModule("internal/errors"), Module.createRequire(__dirname + "/")("./data"));
    show(require("./detected.js"), require("./replaced.mjs"), Object.keys(require("./default.mjs")));
    show(attempt(() => require("./waits.mjs")), attempt(() => require("./back.mjs")));
    const load = Module._load;
    Module._load = (name, ...rest) => (name === "mock" ? "mocked" : load(name, ...rest));
    show(require("mock"));
    const probe = new (require("tls").TLSSocket)(new (require("stream").PassThrough)());
    show(probe._handle._parentWrap instanceof require("net").Socket);
    import("./importer.mjs").then(({ results }) => show(results));`,
  "package.json": `{ "imports": { "#own": "./data.json" } }`,
  "child.js": "/** @type {import('x')} */ module.exports = module; return;",
  "data.json": `{ "a": 1 }`,
  "bad.json": "{",
  "cycle.js": `exports.early = 1; exports.seen = require("./cycle-back"); exports.late = 2;`,
  "cycle-back.js": `module.exports = { ...require("./cycle") };`,
  "throws.js": "globalThis.runs = (globalThis.runs ?? 0) + 1; throw new RangeError();",
  "indirect.js": `require("none");`,
  "detected.js": "export const detected = true;",
  "replaced.mjs": `const value = [1]; export { value as "module.exports" };`,
  "default.mjs": "export default 1;",
  "waits.mjs": "export const waited = await 1;",
  "back.mjs": `import "./back.cjs";`,
  "back.cjs": `require("./back.mjs");`,
  "named.cjs": `exports.a = 1; exports.change = () => exports.a++; exports.default = 3;`,
  "forward.cjs": `module.exports = require("./named.cjs");`,
  "importer.mjs": `import dual from "dual"; import { waited } from "./waits.mjs";
    import whole, * as named from "./forward.cjs"; import { a, change } from "./named.cjs";
    import data from "./data.json" with { type: "json" };
    import os, { EOL } from "node:os"; import * as path from "path";
    import { createRequire, syncBuiltinESMExports } from "node:module";
    change();
    os.hostname = () => "patched";
    import { hostname } from "node:os";
    const before = hostname === os.hostname;
    syncBuiltinESMExports();
    export const results = [dual, waited, whole, Object.keys(named), a, EOL, Object.keys(path), before, hostname(),
      data === createRequire(import.meta.url)("./data.json")];`,
  "node_modules/dual/package.json": `{ "exports": { "import": "./a.mjs", "require": "./a.cjs" } }`,
  "node_modules/dual/a.mjs": `export default "imported";`,
  "node_modules/dual/a.cjs": `module.exports = "required";`,
};

const order: Files = {
  "main.mjs": `import "./first.mjs"; import "./second.cjs";
    process.nextTick(() => console.log("tick"));
    Promise.resolve().then(() => console.log("microtask"));
    console.log("main");`,
  "first.mjs": `console.log("first"); queueMicrotask(() => console.log("first's microtask"));`,
  "second.cjs": `console.log("second", require.main, module.parent);`,
};

const stacks: Files = {
  "main.mjs": `import {
      outer,
    } from "./outer.mjs"; const main = () => [import.meta, import("./inner.cjs"), outer()][2];
    console.log(main().stack.split("\\n").slice(0, 5).join("\\n"));`,
  "outer.mjs": `import inner from "./inner.cjs"; export const outer = () => inner();`,
  "inner.cjs": `module.exports = function inner() { import("node:os"); return new Error("here"); };`,
};

export const programs: Readonly<Record<string, Files>> = {
  "bindings, scopes and namespaces": bindings,
  "lines and columns in stack traces": stacks,
  "errors of import": failures,
  "CommonJS and its interoperation with ES modules": commonJs,
  "ticks and microtasks of an ES main module": order,
};

/** Node.js cannot run this program, so the test states its output. */
export const typeScript: Files = {
  "main.ts": `import { type Unused, Shape, Color, Point } from "./shapes.js";
    import { line } from "./directory";
    import legacy from "./legacy.cts";
    import { name } from "./untyped/server.ts";
    const point: Shape = await Promise.resolve(new Point(1));
    console.log(JSON.stringify([point, Color.Blue, Color[0], line, legacy, name]));`,
  "package.json": `{ "type": "module" }`,
  "shapes.ts": `export interface Shape { x: number }
    export type Unused = never;
    export namespace Types { export type F = <const T>(a: T) => T; export declare const b: 1 }
    declare global { namespace NodeJS { var a: number } }
    export enum Color { Red, Blue }
    export class Point { constructor(readonly x: number) {} }`,
  "directory/index.ts": `interface Skipped {
      a: 1;
    }
    export const line = /index\\.ts:(\\d+)/.exec(new Error().stack as string)![1];`,
  "legacy.cts": `import { twice } from "./twice.cjs"; module.exports = twice(2);`,
  "twice.cts": "export const twice = (n: number): number => 2 * n;",
  "untyped/package.json": "{}",
  "untyped/server.ts": `import { basename } from "node:path"; export const name: string = basename(__dirname);`,
};
