import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { SystemClock } from "#prod/platform/ports/clock";
import { FileDisk } from "#prod/platform/ports/disk";
import { OverlayDisk } from "#prod/platform/ports/overlay-disk";
import { Turns } from "#prod/platform/process/turn";
import { TcpNetwork } from "#prod/runtime/lifecycle/network";
import { freePort } from "../support/free-ports.ts";
import { clockSuite } from "./clock.suite.ts";
import { diskSuite } from "./disk.suite.ts";
import { networkSuite } from "./network.suite.ts";
import type { IoHost, IoWorld } from "./world.ts";

const patienceMs = 8_000;

async function real(): Promise<IoWorld> {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-io-"));
  const connections: { close(): void }[] = [];
  const hostOf = (): IoHost => {
    const turns = new Turns();
    const network = new TcpNetwork({ turns });
    return {
      clock: new SystemClock(turns),
      disk: new FileDisk(root, turns),
      network: {
        listen: (...call) => remember(network.listen(...call)),
        connect: (...call) => remember(network.connect(...call)),
      },
    };
  };
  const remember = <T extends { close(): void }>(opened: T): T => {
    connections.push(opened);
    return opened;
  };
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
  return {
    host: hostOf(),
    other: hostOf(),
    address: `127.0.0.1:${await freePort()}`,
    silentAddress: `127.0.0.1:${await freePort()}`,
    async settle(until) {
      const limit = performance.now() + patienceMs;
      while (!until()) {
        if (performance.now() > limit) throw new Error("it did not happen");
        await sleep(1);
      }
    },
    pass: (micros) => sleep(micros / 1_000),
    removeAll: (directory) => fs.rmSync(path.join(root, directory), { recursive: true }),
    async dispose() {
      for (const connection of connections) connection.close();
      fs.rmSync(root, { recursive: true, force: true });
    },
  };
}

async function untouched(): Promise<IoWorld> {
  const world = await real();
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-untouched-"));
  return {
    ...world,
    host: { ...world.host, disk: new OverlayDisk(root) },
    async dispose() {
      await world.dispose();
      // The removal succeeds only if the directory is still empty.
      fs.rmdirSync(root);
    },
  };
}

describe("io-conformance: an overlay that leaves its directory unchanged", () => diskSuite(untouched, false));

describe("io-conformance: real", () => {
  clockSuite(real);
  diskSuite(real);
  networkSuite(real);
});
