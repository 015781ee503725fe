import * as fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { pino } from "pino";
import { LogClient } from "#prod/index";
import { loadConfig } from "#prod/servers/log/config";
import { QuorumServer } from "#prod/servers/log/server";
import { eventually } from "../../../e2e/support/cluster.ts";
import { freePorts } from "../../../support/free-ports.ts";

/** Makes every write that would grow a file fail. @returns a function that frees the disk again. */
function fillDisk(): () => void {
  const host = createRequire(import.meta.url)("node:fs");
  const { writev } = host;
  const replace = (by: unknown): void => {
    host.writev = by;
    syncBuiltinESMExports();
  };
  replace((fd: number, buffers: Uint8Array[], at: number, done: (error: Error) => void) => {
    const end = buffers.reduce((sum, { length }) => sum + length, at);
    if (end <= fs.fstatSync(fd).size) return writev(fd, buffers, at, done);
    setImmediate(done, Object.assign(new Error("ENOSPC: no space left on device"), { code: "ENOSPC" }));
  });
  return () => replace(writev);
}

describe("the readiness of a Raft node", () => {
  it("reports a full disk until space is freed @slow", async () => {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-raft-node-"));
    const [port, httpPort] = await freePorts(2);
    const peers = `n0-127.0.0.1:${port}`;
    const flags = {
      ...{ dLegerSelfId: "n0", dLegerPeers: peers, storePathRootDir: directory, httpPort: `${httpPort}` },
      ...{ segmentBytes: "262144", reserveBytes: "131072", uncommittedBytesMax: "65536" },
    };
    const server = new QuorumServer(loadConfig({ environment: {}, flags }), pino({ level: "silent" }));
    const client = new LogClient({ peers });
    const reasons = async () => (await (await fetch(`http://127.0.0.1:${httpPort}/readyz`)).json()).reasons;
    const ready = () => eventually("ready", async () => (await reasons()).length === 0 || undefined);
    let free = (): void => undefined;
    try {
      await server.start();
      await ready();
      free = fillDisk();
      while ((await reasons()).length === 0)
        await client.append(new Uint8Array(16_384), { timeoutMs: 500 }).catch(() => undefined);
      expect(await reasons()).to.deep.equal(["the disk is full, so the node rejects appends"]);
      free();
      await ready();
    } finally {
      free();
      await client.close();
      await server.stop();
      fs.rmSync(directory, { recursive: true, force: true });
    }
  });
});
