import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { fileURLToPath } from "node:url";

const installed = fileURLToPath(new URL("../../.cache/redis/bin/redis-server", import.meta.url));

/** Runs a private Redis 8 on a Unix socket while `use` runs. It comes from `.ci/install`, or the PATH. */
export async function withRealRedis(use) {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-redis-"));
  const socket = path.join(directory, "socket");
  const args = ["--port", "0", "--unixsocket", socket, "--save", "", "--hz", "500"];
  const server = spawn(fs.existsSync(installed) ? installed : "redis-server", args, { cwd: directory });
  const closed = once(server, "close");
  try {
    const ready = new Promise((resolve) =>
      server.stdout.on("data", (text) => /ready to accept/i.test(text) && resolve()),
    );
    await Promise.race([ready, closed]);
    return await use(socket);
  } finally {
    server.kill("SIGKILL");
    fs.rmSync(directory, { recursive: true });
    await closed;
  }
}
