import type { ChildProcess } from "node:child_process";
import { spawnOwned } from "#harness/processes";
import { compiledProgram } from "#harness/project";

/** Starts one of our bookies, and resolves once it serves. Stop it with `stopOwned`. */
export function startBookie(config: string): Promise<ChildProcess> {
  const args = [compiledProgram("dlog"), "bookie", "--conf", config];
  const child = spawnOwned(process.execPath, args, ["ignore", "ignore", "ignore", "ipc"]);
  return new Promise((resolve, reject) => {
    child.once("message", () => resolve(child));
    child.once("exit", (code) => reject(new Error(`the bookie of ${config} exited with ${code}`)));
  });
}
