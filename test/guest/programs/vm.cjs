const vm = require("node:vm");

const { log } = console;

function failure(run) {
  try {
    run();
  } catch (error) {
    log(error.name, error.code, error.message);
  }
}

async function main() {
  void Promise.resolve().then(() => log("a microtask waits for the end of the module"));
  log(
    vm.runInThisContext("let shared = 1; [shared]").constructor === Array,
    vm.runInThisContext("shared + 1"),
  );
  const scripts = ["", "'a'", "var a = 1", "({ a: 1 })", "(1), (2);", "3; function f() {}", "4 // comment"];
  scripts.push(
    "if (0) 5; else { 6 }",
    "try { none } catch { 7 }",
    "for (const n of [1, 8]) n",
    "x = () => {}\n;9",
  );
  scripts.push(
    "'use strict'; (function () { return this; })()",
    "typeof process",
    "(function () { return 1 })",
  );
  for (const script of scripts) log(vm.runInNewContext(script));

  const sandbox = vm.createContext({ count: 1, Date, log, setTimeout });
  vm.runInContext(
    "count += 1; var added = Date; Promise.resolve().then(() => log('inner microtask'))",
    sandbox,
  );
  log(Object.keys(sandbox), sandbox.count, sandbox.added === Date, vm.isContext(sandbox), vm.isContext({}));
  const relay = vm.runInContext(
    "async (next) => { await new Promise((r) => setTimeout(r, 1)); return (await next()) + 1; }",
    sandbox,
  );
  log(await relay(() => relay(async () => 1)));
  for (const globals of [
    {},
    Object.freeze({ a: 1 }),
    Object.create({ a: 2 }),
    Object.defineProperty({ a: 3 }, "Date", { value: Date }),
    vm.constants.DONT_CONTEXTIFY,
  ]) {
    const [now, a] = vm.runInContext("[new Date().getTime(), this.a]", vm.createContext(globals));
    log(Math.abs(now - Date.now()) < 3_600_000, a);
  }
  const sealed = Object.seal({ a: 1 });
  log(vm.runInNewContext("a += 1", sealed), sealed);
  const deny = () => log("the sandbox was changed");
  log(vm.runInNewContext("a + 1", new Proxy({ a: 1 }, { set: deny, deleteProperty: deny })));
  const eager = { done: false };
  vm.runInNewContext("Promise.resolve().then(() => { done = true })", eager, {
    microtaskMode: "afterEvaluate",
  });
  log(eager);

  log(
    vm.compileFunction("return [a + b, process.pid]", ["a"], { contextExtensions: [{ b: 2 }] })(1)[1] ===
      process.pid,
  );
  log(vm.compileFunction("return count", [], { parsingContext: sandbox })());
  log(
    /rule\.js:\d+/.exec(
      vm.runInNewContext("\nnew Error().stack", {}, { filename: "rule.js", lineOffset: 5 }),
    )[0],
  );
  failure(() => new vm.Script("let = = 1"));
  failure(() => vm.runInNewContext("throw new RangeError('thrown')"));
  failure(() => vm.runInNewContext("for (;;);", {}, { timeout: 5 }));
  failure(() => vm.runInNewContext("eval('1')", {}, { contextCodeGeneration: { strings: false } }));
  log((await new Function("name", "return import(name)")("node:fs")).default === require("node:fs"));
  process.once("unhandledRejection", (reason) => log("unhandled", reason));
  vm.runInNewContext("void Promise.reject(1)");
}
void main();
