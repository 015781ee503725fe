import { freePorts } from "#harness/free-ports";
import { missingJava } from "#harness/java";
import type { System } from "../compare/system.ts";
import { JavaProcesses } from "./java-processes.ts";

const group = "bench";

/**
 * Three processes of DLedger, which replicate in batches, and its own Java client.
 * @param sources the folder with `DledgerNode.java`, `DledgerLoad.java` and the Maven project that fetches DLedger.
 */
export function dledger(sources = "bench/peers/dledger"): System {
  const start: System["start"] = async (directory) => {
    const java = await JavaProcesses.open(sources, directory, []);
    const ports = await freePorts(3);
    const peers = ports.map((port, at) => `n${at}-127.0.0.1:${port}`).join(";");
    for (const at of ports.keys())
      java.startServer(`n${at}`, ["-Xmx512m", "DledgerNode", group, `n${at}`, peers, directory]);
    return java.startClient("dledger", ["-Xmx1g", "DledgerLoad", group, peers]);
  };
  const note = "before it is synced; enableBatchPush=true";
  return { name: "DLedger", note, warmUp: "jvm", isBusyWhenIdle: true, missing: missingJava, start };
}
