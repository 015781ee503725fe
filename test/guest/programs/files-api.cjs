// Prints the results of the parts of node:fs that the random sequence does not reach.
const { AsyncLocalStorage } = require("node:async_hooks");
const fs = require("node:fs");
const fsp = require("node:fs/promises");
const { pipeline } = require("node:stream/promises");
const { promisify } = require("node:util");

const directory = fs.realpathSync(fs.mkdtempSync("/tmp/quorumlog-files-"));
const tree = (root) => fs.readdirSync(root, { recursive: true }).sort();
const failure = async (run) => {
  try {
    return ["no error", await run()];
  } catch (error) {
    return [error instanceof Error, error.name, error.message, { ...error }];
  }
};

const cases = {
  async "file handles"() {
    const handle = await fsp.open("handle", "w+", 0o640);
    await handle.writeFile("one\ntwo\n");
    await handle.write("6869", 0, "hex");
    await handle.writev([Buffer.from("a"), new Uint16Array([0x6362])]);
    await handle.sync();
    await handle.datasync();
    await handle.chmod(0o600);
    await handle.truncate(10);
    await handle.utimes(1_000.5, new Date(2_000_250));
    const { size, mode, atimeMs, mtimeNs } = await handle.stat({ bigint: true });
    const { bytesRead, buffer } = await handle.read(Buffer.alloc(4), 0, 4, 1);
    const lines = [];
    for await (const line of handle.readLines({ start: 0, autoClose: false })) lines.push(line);
    await handle.close();
    return [
      `${[size, mode, atimeMs, mtimeNs]}`,
      bytesRead,
      buffer,
      lines,
      await failure(() => handle.stat()),
    ];
  },
  async streams() {
    fs.writeFileSync("source", "0123456789".repeat(20_000), { flush: true });
    await pipeline(
      fs.createReadStream("source", { start: 5 }),
      fs.createWriteStream("copy", { flush: true }),
    );
    const copy = fs.readFileSync("copy", "latin1");
    return [copy.length, copy.slice(0, 9), await failure(() => fs.createReadStream("none").toArray())];
  },
  async directories() {
    const first = await fsp.mkdir("t/u/v", { recursive: true });
    for (const name of ["t/1", "t/é", "t/u/2"]) fs.writeFileSync(name, name);
    const names = [];
    for await (const entry of await fsp.opendir("t", { bufferSize: 2 })) names.push(entry.name);
    const opened = fs.opendirSync("t", { recursive: true });
    for (let entry = opened.readSync(); entry !== null; entry = opened.readSync()) names.push(entry.name);
    opened.closeSync();
    const listed = await fsp.readdir("t", { recursive: true, withFileTypes: true });
    return [
      first,
      names.sort(),
      listed.map((entry) => `${entry.parentPath}/${entry.name} ${entry.isDirectory()}`).sort(),
      [
        fs.readdirSync(Buffer.from("t"), "buffer"),
        fs.readdirSync("t", "hex"),
        fs.readdirSync("t").constructor === Array,
      ],
      (await failure(() => fs.opendirSync("none")))[3].code,
      await failure(() => fsp.opendir("t/1")),
    ];
  },
  async "cp and rm"() {
    fs.symlinkSync("1", "t/link");
    fs.utimesSync("t/1", 5, 6);
    fs.cpSync("t", "deep/sync", { recursive: true, preserveTimestamps: true });
    const { mtimeMs } = fs.statSync("deep/sync/1");
    await fsp.cp("t", "deep/async", { recursive: true });
    fs.cpSync("t/u/2", "deep/sync/1");
    const copied = [
      tree("deep"),
      mtimeMs,
      fs.readFileSync("deep/sync/1", "utf8"),
      fs.readlinkSync("deep/sync/link"),
    ];
    const errors = [];
    for (const [from, to, recursive = false] of [
      ["t", "x"],
      ["t", "t/u/x", true],
      ["t", "copy", true],
      ["copy", "t"],
      ["t", "t"],
      ["none", "x"],
    ])
      errors.push((await failure(() => fs.cpSync(from, to, { recursive })))[3].code);
    errors.push(await failure(() => fs.rmSync("deep")), await failure(() => fs.rmSync("none")));
    fs.rmSync("deep/sync", { recursive: true });
    await fsp.rm("deep/async", { recursive: true });
    return [copied, errors, tree("deep")];
  },
  async paths() {
    fs.symlinkSync("t/u", "short");
    fs.symlinkSync("loop", "loop");
    return [
      [fs.realpathSync("short/v"), fs.realpathSync.native("short/.."), await fsp.realpath("short/2")],
      [fs.existsSync("short"), fs.existsSync("loop"), fs.statSync("none", { throwIfNoEntry: false })],
      await failure(() => fs.statSync("copy/x", { throwIfNoEntry: false })),
      await failure(() => fs.lstatSync("copy/x", { throwIfNoEntry: false })),
      /^x-\w{6}$/.test(await fsp.mkdtemp("x-")),
      (await failure(() => fs.mkdtempSync("none/x-")))[3].code,
      await failure(() => fs.readFileSync("loop")),
      await failure(() => fs.statSync("")),
      await failure(() => fs.statSync("n".repeat(256))),
      await failure(() => fs.realpathSync.native("none")),
      await failure(() => fs.utimesSync("none", 1, 1)),
      await failure(() => fs.statfsSync("none")),
      await failure(() => process.chdir("copy")),
    ];
  },
  async "recursive listings with links"() {
    fs.mkdirSync("linking");
    fs.symlinkSync("../t/u", "linking/u");
    const typed = fs.readdirSync("linking", { recursive: true, withFileTypes: true });
    return [tree("linking"), typed.map(({ name }) => name).sort(), await failure(() => tree("none"))];
  },
  async descriptors() {
    const fd = fs.openSync("unlinked", "w+");
    fs.writeFileSync(fd, "still here");
    fs.unlinkSync("unlinked");
    const into = Buffer.alloc(10);
    fs.readSync(fd, into, 0, 10, 0n);
    const { nlink } = fs.fstatSync(fd);
    fs.closeSync(fd);
    const opened = fs.openSync("t", "r");
    fs.fsyncSync(opened);
    return [
      [`${into}`, nlink, opened === fd, fs.readFileSync(`/proc/self/fd/${opened}/1`, "utf8")],
      await failure(() => fs.fsyncSync(9_999)),
      (await failure(() => fs.writeSync(opened, Buffer.from("x")))).slice(0, 3),
      (await failure(() => fs.closeSync("1")))[3].code,
      (await failure(() => fs.fstat(-1, () => {})))[3].code,
      (await failure(() => fs.accessSync("t", 8)))[3].code,
    ];
  },
  async system() {
    const zeros = Buffer.alloc(4, 1);
    fs.readSync(fs.openSync("/dev/zero", "r"), zeros);
    fs.writeFileSync("/dev/null", "dropped");
    const space = await fsp.statfs(".");
    return [
      [zeros, fs.readFileSync("/dev/null", "utf8"), fs.statSync("/dev/null").isCharacterDevice()],
      fs.readSync(fs.openSync("/dev/urandom", "r"), Buffer.alloc(7)),
      [space.bsize >= 512, space.bavail > 0, space.blocks >= space.bfree],
      /^Max open files +\d+/m.test(fs.readFileSync("/proc/self/limits", "utf8")),
      [fs.writeSync(1, "synchronous\n"), (await promisify(fs.write)(1, "asynchronous\n")).bytesWritten],
    ];
  },
  "async context"() {
    const storage = new AsyncLocalStorage();
    return new Promise((resolve) =>
      storage.run("kept", () =>
        fs.readFile("copy", () => fs.access("copy", (...args) => resolve([storage.getStore(), args]))),
      ),
    );
  },
};

async function main() {
  process.chdir(directory);
  for (const [name, run] of Object.entries(cases))
    for (const result of await run())
      console.log(`${name}: ${JSON.stringify(result)?.replaceAll(directory, "DIR")}`);
  process.chdir("/");
  fs.rmSync(directory, { recursive: true });
}

void main();
