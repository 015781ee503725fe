import * as path from "node:path";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { root } from "../../prod/platform/process/invocation.ts";
import { commandLines } from "../../prod/platform/process/platform.ts";
import { drainSecondsMax } from "../../prod/runtime/config/service-keys.ts";
import { runAndReport } from "../command/report.ts";
import { showUsage } from "../command/show-usage.ts";
import { type Command, dispatch } from "../command/table.ts";

const programs: { readonly [name: string]: string } = {
  broker: "mqbroker",
  namesrv: "mqnamesrv",
  proxy: "mqproxy",
};
const pollMs = 100;
/** A service kills itself if it has not stopped within 10 s, or soon after its `drainSeconds`. */
const stopMsMax = 15_000;

/** The processes of this installation that run a program. */
function running(program: string): readonly number[] {
  const called = `${path.join(root, "dist/cli/mq.js")} ${program} `;
  return commandLines()
    .filter(([, line]) => `${line} `.includes(called))
    .map(([pid]) => pid);
}

/** `mqshutdown broker | namesrv | proxy`. @returns the exit code. */
export function shutdownCommand(args: readonly string[]): Promise<number> {
  const commands = Object.entries(programs).map(
    ([name, program]): Command => ({
      name,
      summary: `stop every ${program} of this installation`,
      load: async () => async (rest) => {
        const usage = `Usage: mqshutdown ${name}\n`;
        if (rest.length > 0) return showUsage(usage, rest);
        return await runAndReport("mqshutdown", usage, () => shutDown(program));
      },
    }),
  );
  return dispatch({ name: "mqshutdown", usage: "mqshutdown broker | namesrv | proxy", commands }, args);
}

async function shutDown(program: string): Promise<number> {
  const pids = running(program);
  if (pids.length === 0) {
    process.stderr.write(`No ${program} running.\n`);
    return exitCodes.failed;
  }
  process.stdout.write(`The ${program}(${pids.join(" ")}) is running...\n`);
  for (const pid of pids) process.kill(pid, "SIGTERM");
  process.stdout.write(`Send shutdown request to ${program}(${pids.join(" ")}) OK\n`);
  const exitMsMax = stopMsMax + (program === "mqbroker" ? drainSecondsMax * 1_000 : 0);
  for (const deadline = performance.now() + exitMsMax; running(program).some((pid) => pids.includes(pid));) {
    if (performance.now() > deadline) {
      process.stderr.write(`${program} has not exited within ${exitMsMax / 1_000} s\n`);
      return exitCodes.failed;
    }
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
  return exitCodes.ok;
}
