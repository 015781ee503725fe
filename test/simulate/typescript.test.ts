import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { simulate } from "quorumlog/simulate";
import { temporaryProjects } from "../guest/support/projects.ts";
import { passed, printed, run } from "../guest/support/run.ts";
import { projectRoot } from "../support/sources.ts";

const installed = (name: string, folder = ".") => ({
  [name]: path.join(projectRoot, folder, "node_modules", name),
});
const compilers = { 5: installed("typescript", "test/simulate/packages"), 7: installed("typescript") };

const project = (type: string | undefined, compilerOptions: object) => ({
  "src/main.ts": `import { Color, Service, Shape } from "@/index";
    const types: string[] = [];
    (Reflect as any).metadata = (_: string, all: Function[]) => () => void types.push(...all.map((t) => t.name));
    interface Removed {
      line: 1;
    }
    namespace Limits { export const most: string = 3; }
    class Base { kept = "kept"; }
    @(() => undefined)
    class Controller extends Base {
      kept: string;
      constructor(service?: Service, color?: Color, shape?: Shape) { super(); }
    }
    const place = /main\\.ts:\\d+:\\d+/.exec(new Error().stack!)![0];
    console.log(types.join(), Limits.most, Color.Red, new Controller().kept, typeof module, place);`,
  "src/lib/index.ts": 'export { Color, Service, Shape } from "./model";',
  "src/lib/model.ts":
    'export const enum Color { Red = "red" } export class Service {} export interface Shape {}',
  "package.json": { type },
  "tsconfig.json": { files: [], references: [{ path: "./tsconfig.app.json" }] },
  "tsconfig.app.json": { extends: "./config/base", include: ["src"], compilerOptions },
  "config/base.json": `{ "compilerOptions": { // Comments are allowed.
    "experimentalDecorators": true, "emitDecoratorMetadata": true, "target": "ES2021", "lib": ["es5"],
    "paths": { "@/*": ["../none/*", "../src/lib/*"] }, } }`,
});

describe("TypeScript in a simulated process", () => {
  const write = temporaryProjects();
  const output = async (entry: string) => printed(passed(await run({ client: entry }))).trim();
  const building = {
    module: "commonjs",
    outDir: "dist",
    composite: true,
    tsBuildInfoFile: "info",
    noEmitOnError: true,
  };
  const bundling = { module: "preserve", noEmit: true, allowImportingTsExtensions: true };

  for (const [version, compiler] of Object.entries(compilers)) {
    for (const [type, options, module] of [
      [undefined, building, "object"],
      ["module", bundling, "undefined"],
    ])
      it(`follows tsconfig.json with version ${version} and module ${options.module}, and leaves no file`, async () => {
        const entry = write(project(type, options), compiler);
        const list = () => ["..", "../.."].map((folder) => fs.readdirSync(path.resolve(entry, folder)));
        const before = list();
        expect(await output(entry)).to.equal(`Service,String,Object 3 red kept ${module} main.ts:14:43`);
        expect(list()).to.deep.equal(before);
      });
  }

  for (const [name, compiler] of Object.entries({ tsc: compilers[7], esbuild: installed("esbuild") }))
    it(`has standard decorators, using and JSX with ${name}, also outside of \`include\``, async () => {
      const files = {
        "main.ts": `import { page } from "./page.js";
          class A { @((_: unknown, { kind }: any) => console.log(kind)) accessor b = 1; }
          { using resource = { [Symbol.dispose]: () => console.log(page) }; }`,
        "page.tsx": "const h = (tag: string) => tag; export const page = <div />;",
        "tsconfig.json": { include: ["page.tsx"], compilerOptions: { jsx: "react", jsxFactory: "h" } },
      };
      expect(await output(write(files, compiler))).to.equal("accessor\ndiv");
    });

  it("has paths, enums, JSON and exact columns without a compiler, and asks for one for a decorator", () => {
    const { dependencies } = JSON.parse(fs.readFileSync(path.join(projectRoot, "package.json"), "utf8"));
    const files = {
      "run.mjs": `import { simulate } from "quorumlog/simulate";
        for (const entry of ["plain.ts", "decorated.ts"]) await simulate({ hosts: { entry }, client() {}, seed: 1, shrink: false }).catch((error) => console.log(error.message));`,
      "plain.ts":
        'import port from "lib/port.json"; enum A { B }\nconst text: string = A[0] + port; throw new Error(text);',
      "decorated.ts": "\n@Object class A {}",
      "lib/port.json": "80",
      "tsconfig.json": { compilerOptions: { baseUrl: "." } },
    };
    const script = write(
      files,
      Object.assign({}, ...Object.keys(dependencies).map((name) => installed(name))),
    );
    const cwd = path.dirname(script);
    // A link would find the compiler of this repository.
    const filter = (file: string) => !/\.(map|ts|tsbuildinfo)$/.test(file);
    for (const name of ["dist", "package.json"])
      fs.cpSync(path.join(projectRoot, name), path.join(cwd, "node_modules/quorumlog", name), {
        recursive: true,
        filter,
      });
    const { stdout, stderr } = spawnSync(process.execPath, [script], { cwd, encoding: "utf8" });
    expect(stdout, stderr).to.match(/Error: B80\n.*plain\.ts:2:41/);
    expect(stdout).to.match(
      /A decorator needs a TypeScript compiler \(.*decorated\.ts:2\)\. Run `npm install/,
    );
  });

  it("keeps its default exports where tsconfig.json makes it CommonJS", async () => {
    const client = write({
      "client.ts": 'export default async () => [typeof exports, (await import("./awaiting")).value];',
      "awaiting.ts": 'import one from "./one"; export const value = await one;',
      "one.ts": "export default 1;",
      "tsconfig.json": { compilerOptions: { module: "nodenext" } },
    });
    expect(passed(await run({ client })).returned.value).to.deep.equal(["object", 1]);
  });

  for (const isolatedModules of [true, false])
    it(`imports ES modules although tsconfig.json says CommonJS, with isolatedModules ${isolatedModules}`, async () => {
      const entry = write({
        "main.ts":
          'import { a } from "./awaiting.ts"; import { b, c } from "./index.ts"; console.log(a, b, c);',
        "awaiting.ts": "export const a = await 1;",
        "index.ts": 'export * from "./b.ts"; export { default as c } from "modern";',
        "b.ts": "export const b = 2;",
        "node_modules/modern/package.json": { exports: { import: "./main.mjs" } },
        "node_modules/modern/main.mjs": "export default 3;",
        "tsconfig.json": { compilerOptions: { module: "nodenext", isolatedModules } },
      });
      expect(await output(entry)).to.equal("1 2 3");
    });

  it("names a tsconfig.json that cannot be read, if a module needs it", async () => {
    const broken = (main: string) => write({ "main.ts": main, "tsconfig.json": { extends: "./none.json" } });
    expect(await output(broken("console.log(1 as number)"))).to.equal("1");
    for (const main of ['import "@/alias";', "@Object class A {}"]) {
      const { failure } = await run({ client: broken(main) });
      expect(failure.message).to.match(/Cannot read .*tsconfig\.json: .*none\.json/);
    }
  });

  it("has its own line in the stack of an endless loop", async () => {
    const entry = write({
      "main.ts": "namespace A { export const b = 1; }\nfunction spin() { for (;;); }\nspin();",
    });
    const failure = await simulate({
      hosts: { entry },
      client: entry,
      seed: 1,
      shrink: false,
      watchdogSeconds: 2,
    }).catch((error) => error);
    expect(failure.message).to.match(/at spin .*main\.ts:2:/);
    if (failure.page !== undefined) fs.rmSync(failure.page);
  });
});
