import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import type { BookieId } from "../../core/ledger/metadata/ledger-metadata.ts";
import { bookieIds } from "../../core/ledger/metadata/registration.ts";
import type { OrphanPolicy, RestoreReport } from "../../core/ledger/metadata/restore.ts";
import { RestoreRecords } from "../../core/ledger/metadata/restore.ts";
import { called, restoreCookie, settled, withMetadata } from "../../prod/ledger/cluster-tools.ts";
import { UsageError } from "../usage-error.ts";
import type { BkCommand, BkShell } from "./bk-command.ts";
import { ledgerIdText } from "./bk-command.ts";
import { confirm } from "./confirm.ts";
import type { DashArguments } from "./dash-options.ts";
import { complain } from "./reported.ts";

type Reports = ReadonlyMap<BookieId, RestoreReport>;

const pollMs = 250;
const noticeMs = 10_000;
/** How long the bookies may take to apply a decision. Each looks up all of its ledgers once more. */
const applyMsMax = 600_000;
const shownIdsMax = 20;

const say = (text: string): void => void process.stdout.write(`${text}\n`);

/** Commands for metadata that was restored from a backup. */
export const restoreCommands: { readonly [name: string]: BkCommand } = {
  acceptrestore: {
    about: "show the bookies that have detected a restore of the metadata, or let them resume",
    options: [
      {
        short: "orphans",
        long: "orphans",
        value: "keep|delete",
        about: "resume, and keep or delete the ledgers that the metadata does not know",
      },
      { short: "f", long: "force", about: "resume although bookies are down or ledger ids were reused" },
      { short: "json", long: "json", about: "one JSON object per bookie" },
    ],
    run: (shell, args) => {
      const policy = args.options.get("orphans");
      if (policy !== undefined && policy !== "keep" && policy !== "delete")
        throw new UsageError(`-orphans is ${JSON.stringify(policy)}; allowed: keep or delete`);
      return withMetadata(shell.settings, (metadata) => acceptrestore(metadata, shell, args, policy));
    },
  },
  restorecookie: {
    about: "recreate this bookie's cookie, so that the cluster accepts its directories as they are",
    options: [{ short: "f", long: "force", about: "do not ask" }],
    run: async ({ settings }, { options }) => {
      const question = "If this disk is out of date, open ledgers on it can lose entries. Use it as it is?";
      if (!options.has("f") && !(await confirm(question, "-f"))) return false;
      await withMetadata(settings, (metadata) => restoreCookie(metadata, settings));
      complain("The cookie was recreated. Start the bookie, then run `dlog bkshell acceptrestore`.");
      return true;
    },
  },
};

async function acceptrestore(
  metadata: Metadata,
  shell: BkShell,
  { options }: DashArguments,
  policy: OrphanPolicy | undefined,
): Promise<boolean> {
  const { ledgersRoot } = shell.settings;
  const records = new RestoreRecords(metadata, ledgersRoot);
  const reports = await settled(records.reports());
  for (const [bookie, report] of reports) say(describe(bookie, report, shell, options.has("json")));
  if (reports.size === 0) {
    complain("No bookie is waiting for a restore to be accepted.");
    await reviewKept(records, policy);
    return true;
  }
  const down = await bookiesDown(metadata, ledgersRoot, reports);
  if (down.length > 0) complain(`These bookies are down, and may hold higher ledger ids: ${down.join(", ")}`);
  if (policy === undefined) {
    complain("Nothing was changed. To resume, run this command with -orphans keep or -orphans delete.");
    return true;
  }
  if (down.length > 0 && !options.has("f")) {
    complain("Nothing was changed. Start them first, or add -f if they are gone for good.");
    return false;
  }
  return await apply(records, reports, policy, options.has("f"));
}

/** Answers reports until there are none: other bookies may detect the restore meanwhile. */
async function apply(
  records: RestoreRecords,
  first: Reports,
  policy: OrphanPolicy,
  force: boolean,
): Promise<boolean> {
  const answered = new Map<BookieId, string>();
  const begun = performance.now();
  let noticedAt = begun;
  for (let reports = first; reports.size > 0; reports = await settled(records.reports())) {
    const fresh = new Map([...reports].filter(([bookie, { token }]) => answered.get(bookie) !== token));
    if (!force && [...fresh.values()].some(({ reused }) => reused.length > 0)) {
      complain(
        "Ledgers were created after the restore with ids that were already in use, and may show entries of the earlier ledgers. " +
          "Delete them with `dlog bkshell deleteledger` and run this command again, or add -f to leave them as they are.",
      );
      return false;
    }
    if (fresh.size > 0)
      complain(`New ledger ids will be above ${await settled(records.accept(fresh, policy))}.`);
    for (const [bookie, { token }] of fresh) answered.set(bookie, token);
    const waiting = [...reports.keys()].join(", ");
    if (performance.now() - begun > applyMsMax)
      throw new LogError("unavailable", `these bookies have not resumed; see their logs: ${waiting}`);
    if (performance.now() - noticedAt > noticeMs) {
      noticedAt = performance.now();
      complain(`Waiting for ${waiting}`);
    }
    await pause(pollMs);
  }
  const fate =
    policy === "keep"
      ? "kept until this command is run with -orphans delete"
      : "deleted by garbage collection";
  complain(`The restore was accepted for ${[...answered.keys()].join(", ")}. Orphans are ${fate}.`);
  return true;
}

async function reviewKept(records: RestoreRecords, policy: OrphanPolicy | undefined): Promise<void> {
  const keepers = await settled(records.keepers());
  if (keepers.size === 0) return;
  const bookies = [...keepers.keys()].join(", ");
  if (policy !== "delete")
    return complain(
      `These bookies keep the orphans of an earlier restore; -orphans delete releases them: ${bookies}`,
    );
  for (const [bookie, decision] of keepers) await settled(records.release(bookie, decision));
  complain(`Garbage collection will delete the orphans of the earlier restore on ${bookies}.`);
}

async function bookiesDown(metadata: Metadata, root: string, reports: Reports): Promise<readonly BookieId[]> {
  const { writable, readOnly } = await settled(bookieIds(metadata, root));
  const up = new Set([...writable, ...readOnly, ...reports.keys()]);
  const known = await called<readonly string[]>((done) => metadata.children(`${root}/cookies`, done));
  return known.filter((bookie) => !up.has(bookie));
}

function describe(bookie: BookieId, report: RestoreReport, { idFormat }: BkShell, asJson: boolean): string {
  const texts = (ids: readonly bigint[]): string[] => ids.map((id) => ledgerIdText(id, idFormat));
  const { orphanCount } = report;
  const [orphans, reused] = [texts(report.orphans), texts(report.reused)];
  if (asJson) return JSON.stringify({ bookie, orphanCount, orphans, reused });
  const listed = (ids: readonly string[], count: number): string =>
    count === 0
      ? "0"
      : `${count} (${ids.slice(0, shownIdsMax).join(", ")}${count > shownIdsMax ? ", ..." : ""})`;
  return `${bookie}  orphans: ${listed(orphans, orphanCount)}  reused ids: ${listed(reused, reused.length)}`;
}
