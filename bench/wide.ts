import * as os from "node:os";
import { type OtherBuild, otherBuild } from "#harness/other-build";
import { projectRoot } from "#harness/project";
import { Processes } from "#harness/servers/processes";
import * as clients from "#prod/index";
import { ProgressLine } from "#prod/platform/process/progress-line";
import { UsageError } from "#prod/platform/process/usage-error";
import { commandWith, type Options } from "./compare/command.ts";
import type { Build, Case, Group } from "./wide/case.ts";
import { logCommand, start, topicCommand } from "./wide/commands.ts";
import { type CpuTime, cpuTimeOf } from "./wide/cpu-time.ts";
import { locks } from "./wide/locks.ts";
import { events, log, program } from "./wide/log.ts";
import { proxy } from "./wide/proxy.ts";
import { bullMq, queue } from "./wide/queue.ts";
import { serveAll } from "./wide/serve-all.ts";
import { ledgers, streams } from "./wide/streams.ts";
import { type Rounds, type Row, wideTable } from "./wide/table.ts";

const groups: { readonly [name: string]: Group } = {
  log,
  program,
  events,
  queue,
  bullmq: bullMq,
  locks,
  streams,
  ledgers,
  proxy,
  "log-command": logCommand,
  "topic-command": topicCommand,
  "serve-all": serveAll,
  start,
};

const usage = `Measures the CPU time per operation of every interface, at a small size and at ten times that size. Groups have three
servers, except that of "serve all". Needs Linux.

  --only NAME,NAME   any of ${Object.keys(groups).join(", ")}
  --match TEXT       only the operations whose name contains this
  --against BUILD    alternate with another build: a commit, or a folder with a built checkout
  --rounds N         measurements of each operation and size (3)
  --percent N        scale the sizes (100)
  --markdown         a Markdown table
  --json             one JSON object instead of the table`;

interface Method {
  readonly rounds: number;
  readonly percent: number;
  readonly match: string;
}

/** `npm run bench -- wide`. @returns the exit code. */
export function benchmark(args: readonly string[]): Promise<number> {
  return commandWith({ name: "wide", usage, args }, run);
}

async function run(options: Options): Promise<number> {
  const names = options.names("only", Object.keys(groups));
  const method = {
    rounds: options.integer("rounds", 3, 1_000),
    percent: options.integer("percent", 100, 10_000),
    match: options.text("match") ?? "",
  };
  if (process.platform !== "linux") throw new UsageError("this benchmark needs Linux");
  const loadBefore = os.loadavg()[0];
  const scratch = Processes.temporary("wide");
  const rows: Row[] = [];
  const failed: string[] = [];
  let status = "building";
  const progress = new ProgressLine(() => status);
  try {
    const against = options.text("against");
    const others = against === undefined ? [] : [await otherBuild(against, scratch.directory)];
    for (const name of names) {
      status = name;
      try {
        for await (const row of measureGroup(
          name,
          [{ root: projectRoot, clients }, ...others],
          scratch,
          method,
        )) {
          rows.push(row);
          status = row.name;
        }
      } catch (error) {
        failed.push(`${name}: ${(error as Error).message}`);
      }
    }
  } finally {
    progress.stop();
    await scratch.dispose();
  }
  if (rows.length + failed.length === 0)
    throw new UsageError(`no operation matches ${JSON.stringify(method.match)}`);
  const report = {
    ...method,
    cpus: os.availableParallelism(),
    node: process.versions.node,
    loadBefore,
    rows,
    failed,
  };
  const text = `${wideTable(rows, options.flag("markdown"))}${failed.map((why) => `FAILED ${why}\n`).join("")}`;
  process.stdout.write(options.flag("json") ? `${JSON.stringify(report)}\n` : text);
  return failed.length > 0 ? 1 : 0;
}

async function* measureGroup(
  name: string,
  sources: readonly OtherBuild[],
  scratch: Processes,
  method: Method,
): AsyncGenerator<Row> {
  const builds = sources.map((source, at) => ({
    ...source,
    processes: new Processes(scratch.path(`${name}-${at}`), source.root),
    clientPids: [],
  }));
  try {
    const all = [];
    for (const build of builds) all.push(await (groups[name] as Group)(build));
    for (const title of Object.keys(all[0] ?? {}).filter((one) => one.includes(method.match))) {
      const sides = all.map((cases, at) => ({ build: builds[at] as Build, ...(cases[title] as Case) }));
      yield { name: `${name}: ${title}`, sizes: await measureCase(sides, method) };
    }
  } finally {
    await Promise.all(builds.map(({ processes }) => processes.dispose()));
  }
}

type Side = Case & { readonly build: Build };

/** @param sides this build, and possibly another. */
async function measureCase(sides: readonly Side[], { rounds, percent }: Method): Promise<Rounds[]> {
  const { count: full, hasOneSize } = sides[0] as Side;
  const small = Math.ceil((full * percent) / 100);
  const counts = hasOneSize ? [small] : [small, 10 * small];
  // The compiler optimizes code after a number of calls, which would make the first size look expensive.
  for (const side of sides) await measure(side, hasOneSize ? 1 : 3 * small);
  const sizes: Rounds[] = [];
  for (const count of counts) {
    const times = new Map(sides.map((side): [Side, CpuTime[]] => [side, []]));
    // The order A B, B A cancels a steady drift in the machine's speed.
    for (let round = 0; round < rounds; round++)
      for (const side of round % 2 === 0 ? sides : sides.toReversed())
        times.get(side)?.push(await measure(side, count));
    const [own = [], other = []] = times.values();
    sizes.push({ count, own, other });
  }
  return sizes;
}

async function measure({ prepare, build }: Side, count: number): Promise<CpuTime> {
  const operations = await prepare(count);
  const { client, servers } = await cpuTimeOf(operations, {
    clients: build.clientPids,
    servers: build.processes.pids,
  });
  return { client: client / count, servers: servers / count };
}
