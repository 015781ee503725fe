import * as fs from "node:fs";
import * as path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Server } from "#harness/servers/server";
import type { StreamCluster } from "#harness/servers/stream-cluster";
import { SmallDisk } from "#harness/small-disk";
import type { Progress } from "../support/progress.ts";
import { isAllWell, secondsUntil } from "./bookie-status.ts";

const diskMiB = 768;
const stepSecondsMax = 240;
const settings = [
  "zkTimeout=4000",
  "localScrubInterval=10",
  "scrubBytesPerSecond=67108864",
  "flushInterval=1000",
];

/** Bookies on small disks, and what happens to them in a year. Each accident ends when its cause is removed. */
export class BookieAccidents {
  readonly bookies: Server[] = [];
  private readonly servers: StreamCluster;
  private readonly progress: Progress;
  private readonly disks: SmallDisk[] = [];

  constructor(servers: StreamCluster, progress: Progress) {
    this.servers = servers;
    this.progress = progress;
  }

  add(): Promise<Server> {
    return this.servers.startBookie(settings, (directory) => {
      const disk = new SmallDisk(directory);
      this.disks.push(disk);
      const refused = disk.mount(diskMiB);
      if (refused !== undefined) throw new Error(`cannot mount a tmpfs, which needs root: ${refused}`);
    });
  }

  unmount(): void {
    for (const disk of this.disks) disk.unmount();
  }

  /** @returns how long it took until every bookie was ready and no ledger lacked copies. */
  heal(what: string): Promise<number> {
    return this.until(`repair after ${what}`, () => isAllWell(this.bookies));
  }

  private until(what: string, holds: () => Promise<boolean>): Promise<number> {
    return secondsUntil(this.progress, what, holds, stepSecondsMax);
  }

  private at(index: number): Server {
    return this.bookies[index] as Server;
  }

  private async whileStopped(index: number, work: (bookie: Server) => Promise<unknown>): Promise<void> {
    const bookie = this.at(index);
    await bookie.kill();
    await work(bookie);
    bookie.spawn();
  }

  restart(index: number): Promise<void> {
    return this.whileStopped(index, () => pause(3_000));
  }

  /** Flips bits in the records of its largest entry log, and waits for the scrub to find that. */
  async corrupt(index: number): Promise<void> {
    const bookie = this.at(index);
    const directory = path.join(bookie.data, "ledgers");
    const logs = (): string[] => fs.readdirSync(directory).filter((name) => name.startsWith("entries-"));
    await this.until("the first entry log", async () => logs().length > 0);
    const files = logs().map((name) => path.join(directory, name));
    const [file = ""] = files.sort((a, b) => fs.statSync(b).size - fs.statSync(a).size);
    const found = async (): Promise<string> => {
      const text = await (await fetch(`http://127.0.0.1:${bookie.httpPort}/metrics`)).text();
      return text.match(/^quorumlog_bookie_corruptions_total.*$/gm)?.join() ?? "";
    };
    const before = await found();
    for (const part of [0.1, 0.3, 0.5, 0.7]) flip(file, Math.floor(part * fs.statSync(file).size));
    await this.until("the scrub", async () => (await found()) !== before);
  }

  /** Corrupts its checkpoint, so that it cannot start, and saves its entries. */
  salvage(index: number): Promise<void> {
    return this.whileStopped(index, (bookie) => {
      flip(path.join(bookie.data, "ledgers", "checkpoint"), 20);
      return this.servers.bkshell(bookie, "salvage", "-f");
    });
  }

  async fill(index: number): Promise<void> {
    const bookie = this.at(index);
    const ballast = path.join(bookie.data, "ballast");
    const block = Buffer.alloc(1 << 20);
    try {
      for (;;) await fs.promises.appendFile(ballast, block);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
    await this.until("read-only mode", async () => (await bookie.metric("quorumlog_bookie_read_only")) === 1);
    await pause(3_000);
    fs.rmSync(ballast);
  }

  replaceDisk(index: number): Promise<void> {
    return this.whileStopped(index, async ({ data: directory }) => {
      for (const name of fs.readdirSync(directory))
        fs.rmSync(path.join(directory, name), { recursive: true });
    });
  }

  async decommission(index: number): Promise<void> {
    const bookie = this.at(index);
    this.bookies[index] = await this.add();
    await this.servers.bkshell(bookie, "decommissionbookie");
    await bookie.kill();
    this.disks.find((disk) => disk.path === bookie.data)?.unmount();
  }
}

function flip(file: string, position: number): void {
  const descriptor = fs.openSync(file, "r+");
  const byte = Buffer.alloc(1);
  fs.readSync(descriptor, byte, 0, 1, position);
  fs.writeSync(descriptor, Buffer.of((byte[0] ?? 0) ^ 4), 0, 1, position);
  fs.closeSync(descriptor);
}
