/** The thread of `Watchdog`. It measures CPU time, so that a busy machine does not look like a hang. */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { workerData } from "node:worker_threads";
import { removeCompilerOutput } from "../launch.ts";
import { writeHang } from "./status.ts";
import type { WatchdogData } from "./watchdog.ts";

const { turns, turnMsMax, parent } = workerData as WatchdogData;
const pollEveryMs = 100;
/** Native code may never reach a point where it can be paused. */
const pauseWithinMs = 10_000;
const framesMax = 10;
const ownFolders = ["../", "../../../sim/"].map((folder) => fileURLToPath(new URL(folder, import.meta.url)));

/** Pauses the main thread until it is in the user's code. A loop of ticks is mostly in Node's. */
async function mainStack(): Promise<string[]> {
  const { Session } = await import("node:inspector");
  const { parseSourceMapUrl } = await import("../typescript/source-map-url.ts");
  const session = new Session();
  session.connectToMainThread();
  const files = new Map<string, string>();
  const sourceMaps = new Map<string, string>();
  session.on("Debugger.scriptParsed", ({ params: { scriptId, url, sourceMapURL = "" } }) => {
    if (/\.[cm]?tsx?$/.test(url)) sourceMaps.set(scriptId, sourceMapURL);
    files.set(scriptId, url.startsWith("file:") ? fileURLToPath(url) : url);
  });
  return new Promise((resolve) => {
    session.on("Debugger.paused", ({ params }) => {
      const frames = params.callFrames.flatMap(({ functionName, location }) => {
        const file = files.get(location.scriptId) ?? "";
        if (file === "" || file.startsWith("node:") || ownFolders.some((folder) => file.startsWith(folder)))
          return [];
        const { scriptId, lineNumber, columnNumber = 0 } = location;
        const entry = parseSourceMapUrl(sourceMaps.get(scriptId) ?? "")?.findEntry(lineNumber, columnNumber);
        const { originalLine, originalColumn } = {
          originalLine: lineNumber,
          originalColumn: columnNumber,
          ...entry,
        };
        const place = `${file}:${originalLine + 1}:${originalColumn + 1}`;
        return [`    at ${functionName === "" ? place : `${functionName} (${place})`}`];
      });
      if (frames.length > 0) resolve(frames.slice(0, framesMax));
      else session.post("Debugger.stepInto");
    });
    session.post("Debugger.enable");
    session.post("Debugger.pause");
  });
}

let lastTurn = 0;
let since = process.cpuUsage();
while (process.ppid === parent) {
  await sleep(pollEveryMs);
  const turn = Atomics.load(turns, 0);
  const limitMs = Atomics.load(turnMsMax, 0);
  if (turn !== lastTurn || limitMs === 0) {
    lastTurn = turn;
    since = process.cpuUsage();
  }
  const { user, system } = process.cpuUsage(since);
  if (limitMs === 0 || user + system < limitMs * 1_000) continue;
  const stack = await Promise.race([mainStack().catch(() => []), sleep(pauseWithinMs, [])]);
  writeHang({ stack: stack.join("\n") });
  break;
}
removeCompilerOutput(process.pid);
process.kill(process.pid, "SIGKILL");
