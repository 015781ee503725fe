#!/usr/bin/env node
import { runMain } from "./command/main.ts";
import { runAndReport } from "./command/report.ts";
import { showUsage } from "./command/show-usage.ts";
import { type Command, type CommandTable, dispatch, type Run } from "./command/table.ts";

function program(name: string, synopsis: string, about: string, load: () => Promise<Run>): Command {
  const usage = `Usage: runner run ${name} ${synopsis}\n`;
  return {
    name,
    section: "Programs",
    summary: `${synopsis}: ${about}`,
    load: async () => async (args) =>
      args.includes("--help") || args.includes("-h")
        ? showUsage(`${usage}\nIt ${about}.\n`, args)
        : await runAndReport(`runner: ${name}`, usage, async () => await (await load())(args)),
  };
}

/** The tutorial programs of DistributedLog's cluster guide. */
const programs: CommandTable = {
  name: "runner run",
  usage: "runner run <program> [arguments]",
  commands: [
    program(
      "MultiReader",
      "NAMESPACE STREAM,STREAM,...",
      "shows the records of streams as they arrive, starting with the last one",
      async () => (await import("./runner/multi-reader.ts")).multiReader,
    ),
    program(
      "RecordGenerator",
      "PROXIES STREAM RATE",
      "writes RATE records per second until stopped; PROXIES is zk!HOST:PORT!PATH or inet!HOST:PORT",
      async () => (await import("./runner/record-generator.ts")).recordGenerator,
    ),
  ],
};

/** The Java package prefix that the cluster guide uses. */
const javaPackage = /^com\.twitter\.distributedlog\.basic\./;

const run: Run = (args) =>
  dispatch(
    programs,
    args.map((arg, at) => (at === 0 ? arg.replace(javaPackage, "") : arg)),
  );

await runMain({
  name: "runner",
  usage: "runner run <program> [arguments]",
  commands: [{ name: "run", summary: "run a tutorial program", load: async () => run }],
  closing: `Programs:\n${programs.commands.map(({ name, summary }) => `  ${name} ${summary}`).join("\n")}`,
});
