import { expect } from "chai";
import { type Files, graphProgram } from "./modules/graphs.ts";
import { programs, typeScript } from "./modules/programs.ts";
import { temporaryProjects } from "./support/projects.ts";
import { bothOutputs, passed, printed, returnedBy, run } from "./support/run.ts";

describe("modules in a simulated process @slow", () => {
  const write = temporaryProjects();

  async function expectAsInNode(files: Files): Promise<void> {
    const { real, simulated } = await bothOutputs(write(files));
    expect(real).not.to.equal("");
    expect(simulated.split("\n")).to.deep.equal(real.split("\n"));
  }

  for (const [topic, files] of Object.entries(programs)) {
    it(`match Node.js in ${topic}`, () => expectAsInNode(files));
  }

  // The seeds are fixed because V8 itself aborts on a few graphs.
  it("match Node.js in generated graphs with cycles, top-level await and errors", () =>
    expectAsInNode(graphProgram(Array.from({ length: 100 }, (_, seed) => seed))));

  it("can be TypeScript, whose lines are preserved", async () => {
    expect(printed(passed(await run({ client: write(typeScript) })))).to.equal(
      '[{"x":1},1,"Red","4",4,"untyped"]\n',
    );
  });

  it("are new in every process, and behave the same when their files are cached", async () => {
    const client = write({
      "main.mjs": `let steps = 0;
        (async () => { while (steps < 100) { await 0; steps++; } })();
        const { next } = await import("./counter.ts");
        const { default: shared } = await import("./shared.cjs");
        console.log(next(), shared.count++, steps, Buffer.from("a").byteOffset, await import("none").catch((e) => e));`,
      "counter.ts": "let count: number = await 0; export const next = () => count++;",
      "shared.cjs": `exports.count = require("./data.json").count++;`,
      "data.json": `{ "count": 0 }`,
    });
    const [first, second] = [passed(await run({ client })), passed(await run({ client }))];
    expect(printed(first)).to.match(/^0 0 \d+ \d+ Error/);
    expect(printed(second)).to.equal(printed(first));
    expect(second.traceHash).to.equal(first.traceHash);
  });

  it("take the main module from a source, while its file can still be imported", async () => {
    const entry = write({ "test.mjs": "export const main = import.meta.main;" });
    for (const id of [1, 2]) {
      const source = `import { main } from "./test.mjs"; export default () => [${id}, main, import.meta.main];`;
      expect(await returnedBy({ client: { entry, source } })).to.deep.equal([id, false, true]);
    }
  });

  it("name the file and line of a syntax error", async () => {
    for (const name of ["a.mjs", "a.cjs", "a.js", "a.ts"]) {
      const { failure } = await run({ client: write({ [name]: "1;\n2;\nlet = = 3;\n" }) });
      expect(failure.message).to.contain(`/${name}:3`);
    }
    const { failure } = await run({ client: write({ "b.mjs": `1;\nimport { none } from "node:os";` }) });
    expect(failure.detail).to.contain("SyntaxError").and.contain("/b.mjs:2");
  });

  it("match Node.js in require.extensions and module._compile", () =>
    expectAsInNode({
      "main.cjs": `const original = require.extensions[".js"];
        require.extensions[".js"] = (module, file) => {
          const compile = module._compile;
          module._compile = (text) => compile.call(module, text.replace("1", "2"), file);
          original(module, file);
        };
        require.extensions[".txt"] = (module) => { module.exports = "text"; };
        const fromText = new module.constructor("");
        fromText._compile("exports.file = __filename", "/virtual.js");
        console.log(require("./a"), require("./b.txt"), fromText.exports);`,
      "a.js": "module.exports = 1;",
      "b.txt": "",
    }));

  it("are not loaded after the process has exited", async () => {
    const host = write({
      "main.cjs": `try { process.exit(0); } finally { require("node:test"); }`,
    });
    const { failure } = await run({
      hosts: { a: host },
      client: "() => new Promise((r) => setTimeout(r, 1000))",
    });
    expect(failure.kind).to.equal("exit");
  });

  it("refuse by name what cannot be simulated, even if the error is caught", async () => {
    const features = {
      "node:test": `process.getBuiltinModule("node:test")`,
      "module.register": `require("module").register("./hooks.mjs")`,
    };
    for (const [feature, code] of Object.entries(features)) {
      const client = write({ "main.cjs": `try { ${code} } catch {}` });
      const { failure } = await run({ client });
      expect(failure.kind).to.equal("refused");
      expect(failure.message).to.contain(feature);
    }
  });
});
