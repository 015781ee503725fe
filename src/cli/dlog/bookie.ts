import { loadBookieSettings } from "../../prod/servers/bookie/bookie-config.ts";
import { BookieServer } from "../../prod/servers/bookie/bookie-server.ts";
import { parseDash, required } from "../command/dash-command.ts";
import { runService } from "../run-service.ts";

const syntax = {
  about: "run a bookie in the foreground",
  options: [
    {
      short: "c",
      long: "conf",
      value: "file",
      about: "the configuration file, as in conf/bookie.conf.template; required",
    },
    { short: "r", long: "readonly", about: "serve reads only" },
  ],
};

/** `dlog bookie --conf FILE`. @returns the exit code once it has stopped. */
export async function bookieCommand(args: readonly string[]): Promise<number> {
  const parsed = parseDash("dlog bookie", syntax, args, ({ options }) => ({
    file: required(options, "c"),
    readOnly: options.has("r"),
  }));
  return typeof parsed === "number" ? parsed : await runBookie("dlog bookie", parsed.file, parsed.readOnly);
}

export async function runBookie(name: string, file: string, readOnly: boolean): Promise<number> {
  return await runService(name, () => {
    const settings = loadBookieSettings(file, readOnly);
    return { logLevel: settings.logLevel, create: (logger) => new BookieServer(settings, logger) };
  });
}
