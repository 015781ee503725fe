// run.mjs PROGRAM [ARGUMENT...]: builds if a source has changed, then runs a compiled program in this process.
// The npm scripts use it, so that they work in cmd.exe too and start Node.js only once.
import * as path from "node:path";
import { pathToFileURL } from "node:url";

const parentPollMs = 250;

/** npm forwards SIGTERM only to the shell that runs the script, and dash exits without passing it on. */
function stopWithShell() {
  const shell = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, parentPollMs).unref();
}

if (/(^|&& )node scripts\/run\.mjs/.test(process.env.npm_lifecycle_script ?? "")) stopWithShell();
await import("./build.mjs");
if (process.exitCode === 0) {
  process.exitCode = undefined;
  process.argv.splice(1, 2, path.resolve(process.argv[2]));
  await import(pathToFileURL(process.argv[1]).href);
}
