import type { Server } from "#harness/servers/server";
import { BookieAccidents } from "./nodes/bookie-accidents.ts";
import { secondsUntil } from "./nodes/bookie-status.ts";
import { quorums } from "./nodes/ledger-load.ts";
import { type LedgerCluster, onLedgerCluster, verifyAll } from "./nodes/on-ledger-cluster.ts";
import type { Soak, SoakContext, SoakResult } from "./support/soak.ts";

/** With three, a writer has no spare and its bookie misses entries. */
const bookieCount = 3;
const steps = ["restart", "corrupt", "salvage", "fill", "replaceDisk", "decommission"] as const;
const titles = ["restart", "corruption", "salvage", "full disk", "new disk", "decommission"];

export const soak: Soak = {
  summary:
    "Under load, restarts, corrupts, salvages, fills, wipes and decommissions each bookie in turn: every entry ends up with all of its copies.",
  usage: "[--dir DIR]",
  optionHelp: ["--dir DIR          parent of the data directories (the system's temporary directory)"],
  run: (context) => onLedgerCluster(context, (cluster) => run(context, cluster)),
};

async function run({ progress, short }: SoakContext, cluster: LedgerCluster): Promise<SoakResult> {
  const { servers, client, load, cleanups } = cluster;
  const accidents = new BookieAccidents(servers, progress);
  cleanups.push(() => accidents.unmount());
  for (let n = 0; n < bookieCount; n++) accidents.bookies.push(await accidents.add());
  // Enough for every bookie to write an entry log.
  for (const options of quorums) await load.write(options, { entries: 300, entryBytes: 65_536 });
  load.start();
  const rows: (string | number)[][] = [];
  for (let index = 0; index < (short ? 1 : bookieCount); index++) {
    const row: (string | number)[] = [index + 1];
    for (const [at, step] of steps.entries()) {
      await accidents[step](index);
      row.push(await accidents.heal(`the ${titles[at]} of bookie ${index + 1}`));
    }
    rows.push(row);
  }
  await load.stop();
  for (const ledgerId of load.ledgers.keys()) await client.open(ledgerId);
  const shell = accidents.bookies[0] as Server;
  const isAudited = async (): Promise<boolean> =>
    (await servers.bkshell(shell, "listunderreplicated", "-c")).trim() === "0";
  await secondsUntil(progress, "the last audit", isAudited, 120).catch((error: Error) =>
    load.problems.push(error.message),
  );
  const copies = await verifyAll(cluster, progress, 2);
  const entries = [...load.ledgers.values()].reduce((sum, { acknowledged }) => sum + acknowledged + 1, 0);
  const figures = {
    ledgers: load.ledgers.size,
    entries,
    copies,
    interrupted: load.interrupted,
    repairSeconds: rows,
  };
  return {
    title: "Seconds from the end of each accident until every bookie was ready and no ledger lacked copies",
    columns: ["bookie", ...titles],
    rows,
    notes: [
      `${entries} entries were acknowledged in ${figures.ledgers} ledgers. ${copies} copies were read back intact.`,
      `A writer had to start over ${load.interrupted} times.`,
    ],
    figures,
    failures: load.problems.map((what) => ({ what, replay: "npm run soak -- bookies" })),
  };
}
