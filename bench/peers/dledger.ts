import { spawn } from "node:child_process";
import { freePorts } from "../support/free-ports.ts";
import { classPathOf, missingJava } from "../support/java.ts";
import { cpuSecondsOf } from "../support/process-stats.ts";
import { Children, retry } from "../support/processes.ts";
import type { Load, LoadResult, Peer, PeerRun } from "./peer.ts";

const group = "bench";
const sampleMs = 100;

/**
 * Three processes of DLedger with its default settings, and its own Java client.
 * @param sources the folder with `DledgerNode.java`, `DledgerLoad.java` and the Maven project that fetches DLedger.
 */
export function dledger(sources: string): Peer {
  return {
    name: "DLedger, 3 nodes",
    note: "before it is synced",
    missing: missingJava,
    start: async (directory) => start(await classPathOf(sources), directory),
  };
}

async function start(classPath: string, directory: string): Promise<PeerRun> {
  const children = new Children();
  const ports = await freePorts(3);
  const peers = ports.map((port, at) => `n${at}-127.0.0.1:${port}`).join(";");
  const java = ["-Duser.language=en", "-cp", classPath];
  for (const at of ports.keys()) {
    children.start("java", ["-Xmx512m", ...java, "DledgerNode", group, `n${at}`, peers, directory], "ignore");
  }
  const load = (of: Load): Promise<LoadResult> => {
    const what = [of.seconds, of.inFlight, of.bytes].map(String);
    return run(["-Xmx1g", ...java, "DledgerLoad", group, peers, ...what], of.seconds, children.pids);
  };
  try {
    // DLedger's client fails if there is no leader, and the first election takes a while.
    await retry("DLedger", () => load({ bytes: 128, inFlight: 1, seconds: 1 }), 40_000);
  } catch (error) {
    await children.stop();
    throw error;
  }
  return { drive: load, stop: () => children.stop() };
}

/** Runs the client. Returns its results, with the CPU time used during its last `seconds` seconds. */
async function run(args: readonly string[], seconds: number, pids: readonly number[]): Promise<LoadResult> {
  const child = spawn("java", [...args], { stdio: ["ignore", "pipe", "ignore"] });
  const all = [...pids, child.pid ?? 0];
  const samples: number[][] = [];
  const timer = setInterval(() => samples.push(all.map((pid) => cpuSecondsOf(pid) ?? 0)), sampleMs);
  let text = "";
  child.stdout.on("data", (bytes: Buffer) => (text += bytes.toString()));
  await new Promise((resolve) => child.once("close", resolve));
  clearInterval(timer);
  const reported = JSON.parse(text) as { acked_per_s: number; p50_ms: number; p99_ms: number };
  const last = samples.at(-1) ?? [];
  const first = samples.at(-1 - Math.round((seconds * 1_000) / sampleMs)) ?? last;
  const appends = Math.max(1, reported.acked_per_s * seconds);
  const micros = last.map((cpu, at) => Math.round(((cpu - (first[at] ?? 0)) * 1_000_000) / appends));
  return {
    perSecond: reported.acked_per_s,
    p50Ms: reported.p50_ms,
    p99Ms: reported.p99_ms,
    nodeCpuMicros: micros.slice(0, -1),
    loadCpuMicros: micros.at(-1) ?? 0,
  };
}
