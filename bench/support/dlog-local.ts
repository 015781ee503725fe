import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { freePorts } from "./processes.ts";

const program = fileURLToPath(new URL("../../cli/dlog.js", import.meta.url));

/** `dlog local` as a child process: a metadata server, three bookies and three write proxies. */
export interface DlogLocal {
  readonly namespace: string;
  /** The metadata server. */
  readonly servers: string;
  readonly ledgersRoot: string;
  readonly bookiePids: readonly number[];
  stop(): Promise<void>;
}

export async function startDlogLocal(): Promise<DlogLocal> {
  const [port = 0] = await freePorts(1);
  const local = spawn(process.execPath, [program, "local", "--port", `${port}`], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = new Promise<void>((resolve) => local.once("exit", () => resolve()));
  // Use SIGINT: `dlog local` cannot stop its children if it is killed.
  const interrupt = (): void => void local.kill("SIGINT");
  process.once("exit", interrupt);
  let stdout = "";
  local.stdout.on("data", (bytes: Buffer) => {
    stdout += bytes.toString();
  });
  while (!stdout.includes("Ctrl-C stops it") && local.exitCode === null)
    await new Promise((resolve) => setTimeout(resolve, 50));
  const namespace = /distributedlog:\S+/.exec(stdout)?.[0];
  const ledgersRoot = /LEDGERS_ROOT=(\S+)/.exec(stdout)?.[1];
  if (namespace === undefined || ledgersRoot === undefined)
    throw new Error(`dlog local does not start: ${stdout}`);
  return {
    namespace,
    servers: `127.0.0.1:${port}`,
    ledgersRoot,
    bookiePids: [...stdout.matchAll(/^bookie .* process (\d+)$/gm)].map((found) => Number(found[1])),
    stop: async () => {
      process.off("exit", interrupt);
      interrupt();
      await ended;
    },
  };
}
