import { isInstalled } from "#harness/processes";
import { UsageError } from "#prod/platform/process/usage-error";
import { type Cell, measure, signals } from "./gaps/cell.ts";
import { jetStream } from "./gaps/jetstream.ts";
import { ownSystems } from "./gaps/victims.ts";
import { withProcesses } from "./nodes/on-cluster.ts";
import { patternOption, type Soak, type SoakResult } from "./support/soak.ts";

export const soak: Soak = {
  summary:
    "Stops, kills and pauses each kind of server under steady writers: they wait for under 1, 2 and 5 s, and every acknowledged write is read back.",
  usage: "[--only REGEX] [--nats-server FILE] [--dir DIR]",
  optionHelp: [
    '--only REGEX       the faults to run, by "VICTIM SIGNAL" (all; "log leader SIGTERM" with --short)',
    '--nats-server FILE also measure the victim "JetStream leader", without limits (not measured)',
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  async run(context) {
    const { values, short, progress } = context;
    const filter = patternOption(values, "only", short ? "log leader SIGTERM" : "");
    const nats = values["nats-server"];
    if (typeof nats === "string" && !isInstalled(nats))
      throw new UsageError(`--nats-server: ${nats} is not a program`);
    const systems = [...ownSystems, ...(typeof nats === "string" ? [jetStream(nats)] : [])];
    const selected = (victim: string) => signals.filter((signal) => filter.test(`${victim} ${signal}`));
    const names = systems.flatMap(({ victims }) => victims.map(({ name }) => name));
    const total = names.flatMap(selected).length;
    if (total === 0) throw new UsageError(`--only matches nothing; the victims are: ${names.join(", ")}`);
    progress.begin("faults", total);
    const cells: (readonly Cell[])[] = [];
    for (const system of systems.filter(({ victims }) =>
      victims.some(({ name }) => selected(name).length > 0),
    ))
      await withProcesses(context, "gaps", async (cluster) => {
        await system.start(cluster);
        for (const victim of system.victims)
          for (const signal of selected(victim.name)) {
            cells.push(await measure(cluster, system, victim, signal));
            progress.step(cells.length);
            await progress.yieldToEventLoop();
          }
      });
    return report(cells.flat());
  },
};

function report(cells: readonly Cell[]): SoakResult {
  return {
    title: "The longest time between two acknowledgements, from the signal until after the victim's return",
    columns: ["victim", "signal", "writer", "gap (ms)", "errors", "duplicates", "read back"],
    rows: cells.map((cell) => [
      cell.victim,
      cell.signal,
      cell.writer,
      cell.gapMs,
      cell.errors,
      cell.duplicates,
      cell.readBack,
    ]),
    notes: [],
    figures: { cells },
    failures: cells
      .filter(({ problems }) => problems.length > 0)
      .map(({ victim, signal, writer, problems }) => ({
        what: `${writer}, ${victim} ${signal}: ${problems.join("; ")}`,
        replay: `npm run soak -- gaps --only "${victim} ${signal}"`,
      })),
  };
}
