// Prints the result of each of a seeded sequence of file operations, in a random style.
const fs = require("node:fs");
const { promisify } = require("node:util");

let state = Number(process.argv[2]);
const count = Number(process.argv[3]);
const below = (n) => {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((state / 2 ** 32) * n);
};
const pick = (...choices) => choices[below(choices.length)];
const name = () => pick("a", "b", "c", "d");
// No path leaves the directory: ".." only follows "up", which never changes, and links point downwards.
const plainPath = () => Array.from({ length: pick(1, 1, 1, 2, 2, 3) }, name).join("/");
const path = () =>
  pick("", "", "", "", "./", "up/../") + plainPath() + (below(12) === 0 ? pick("/", "/.") : "");
const text = () => `${below(1_000)}é`.repeat(pick(0, 1, 3, 300));
const position = () => pick(null, null, below(20), below(70_000));
const descriptors = [];
const fd = () => descriptors[below(descriptors.length)] ?? 9_999;

const digest = (bytes) =>
  `${bytes.length}:${Buffer.from(bytes).reduce((sum, byte) => (sum * 31 + byte) | 0, 0)}`;
const stats = (s) => (s.isDirectory() ? s.mode.toString(8) : `${s.mode.toString(8)} ${s.size} ${s.nlink}`);
const { O_CREAT, O_DIRECTORY, O_DSYNC, O_NOFOLLOW, O_RDWR, COPYFILE_EXCL } = fs.constants;
const flags = () =>
  pick("r", "r+", "w", "w+", "wx", "a", "a+", O_DIRECTORY, O_NOFOLLOW | O_RDWR, O_CREAT | O_RDWR | O_DSYNC);

/** Each returns the function's name, its arguments, and how to print its result. */
const operations = [
  () => ["mkdir", [path(), pick(0o700, 0o777)]],
  () => ["mkdir", [plainPath(), { recursive: true }], (first) => first?.replace(`${process.cwd()}/`, "")],
  () => ["rmdir", [path()]],
  () => ["unlink", [path()]],
  () => ["rm", [name(), { recursive: true, force: true }]],
  () => ["rename", [path(), path()]],
  () => ["rename", [name(), path()]],
  () => ["link", [path(), path()]],
  () => ["symlink", [plainPath(), path()]],
  () => ["readlink", [path()]],
  () => ["writeFile", [path(), text(), { mode: pick(0o600, 0o666), flag: pick("w", "w", "wx") }]],
  () => ["writeFile", [path(), Buffer.from(text())]],
  () => ["appendFile", [path(), text()]],
  () => ["readFile", [path(), pick("utf8", null)], digest],
  () => ["copyFile", [path(), path(), pick(0, COPYFILE_EXCL)]],
  () => ["truncate", [path(), below(2_000)]],
  () => ["chmod", [path(), pick(0o700, 0o755, 0o770)]],
  () => ["access", [path(), pick(0, 1, 6)]],
  () => [pick("stat", "lstat"), [path(), { bigint: pick(true, false) }], stats],
  () => [
    "readdir",
    [pick(".", path()), { withFileTypes: true }],
    (all) => all.map((e) => [e.name, e.isFile(), e.isDirectory()]),
  ],
  () => ["open", [path(), flags()], (opened) => descriptors.push(opened)],
  () => ["open", [name(), flags()], (opened) => descriptors.push(opened)],
  () => ["close", descriptors.length > 3 ? descriptors.splice(below(descriptors.length), 1) : [9_999]],
  () => ["write", [fd(), text() || "x", position()], (result) => result.bytesWritten ?? result],
  () => [
    "writev",
    [fd(), [Buffer.from(text()), Buffer.alloc(1 + below(9_000))], position()],
    (result) => result.bytesWritten ?? result,
  ],
  () => {
    const parts = [Buffer.alloc(1 + below(9)), Buffer.alloc(1 + below(3_000))];
    return ["readv", [fd(), parts, position()], (result) => [result.bytesRead ?? result, parts.map(digest)]];
  },
  () => {
    const into = Buffer.alloc(100);
    return ["read", [fd(), into, 3, 90, position()], (result) => [result.bytesRead ?? result, digest(into)]];
  },
  () => ["ftruncate", [fd(), below(3_000)]],
  () => ["fstat", [fd()], stats],
];

function call(method, args, style) {
  if (style === "sync") return fs[`${method}Sync`](...args);
  const hasPromiseForm = method !== "open" && typeof args[0] !== "number";
  return style === "promise" && hasPromiseForm
    ? fs.promises[method](...args)
    : promisify(fs[method])(...args);
}

async function main() {
  const directory = fs.mkdtempSync("/tmp/quorumlog-files-");
  process.chdir(directory);
  process.umask(0o022);
  fs.mkdirSync("up");
  const lines = [];
  for (let n = 0; n < count; n++) {
    const [method, args, show = (result) => result] = pick(...operations)();
    const style = pick("sync", "callback", "promise");
    let result;
    try {
      result = show(await call(method, args, style));
    } catch (error) {
      result = [
        error instanceof Error,
        error.message,
        error.code,
        error.errno,
        error.syscall,
        error.path,
        error.dest,
      ];
    }
    const paths = args.filter((arg) => typeof arg === "string" && arg.length < 20);
    lines.push(`${n} ${style} ${method} ${paths.join(" ")}: ${JSON.stringify(result)}`);
  }
  console.log(lines.join("\n"));
  process.chdir("/");
  fs.rmSync(directory, { recursive: true });
}

void main();
