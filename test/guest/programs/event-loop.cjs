// Prints what a program can observe of the event loop and of its process.
const { AsyncLocalStorage } = require("node:async_hooks");
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const { log } = console;

function queues(done) {
  setTimeout(() => {
    log("timer 1");
    process.nextTick(log, "its tick");
    void Promise.resolve().then(() => log("its promise"));
  }, 200);
  setTimeout(() => done(log("timer 2")), 200);
  setImmediate(() => {
    log("immediate 1");
    queueMicrotask(() => log("its microtask"));
  });
  setImmediate(log, "immediate 2");
  void Promise.resolve()
    .then(() => {
      log("promise");
      process.nextTick(log, "tick of promise");
    })
    .then(() => log("promise 2"));
  process.nextTick(log, "tick");
  require("node:readline");
  log("after require");
}

async function errors() {
  const next = (event) =>
    new Promise((done) => process.once(event, (error) => done(log(event, error.message))));
  void Promise.reject(new Error("rejected"));
  await next("unhandledRejection");
  for (const schedule of [setTimeout, setImmediate, process.nextTick, queueMicrotask]) {
    schedule(() => {
      throw new Error(schedule.name);
    });
    const sibling = new Promise((done) => schedule(done));
    await Promise.all([next("uncaughtException"), sibling]);
  }
}

async function context() {
  const storage = new AsyncLocalStorage();
  const steps = async () => {
    await sleep(1);
    await fs.promises.stat(".");
    const afterAwait = storage.getStore();
    return new Promise((done) => fs.stat(".", () => done([afterAwait, storage.getStore()])));
  };
  log(await Promise.all([storage.run("first", steps), storage.run("second", steps)]), storage.getStore());
}

async function inner() {
  await sleep(1);
  return new Error().stack.match(/(?<=at (async )?)\w+(?= \(\/)/g);
}

async function stacks() {
  log(await inner());
}

async function signals() {
  const alive = setInterval(() => {}, 1_000);
  const received = new Promise((done) => process.once("SIGHUP", done));
  process.kill(process.pid, "SIGHUP");
  log(await received, process.kill(process.pid, 0));
  clearInterval(alive);
}

async function main() {
  await new Promise((done) => fs.stat(".", () => queues(done)));
  await errors();
  await context();
  await stacks();
  await signals();
  const until = Date.now() + 3;
  while (Date.now() < until);
  process.env.NUMBER = 1;
  log(typeof process.env.NUMBER, process.argv.slice(2), new Date(0).toString());
  setTimeout(log, 60_000, "an unreferenced timer").unref();
  process.once("beforeExit", () => setTimeout(log, 1, "after beforeExit"));
  process.on("exit", (code) => log("exit", code));
}
void main();
