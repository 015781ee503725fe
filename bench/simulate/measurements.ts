import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { fileURLToPath } from "node:url";
import { freePort } from "#harness/free-ports";
import { cpuSecondsOfTree } from "#harness/process-stats";
import { isListening, retry, spawnOwned, stopOwned } from "#harness/processes";
import { projectRoot } from "#harness/project";
import { simulate } from "#simulate/simulate";

export type Library = "fetch" | "http";

const server = fileURLToPath(new URL("./server.js", import.meta.url));
const client = fileURLToPath(new URL("./client.js", import.meta.url));
const hosts = { a: { entry: server, args: ["80", "0.0.0.0"] } };

/** Counts this process and all its descendants, with their garbage collection and compiler threads. */
async function cpuSecondsOf(work: () => Promise<unknown>): Promise<number> {
  const before = cpuSecondsOfTree(process.pid);
  await work();
  return cpuSecondsOfTree(process.pid) - before;
}

/** The CPU time of killing a host, starting it again and serving one request. */
export async function restartMs(restarts: number): Promise<number> {
  const seconds = await cpuSecondsOf(() =>
    simulate({
      hosts,
      seed: 1,
      // Another heap limit selects another child process, so the other measurements do not collect this garbage.
      heapMiB: 2_048,
      data: restarts,
      async client(sim) {
        for (let n = 0; n < sim.data; n++) {
          await sim.restart("a");
          await sim.sleep(10);
          await (await fetch("http://a/")).text();
        }
      },
    }),
  );
  return (1_000 * seconds) / restarts;
}

/** Requests per CPU-second, including the start of the server and the client. */
export async function simulatedRate(library: Library, requests: number): Promise<number> {
  const args = [library, "http://a/", String(requests)];
  const run = () => simulate({ hosts, seed: 1, timeoutSeconds: requests, client: { entry: client, args } });
  return requests / (await cpuSecondsOf(run));
}

/** The same for two real processes on the loopback interface. */
export async function realRate(library: Library, requests: number): Promise<number> {
  const port = await freePort();
  const seconds = await cpuSecondsOf(async () => {
    const serving = spawnOwned(process.execPath, [server, String(port), "127.0.0.1"], "inherit");
    await retry("the server to listen", async () => {
      if (!(await isListening(port))) throw new Error("it is not listening");
    });
    const args = [client, library, `http://127.0.0.1:${port}/`, String(requests)];
    const [code] = await once(spawnOwned(process.execPath, args, "inherit"), "exit");
    await stopOwned(serving);
    if (code !== 0) throw new Error(`the real client exited with code ${code}`);
  });
  return requests / seconds;
}

/** The wall-clock time of the tutorial's test, from the command to its shrunk report. */
export async function tutorialSeconds(): Promise<number> {
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bench-"));
  const begun = performance.now();
  const args = ["--test", path.join(projectRoot, "examples/simulate/server.test.js")];
  const test = spawn(process.execPath, args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
  const output = (await test.stdout.toArray()).join("");
  fs.rmSync(cwd, { recursive: true });
  if (!/Shrunk from \d+ faults to 1 /.test(output))
    throw new Error(`the tutorial's bug was not found and shrunk to one fault:\n${output}`);
  return (performance.now() - begun) / 1_000;
}
