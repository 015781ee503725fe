import { optionsOf } from "../../prod/clients/common/cluster-access.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { LedgerClient } from "../../prod/clients/ledgers/ledger-client.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import type { DashArguments } from "../command/options.ts";
import { printError } from "../command/report.ts";
import { write } from "../log/log-output.ts";
import { type BkCommand, type BkShell, integerOption, ledgerIdText } from "./bk-command.ts";

/** Entries that are appended together. */
const batch = 100;

async function run({ settings, idFormat }: BkShell, args: DashArguments): Promise<boolean> {
  const ensembleSize = integerOption(args, "e", 3, 1);
  const writeQuorumSize = integerOption(args, "w", 2, 1);
  const ackQuorumSize = integerOption(args, "a", 2, 1);
  const count = integerOption(args, "n", 1_000);
  if (ensembleSize < writeQuorumSize || writeQuorumSize < ackQuorumSize)
    throw new UsageError("allowed: ensemble (-e) >= write quorum (-w) >= ack quorum (-a)");
  const { zkServers, zkTimeoutMs, ledgersRoot } = settings;
  const client = new LedgerClient({ zkServers, zkTimeoutMs, ledgersRoot, ...optionsOf(commandAccess()) });
  try {
    const written = await client.create({ ensembleSize, writeQuorumSize, ackQuorumSize });
    const id = ledgerIdText(written.ledgerId, idFormat);
    await write(`Ledger ID: ${id}\n`);
    let done = 0;
    for (; done < count; done = Math.min(count, done + batch)) {
      const entries = Array.from({ length: Math.min(batch, count - done) }, (_, n) => `entry ${done + n}`);
      await Promise.all(entries.map((entry) => written.append(entry)));
    }
    await written.close();
    let read = 0;
    const reader = await client.open(written.ledgerId);
    for await (const { entryId, data } of reader.read()) {
      if (new TextDecoder().decode(data) !== `entry ${read}` || entryId !== read) {
        printError(`entry ${read} of ledger ${id} is not what was written`);
        return false;
      }
      read += 1;
    }
    await write(`${done} entries written to ledger ${id}, and ${read} read back\n`);
    return read === count;
  } finally {
    await client.close();
  }
}

export const simpletest: BkCommand = {
  about: "write a new ledger and read it back; remove it with deleteledger",
  options: [
    {
      short: "e",
      long: "ensemble",
      value: "number",
      about: "bookies that the entries are striped across; 3 by default",
    },
    {
      short: "w",
      long: "writeQuorum",
      value: "number",
      about: "bookies that store each entry; 2 by default",
    },
    {
      short: "a",
      long: "ackQuorum",
      value: "number",
      about: "bookies that must sync each entry; 2 by default",
    },
    { short: "n", long: "numEntries", value: "number", about: "the number of entries; 1000 by default" },
  ],
  run,
};
