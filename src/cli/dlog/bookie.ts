import { loadBookieSettings } from "../../prod/ledger/bookie-config.ts";
import { BookieServer } from "../../prod/ledger/bookie-server.ts";
import { showUsage } from "../command/show-usage.ts";
import { runService } from "../run-service.ts";

const usage =
  "Usage: dlog bookie --conf <configuration file> [--readonly]\nAn example: conf/bookie.conf.template\n";

/** `dlog bookie --conf FILE`: a bookie in the foreground. @returns the exit code once it has stopped. */
export async function bookieCommand(args: readonly string[]): Promise<number> {
  const conf = args.findIndex((one) => one === "--conf" || one === "-c");
  const file = args[conf + 1];
  const others = args.filter(
    (one, at) => at !== conf && at !== conf + 1 && one !== "--readonly" && one !== "-r",
  );
  if (conf === -1 || file === undefined || others.length > 0) return showUsage(usage, args);
  const readOnly = args.includes("--readonly") || args.includes("-r");
  return await runService("dlog bookie", () => {
    const settings = loadBookieSettings(file, readOnly);
    return { logLevel: settings.logLevel, create: (logger) => new BookieServer(settings, logger) };
  });
}
