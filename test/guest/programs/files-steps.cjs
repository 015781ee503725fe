// Prints the working directory at each start. It then runs the function in STEPS: with "once", only the first time.
const fs = require("node:fs");

function contents(directory) {
  const entries = fs.readdirSync(directory, { withFileTypes: true }).map((entry) => {
    const path = `${directory}/${entry.name}`;
    if (entry.isSymbolicLink()) return [entry.name, `-> ${fs.readlinkSync(path)}`];
    return [entry.name, entry.isDirectory() ? contents(path) : fs.readFileSync(path, "utf8")];
  });
  return Object.fromEntries(entries);
}

function sync(path) {
  const fd = fs.openSync(path, "r");
  fs.fsyncSync(fd);
  fs.closeSync(fd);
}

console.log(JSON.stringify(contents(".")));
// A new directory is durable immediately.
if (process.argv[2] !== "once" || fs.mkdirSync("/tmp/started", { recursive: true }) !== undefined) {
  const steps = new Function(`return ${process.env.STEPS}`)();
  void Promise.resolve(steps(fs, sync)).then(
    (result) => result === undefined || console.log(JSON.stringify(result)),
  );
}
setInterval(() => {}, 60_000);
