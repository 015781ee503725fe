const fs = require("node:fs");
const { promisify } = require("node:util");

async function main() {
  const created = [fs.mkstempSync("t-"), await promisify(fs.mkstemp)("t-"), await fs.promises.mkstemp("t-")];
  for (const { path, handle, fd = handle.fd } of created) {
    fs.writeSync(fd, "text");
    console.log(/^t-\w{6}$/.test(path), fs.fstatSync(fd).mode, fs.readFileSync(path, "utf8"));
    await handle?.close();
  }
  console.log(new Set(created.map(({ path }) => path)).size);
  console.log(await fs.promises.mkstemp("none/t-").catch(({ code, syscall }) => [code, syscall]));
}
void main();
