// Preloaded into a command, to make the directory SHARE behave as a FUSE mount without sockets or hard links, on which a
// rename does not replace a file. With SIGNAL, the process sends itself that signal when it creates its first data file.
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");

const { SHARE, HOST, SIGNAL } = process.env;
const refusal = (code, syscall) => Object.assign(new Error(`${syscall} ${code}`), { code, syscall });
const { open, rename } = fs;
const { statfs } = fs.promises;
const { listen } = net.Server.prototype;
let isSignalled = false;

if (HOST) os.hostname = () => HOST;
fs.promises.statfs = async (file) => ({
  ...(await statfs(file)),
  ...(file.startsWith(SHARE) && { type: 0x65735546 }),
});
fs.rename = (from, to, done) =>
  to.startsWith(SHARE) && fs.existsSync(to)
    ? setImmediate(done, refusal("EPERM", "rename"))
    : rename(from, to, done);
fs.open = (file, flags, ...rest) => {
  if (SIGNAL && !isSignalled && flags === "wx+" && file.startsWith(SHARE) && file.endsWith(".catalog")) {
    isSignalled = true;
    fs.writeFileSync(`${SHARE}.${SIGNAL}`, String(process.pid));
    process.kill(process.pid, SIGNAL);
  }
  return open(file, flags, ...rest);
};
net.Server.prototype.listen = function (options, ...rest) {
  const directory = options?.path && fs.realpathSync(options.path.replace(/\/[^/]+$/, ""));
  if (!directory?.startsWith(SHARE)) return listen.call(this, options, ...rest);
  setImmediate(() => this.emit("error", refusal("EIO", "listen")));
  return this;
};
require("node:module").syncBuiltinESMExports();
