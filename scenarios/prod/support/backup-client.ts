import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { LogClient } from "#prod/clients/log/log-client";
import type { Simulation } from "#simulate/simulate";
import { type Append, History, ignoreFault, type Stored, stored } from "./history.ts";

/** The client of `prod-backup`. */

export interface Restored {
  readonly backup: string;
  /** The texts that had been acknowledged when the backup began. */
  readonly acknowledged: readonly string[];
  /** Entries before this index may have been trimmed by the time the backup ended. */
  readonly trimmedBefore: number;
  readonly contents: readonly Stored[];
}

export interface BackupResult {
  readonly appends: readonly Append[];
  readonly restored: readonly Restored[];
}

type Backup = Omit<Restored, "contents">;
type Sim = Simulation<{ readonly flags: readonly string[] }>;

const host = "n0";

export default async function run(sim: Sim): Promise<BackupResult> {
  const history = new History();
  const client = new LogClient({ peers: `n0-${host}:40911` });
  let trimmedBefore = 0;
  let isDone = false;

  const write = async (): Promise<void> => {
    for (let n = 1; !isDone; n++, await sim.sleep(Math.random() * 20)) {
      const send = async (text: string): Promise<number> => (await client.append(text.padEnd(8_000))).index;
      const { position } = await history.append("writer", send);
      if (n % 25 !== 0 || position === undefined) continue;
      trimmedBefore = Math.max(trimmedBefore, Number(position) - 40);
      await client.trim(trimmedBefore).catch(ignoreFault);
    }
  };
  const backups: Backup[] = [];
  const backUpAndRestore = async (): Promise<void> => {
    // A command that was interrupted is repeated with the same directory.
    for (let n = 0; sim.faulty || backups.length === 0;) {
      await sim.sleep(Math.random() * 1_500);
      const acknowledged = history.appends.flatMap((one) => (one.outcome === "acknowledged" ? one.text : []));
      const backup = `backup-${n}`;
      const isDump = Math.random() < 0.3;
      const code = await execute(
        sim,
        isDump
          ? ["dump", "--data", "data/n0", "--out", backup]
          : ["backup", "--data", "data/n0", "--to", "incremental", "--allow-stale", "--keep-for", "0"],
      );
      if (code !== undefined) n += 1;
      if (code !== 0 || acknowledged.length === 0) continue;
      backups.push({ backup, acknowledged, trimmedBefore });
      const restore = isDump ? ["recover", "--from", backup, "--yes"] : ["restore", "--from", "incremental"];
      for (; ; await sim.sleep(300)) {
        const isCalm = !sim.faulty;
        const exit = await execute(sim, [...restore, "--data", `restored-${backup}`]);
        // `restore` refuses the result of an attempt whose response was lost. `serve` checks that result.
        if (exit === 0 || (exit === 1 && !isDump)) break;
        if (isCalm && exit !== undefined) throw new Error(`${backup} cannot be restored: exit code ${exit}`);
      }
    }
    isDone = true;
  };

  await Promise.all([write(), backUpAndRestore()]);
  await client.close();
  await cutPower(sim);
  const restored: Restored[] = [];
  for (const [n, backup] of backups.entries())
    restored.push({ ...backup, contents: await serve(sim, `restored-${backup.backup}`, 40_920 + n) });
  return { appends: history.appends, restored };
}

/** @returns the command's exit code, or undefined if its machine failed. */
async function post(args: readonly string[], signal: AbortSignal | null = null): Promise<number | undefined> {
  try {
    // An idle connection would not notice a power loss, and `fetch` opens one after an abort.
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request({ host, method: "POST", agent: false, ...(signal && { signal }) }, resolve)
        .on("error", reject)
        .end(JSON.stringify(args)),
    );
    return Number(await text(response));
  } catch {
    return undefined;
  }
}

/** A command is too short for random faults to hit it often, so the power is cut during it or just after it. */
async function execute(sim: Sim, args: readonly string[]): Promise<number | undefined> {
  const abandon = new AbortController();
  const code = post(args, abandon.signal);
  if (sim.faulty && Math.random() < 0.6) {
    await Promise.race([code, sim.sleep(Math.random() * 300)]);
    await cutPower(sim);
    abandon.abort();
  }
  return code;
}

async function cutPower(sim: Sim): Promise<void> {
  await sim.crash(host, "power");
  await sim.restart(host);
}

/** Starts a node from a restored directory. @returns its entries, once it has also accepted a new one. */
async function serve(sim: Sim, directory: string, port: number): Promise<Stored[]> {
  const peers = `n0-${host}:${port}`;
  void post(["start", "--data", directory, "--peers", peers, ...sim.data.flags]).then((code) => {
    throw new Error(`a node does not run from ${directory}: exit code ${code}`);
  });
  const client = new LogClient({ peers });
  const contents: Stored[] = [];
  for await (const { index, data } of client.tail({ follow: false })) contents.push(stored(index, data));
  await client.append("after the restore");
  await client.close();
  return contents;
}
