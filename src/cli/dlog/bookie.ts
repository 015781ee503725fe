import { loadBookieSettings } from "../../prod/ledger/bookie-config.ts";
import { BookieServer } from "../../prod/ledger/bookie-server.ts";
import { withOwnCluster } from "../../prod/ledger/former-metadata.ts";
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
  return await runService("dlog bookie", (logger) => {
    const settings = loadBookieSettings(file, readOnly);
    let server: BookieServer | undefined;
    return {
      start: async (onWaiting) => {
        server = new BookieServer(await withOwnCluster(settings), logger);
        await server.start(onWaiting);
      },
      stop: async () => await server?.stop(),
      describe: () => `bookie ${server?.id} serves${settings.readOnly ? ", read-only" : ""}`,
    };
  });
}
