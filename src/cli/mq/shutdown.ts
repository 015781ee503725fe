import { execFileSync } from "node:child_process";
import * as path from "node:path";
import { exitCodes } from "../../prod/base/exit-codes.ts";
import { root } from "../command/invocation.ts";

const programs: { readonly [name: string]: string } = {
  broker: "mqbroker",
  namesrv: "mqnamesrv",
  proxy: "mqproxy",
};
const pollMs = 100;
/** A service kills itself if it has not stopped within 10 s. */
const exitMsMax = 15_000;

/** The processes of this installation that run a program, as far as `ps` shows them to the caller. */
function running(program: string): readonly number[] {
  const called = `${path.join(root, "dist/cli/mq.js")} ${program}`;
  return execFileSync("ps", ["-eo", "pid,args"], { encoding: "utf8" })
    .split("\n")
    .map((line) => /^\s*(\d+)\s+(.*)$/.exec(line) ?? [])
    .filter(([, , args = ""]) => `${args} `.includes(`${called} `))
    .map(([, pid]) => Number(pid));
}

/** `mqshutdown broker | namesrv | proxy`. @returns the exit code. */
export async function shutdownCommand([name = "", ...more]: readonly string[]): Promise<number> {
  const program = Object.hasOwn(programs, name) ? programs[name] : undefined;
  if (program === undefined || more.length > 0) {
    process.stderr.write("Usage: mqshutdown broker | namesrv | proxy\n");
    return exitCodes.usage;
  }
  const pids = running(program);
  if (pids.length === 0) {
    process.stderr.write(`No ${program} running.\n`);
    return exitCodes.failed;
  }
  process.stdout.write(`The ${program}(${pids.join(" ")}) is running...\n`);
  for (const pid of pids) process.kill(pid, "SIGTERM");
  process.stdout.write(`Send shutdown request to ${program}(${pids.join(" ")}) OK\n`);
  for (const deadline = performance.now() + exitMsMax; running(program).some((pid) => pids.includes(pid)); ) {
    if (performance.now() > deadline) {
      process.stderr.write(`${program} has not exited within ${exitMsMax / 1_000} s\n`);
      return exitCodes.failed;
    }
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
  return exitCodes.ok;
}
