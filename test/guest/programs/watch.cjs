const { once } = require("node:events");
const fs = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const { log } = console;

/** Prints the events of a change. All watches share a queue, so an event of another directory marks its end. */
async function observe(path, change) {
  const events = [];
  const watchers = [fs.watch(path, (...event) => events.push(event.join(" "))), fs.watch("marks")];
  change();
  fs.mkdtempSync("marks/");
  await once(watchers[1], "change");
  for (const watcher of watchers) watcher.close();
  log(String(change), events);
}

async function main() {
  for (const directory of ["d/deep", "marks"]) fs.mkdirSync(directory, { recursive: true });
  await observe("d", () => fs.writeFileSync("d/a", "1"));
  await observe("d", () => fs.writeFileSync("d/a", "2"));
  await observe("d/a", () => fs.appendFileSync("d/a", "3"));
  await observe("d", () => fs.chmodSync("d/a", 0o600));
  await observe("d", () => fs.readFileSync("d/a"));
  await observe("d", () => fs.renameSync("d/a", "d/b"));
  await observe("d/b", () => fs.renameSync("d/b", "d/c"));
  await observe("d", () => fs.writeFileSync("d/deep/a", "4"));
  await observe("d/c", () => fs.renameSync("d/deep/a", "d/c"));
  await observe("d/c", () => fs.unlinkSync("d/c"));
  await observe("d", () => fs.mkdirSync("d/e"));
  await observe("d/e", () => fs.rmdirSync("d/e"));
  await observe("none").catch(({ code, syscall }) => log(code, syscall));

  const recursive = fs.watch("d", { recursive: true });
  await sleep(50);
  fs.writeFileSync("d/deep/b", "");
  log(await once(recursive, "change"));
  recursive.close();
  setTimeout(() => fs.writeFileSync("d/f", "12345"), 1);
  for await (const event of fs.promises.watch("d")) {
    log(event.filename);
    break;
  }

  const polled = fs.watchFile("g", { interval: 5 }, (current, previous) => log(current.size, previous.size));
  await once(polled, "change");
  fs.renameSync("d/f", "g");
  await once(polled, "change");
  fs.unwatchFile("g");
  fs.watch("d", { persistent: false });
  fs.watch("d").unref();
}
void main();
