import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import type { Metadata } from "../../core/io/metadata.ts";
import type { BookieId } from "../../core/ledger/metadata/ledger-metadata.ts";
import {
  type Census,
  type OrphanPolicy,
  RestoreRecords,
  type RestoreReport,
} from "../../core/ledger/metadata/restore.ts";
import { promisedTask } from "../../prod/platform/process/promised.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { restoreCookie, withMetadata } from "../../prod/servers/bookie/cluster-tools.ts";
import { confirm } from "../command/confirm.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { type BkCommand, type BkShell, ledgerIdText } from "./bk-command.ts";

const pollMs = 250;
const noticeMs = 3_000;
/** Each bookie looks up all of its ledgers for its report, and again for the decision. */
const waitMsMax = 600_000;
const forcedMsMax = 30_000;
const shownIdsMax = 20;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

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
    about: "recreate this bookie's cookie (its identity record) from its current directories",
    options: [{ short: "f", long: "force", about: "do not ask for confirmation" }],
    run: async ({ settings }, { options }) => {
      const question = "If this disk is out of date, open ledgers on it can lose entries. Use it as it is?";
      if (!options.has("f") && !(await confirm(question, "-f"))) return false;
      await withMetadata(settings, (metadata) => restoreCookie(metadata, settings));
      printError("The cookie was recreated. Start the bookie, then run `dlog bkshell acceptrestore`.");
      return true;
    },
  },
};

/** Polls the bookies' states, and prints progress. */
class Poll {
  private readonly records: RestoreRecords;
  private readonly versions = new Map<BookieId, number>();
  private readonly startedAt = performance.now();
  private noticedAt = this.startedAt;

  constructor(records: RestoreRecords) {
    this.records = records;
  }

  /** @param force gives up on undecided bookies after a while, as on one that was downgraded. */
  async decided(force: boolean): Promise<Census> {
    for (;;) {
      const census = await promisedTask(this.records.census(this.versions));
      if (census.undecided.length === 0 || (force && performance.now() - this.startedAt > forcedMsMax))
        return census;
      await this.pause(census.undecided, "to check the metadata");
    }
  }

  /** @throws LogError unavailable. */
  async pause(bookies: readonly BookieId[], what: string): Promise<void> {
    const text = `waiting for ${bookies.join(", ")} ${what}`;
    if (performance.now() - this.startedAt > waitMsMax)
      throw new LogError("unavailable", `gave up ${text}; see their logs`);
    if (performance.now() - this.noticedAt > noticeMs) {
      this.noticedAt = performance.now();
      printError(`Still ${text}.`);
    }
    await pause(pollMs);
  }
}

async function acceptrestore(
  metadata: Metadata,
  shell: BkShell,
  { options }: DashArguments,
  policy: OrphanPolicy | undefined,
): Promise<boolean> {
  const records = new RestoreRecords(metadata, shell.settings.ledgersRoot);
  const force = options.has("f");
  const poll = new Poll(records);
  const { reports, down } = await poll.decided(force);
  for (const [bookie, report] of reports) print(describe(bookie, report, shell, options.has("json")));
  if (down.length > 0)
    printError(`These bookies are not registered, so their state is unknown: ${down.join(", ")}`);
  if (policy !== undefined && down.length > 0 && !force) {
    printError("Nothing was changed. Wait until they are running, or add -f if they are permanently gone.");
    return false;
  }
  if (reports.size === 0) {
    printError("No registered bookie is waiting for a restore to be accepted.");
    await reviewKept(records, policy);
    return true;
  }
  if (policy !== undefined) return await apply(records, poll, policy, force);
  printError("Nothing was changed. To resume, run this command with -orphans keep or -orphans delete.");
  return true;
}

/** Handles reports until there are none, because other bookies may detect the restore in the meantime. */
async function apply(
  records: RestoreRecords,
  poll: Poll,
  policy: OrphanPolicy,
  force: boolean,
): Promise<boolean> {
  const answered = new Map<BookieId, string>();
  let hasOrphans = false;
  for (;;) {
    const { reports } = await poll.decided(force);
    if (reports.size === 0) break;
    const fresh = new Map([...reports].filter(([bookie, { token }]) => answered.get(bookie) !== token));
    if (!force && [...fresh.values()].some(({ reused }) => reused.length > 0)) {
      printError(
        "Ledgers were created after the restore with ids that were already in use, and may show entries of the earlier ledgers. " +
          "Delete them with `dlog bkshell deleteledger` and run this command again, or add -f to leave them as they are.",
      );
      return false;
    }
    if (fresh.size > 0)
      printError(`New ledger ids will be above ${await promisedTask(records.accept(fresh, policy))}.`);
    for (const [bookie, { token }] of fresh) answered.set(bookie, token);
    hasOrphans ||= [...reports.values()].some(({ orphanCount }) => orphanCount > 0);
    await poll.pause([...reports.keys()], "to resume");
  }
  printError(`The restore was accepted for ${[...answered.keys()].join(", ")}.`);
  if (!hasOrphans) return true;
  printError(
    policy === "keep"
      ? "Orphans stay on their present disks until you run this command with -orphans delete. Repair does not copy them."
      : "Garbage collection will delete the orphans.",
  );
  return true;
}

async function reviewKept(records: RestoreRecords, policy: OrphanPolicy | undefined): Promise<void> {
  const keepers = await promisedTask(records.bookiesKeepingOrphans());
  if (keepers.size === 0) return;
  const bookies = [...keepers.keys()].join(", ");
  if (policy !== "delete")
    return printError(
      `These bookies are keeping the orphans of an earlier restore; -orphans delete releases them: ${bookies}`,
    );
  for (const [bookie, decision] of keepers) await promisedTask(records.release(bookie, decision));
  printError(`Garbage collection will delete the orphans of the earlier restore on ${bookies}.`);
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
