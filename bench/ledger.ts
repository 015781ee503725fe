import { command, inSession, printReport } from "./compare/command.ts";
import { fillLedger, ledgerSystems } from "./ledger/systems.ts";

const gibibyte = 1_024 ** 3;
const usage = `Writes entries to a ledger on three local bookies and reads them back, alternating with Apache BookKeeper if Java is
installed. Each entry goes to all three bookies, and is acknowledged once two have synced it.

  --bytes N          size of an entry (1024)
  --in-flight N,N    appends in flight (1,256)
  --fill GIB         instead, write this much, read it back, and report each bookie's peak memory`;

/** `npm run bench -- ledger`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return command({ name: "ledger", usage, args }, async (options) => {
    const bytes = options.integer("bytes", 1_024);
    if (options.text("fill") !== undefined) {
      const gib = options.integer("fill", 1);
      const memory = (await fillLedger(gib * gibibyte, bytes)).join(", ");
      process.stdout.write(`${gib} GiB written and read back; memory of the bookies: ${memory} MiB\n`);
      return 0;
    }
    const loads = options.integers("in-flight", [1, 256]).map((inFlight) => ({ bytes, inFlight }));
    const systems = ledgerSystems({ alone: options.flag("alone"), readsBack: true });
    return printReport(options, await inSession(options, (session) => session.compare(systems, loads)));
  });
}
