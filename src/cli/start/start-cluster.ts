import * as fs from "node:fs";
import * as path from "node:path";
import { LogError } from "../../core/base/errors.ts";
import {
  type DirectorySetting,
  directoryFault,
  makeDirectories,
} from "../../prod/platform/ports/directory.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { hostMessage, isOutOfSpace } from "../../prod/platform/process/host-error.ts";
import { commandFrom, program } from "../../prod/platform/process/invocation.ts";
import { killCommand, quoted } from "../../prod/platform/process/platform.ts";
import { isPem } from "../../prod/platform/tls/tls-files.ts";
import { onStopSignal, stopExitCodes } from "../../prod/runtime/lifecycle/stop-signals.ts";
import { onRotateSignal } from "../../prod/runtime/logging/rotate-signals.ts";
import { configKeys } from "../../prod/servers/log/config-keys.ts";
import type { Started } from "../command/server-process.ts";
import { withSlowNotice } from "../command/slow-notice.ts";
import { table } from "../log/log-output.ts";
import { codeOfFailure, type NodePlan, NodeProcess } from "./node-process.ts";
import { defaultBasePort, httpOffset, type StartRequest } from "./start-options.ts";

/** How long three nodes may take to elect a leader before the table is printed without one. */
const leaderMsMax = 10_000;
/** A start that takes longer is probably reading a large log. */
const startNoticeMs = 5_000;
/** A node that has not stopped by then is killed. */
const stopMsMax = 10_000;

/** Starts three nodes, watches them, and stops them at the first signal. @returns the exit code. */
export async function startCluster(request: StartRequest): Promise<number> {
  warnIgnoredVariables();
  const setting = dataSetting(request);
  const plans = planNodes(request, setting.value);
  // Check all nodes before starting any, so that a bad directory leaves nothing to stop.
  for (const plan of plans) checkLog(plan, setting);
  // The commands that we print must work in another terminal, which lacks this one's variables.
  const effectiveRequest = { ...request, flags: { ...flagsFromVariables(), ...request.flags } };
  const running: NodeProcess[] = [];
  const interrupted = new Promise<string>((resolve) =>
    onStopSignal((signal, again) => {
      if (!again) return resolve(signal);
      for (const node of running) node.child.kill("SIGKILL");
      process.exit(stopExitCodes[signal]);
    }),
  );
  for (const plan of plans)
    running.push(new NodeProcess(plan, [program, "start", ...nodeArguments(plan, request.flags)]));
  const outcome = await withSlowNotice(
    () => `still starting: each node reads its log first; ${readyPage(plans)} shows its progress`,
    () => Promise.race([Promise.all(running.map(({ started }) => started)), interrupted]),
    { afterMs: startNoticeMs },
  );
  if (typeof outcome === "string") return stopAll(running);
  if (outcome.some((started) => started !== "started")) {
    reportFailure(running, outcome);
    const code = await codeOfFailure(running, outcome);
    await stopAll(running);
    return code;
  }
  onRotateSignal(() => {
    for (const node of running) node.child.kill("SIGHUP");
  });
  let stopping = false;
  let left = running.length;
  for (const node of running)
    void node.exited.then(() => {
      left -= 1;
      if (!stopping) reportExit(node, left, effectiveRequest);
    });
  await showCluster(running, effectiveRequest, interrupted);
  const allDead = Promise.all(running.map((node) => node.exited)).then(() => "dead" as const);
  const end = await Promise.race([interrupted, allDead]);
  if (end === "dead") {
    process.stderr.write("every node has died\n");
    return exitCodes.failed;
  }
  stopping = true;
  process.stdout.write("\nstopping: transferring leadership and closing logs\n");
  return stopAll(running);
}

function readyPage([first]: readonly NodePlan[]): string {
  return `http://127.0.0.1:${first?.httpPort}/readyz`;
}

/**
 * The settings that all three nodes take from variables. Inline PEM values are omitted, so that no key is
 * printed.
 */
function flagsFromVariables(): StartRequest["flags"] {
  const perNodeKeys = ["dLegerPeers", "dLegerSelfId", "httpPort"];
  return Object.fromEntries(
    configKeys.flatMap(({ key, env }) => {
      const value = process.env[env];
      return value === undefined || perNodeKeys.includes(key) || isPem(value) ? [] : [[key, value]];
    }),
  );
}

/**
 * Warns about per-node variables, which three nodes cannot share. A shell may set them for another purpose,
 * so they are not an error.
 */
function warnIgnoredVariables(): void {
  for (const { key, env } of configKeys) {
    if (!["dLegerPeers", "httpPort"].includes(key) || process.env[env] === undefined) continue;
    process.stderr.write(
      `ignoring ${env}, which applies to a single node; the ports of three nodes follow --base-port\n`,
    );
  }
}

/**
 * The parent of the nodes' directories, and where it was set.
 * @throws LogError bad-configuration if it is empty.
 */
function dataSetting({ flags }: StartRequest): DirectorySetting {
  const row = configKeys.find(({ key }) => key === "storePathRootDir");
  const flag = flags["storePathRootDir"];
  const variable = process.env[row?.env ?? ""];
  const setting =
    flag !== undefined
      ? { value: flag.trim(), origin: `flag --${row?.flag}` }
      : {
          value: (variable ?? "data").trim(),
          origin: variable === undefined ? "default" : `variable ${row?.env}`,
        };
  if (setting.value !== "") return setting;
  // An empty value would put the nodes' directories in the working directory, where the user does not expect
  // them.
  const text = `storePathRootDir is "" (${setting.origin}); allowed: ${row?.allowed}`;
  throw new LogError("bad-configuration", text);
}

function planNodes({ basePort }: StartRequest, data: string): NodePlan[] {
  const ids = [0, 1, 2].map((at) => ({ id: `n${at}`, port: basePort + at }));
  const peers = ids.map(({ id, port }) => `${id}-127.0.0.1:${port}`).join(";");
  return ids.map(({ id, port }) => ({
    id,
    port,
    httpPort: port + httpOffset,
    data: path.join(data, id),
    peers,
    log: path.join(data, `${id}.log`),
  }));
}

function nodeArguments(plan: NodePlan, flags: StartRequest["flags"]): string[] {
  const own = {
    dLegerSelfId: plan.id,
    dLegerPeers: plan.peers,
    storePathRootDir: plan.data,
    httpPort: String(plan.httpPort),
  };
  return flagArguments({ ...flags, ...own });
}

function flagArguments(flags: StartRequest["flags"]): string[] {
  return Object.entries(flags).flatMap(([key, value]) => {
    const row = configKeys.find((one) => one.key === key);
    return row === undefined ? [] : [`--${row.flag}`, value];
  });
}

/**
 * Checks that a node's log file is writable, and creates its directory. It writes nothing, because another
 * node may be using the file.
 * @throws LogError bad-configuration if the directory cannot hold data.
 */
function checkLog(plan: NodePlan, setting: DirectorySetting): void {
  try {
    makeDirectories(path.dirname(plan.log));
    fs.closeSync(fs.openSync(plan.log, "a"));
  } catch (error) {
    const failed = error as NodeJS.ErrnoException;
    if (failed.code === undefined) throw error;
    const fault = isOutOfSpace(failed) ? "disk-full" : "disk-error";
    throw (
      directoryFault(setting, failed) ??
      new LogError(fault, `the log ${plan.log}: ${hostMessage(failed)}`, { cause: error })
    );
  }
}

/** Reports a failure that several nodes share, such as a bad setting, only once. */
function reportFailure(running: readonly NodeProcess[], outcome: readonly Started[]): void {
  const failed = new Map<string, string[]>();
  outcome.forEach((started, at) => {
    const node = running[at];
    if (started === "started" || node === undefined) return;
    // A node that exited without sending a message may still have written to standard error.
    const stderr = node.ended === started.failed && node.stderr !== "" ? `\n${node.stderr.trimEnd()}` : "";
    const why = started.failed + stderr;
    failed.set(why, [...(failed.get(why) ?? []), node.plan.id]);
  });
  for (const [why, ids] of failed) process.stderr.write(`${ids.join(", ")} could not start: ${why}\n`);
}

function reportExit({ plan, child, ended }: NodeProcess, left: number, request: StartRequest): void {
  const others =
    left === 0
      ? "no other node is left"
      : left === 1
        ? "the last node keeps running"
        : "the others keep running";
  process.stderr.write(
    `\n${plan.id} (pid ${child.pid}) ${ended}; ${others}. Its log: ${plan.log}\nStart it again: ${restartCommand(plan, request)}\n`,
  );
}

/** The command that restarts one of the three nodes. */
function restartCommand(plan: NodePlan, { basePort, flags }: StartRequest): string {
  const plain = basePort === defaultBasePort && Object.keys(flags).length === 0;
  // The repository's configuration files match a default start. Files in other directories may not.
  if (plain && command === "bin/quorumlog" && fs.existsSync(`conf/${plan.id}.conf`))
    return `${command} start --config conf/${plan.id}.conf`;
  return `${command} start ${nodeArguments(plan, flags).map(quoted).join(" ")}`;
}

const command = commandFrom(process.cwd());

/** Prints the table once the nodes agree on a leader, or when that takes too long. */
async function showCluster(
  running: readonly NodeProcess[],
  request: StartRequest,
  stop: Promise<string>,
): Promise<void> {
  const agreed = new Promise<void>((resolve) => {
    const check = (): void => {
      const left = running.filter((node) => node.ended === undefined);
      const leader = left.find(({ role }) => role === "leader");
      if (leader !== undefined && left.every((node) => node.leader === leader.plan.id)) resolve();
    };
    for (const node of running) node.onRole = check;
    check();
  });
  let timer: NodeJS.Timeout | undefined;
  const tooLong = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, leaderMsMax);
  });
  const stopped = await Promise.race([agreed, tooLong, stop]);
  clearTimeout(timer);
  if (stopped !== undefined) return;
  const rows = running.map(({ plan, child, role }) => [
    plan.id,
    role,
    String(child.pid),
    `127.0.0.1:${plan.port}`,
    `http://127.0.0.1:${plan.httpPort}`,
    plan.data,
  ]);
  process.stdout.write(`${table(["node", "role", "pid", "address", "HTTP", "data"], rows)}\n`);
  process.stdout.write(nextStepsText(running, request));
}

function nextStepsText(running: readonly NodeProcess[], request: StartRequest): string {
  const [first] = running;
  if (first === undefined) return "";
  const group = request.flags["dLegerGroup"];
  const elsewhere = [
    ...(request.basePort === defaultBasePort ? [] : [` --peers ${quoted(first.plan.peers)}`]),
    ...(group === undefined ? [] : [` --group ${quoted(group)}`]),
  ].join("");
  const leader = running.find(({ role }) => role === "leader") ?? first;
  const lines = [
    `${command} log append${elsewhere} --data hello`,
    `${command} log tail${elsewhere} --follow`,
    `${command} log status${elsewhere}`,
    `curl http://127.0.0.1:${first.plan.httpPort}/metrics`,
    `${killCommand(leader.child.pid ?? "PID")}        # the leader: another node takes over`,
  ];
  return `\nWhat to type next, in another terminal (Ctrl-C here stops all three):\n  ${lines.join("\n  ")}\n`;
}

/** Stops the nodes one at a time, always the leader first, so that it can transfer leadership. */
async function stopAll(running: readonly NodeProcess[]): Promise<number> {
  for (;;) {
    const left = running.filter((node) => node.ended === undefined);
    const next = left.find((node) => node.role === "leader") ?? left[0];
    if (next === undefined) return exitCodes.ok;
    await next.stop(stopMsMax);
  }
}
