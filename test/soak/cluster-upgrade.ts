import { previousRelease } from "#core/base/releases";
import { keptBacklogFormatVersion } from "#core/storage/format/format";
import { type OtherBuild, otherBuild } from "#harness/other-build";
import { retry } from "#harness/processes";
import { projectRoot } from "#harness/project";
import type { Processes } from "#harness/servers/processes";
import { ledgersRoot } from "#harness/servers/roles";
import type { Server } from "#harness/servers/server";
import type { Overview } from "#operate/inspect/diagnose/overview";
import { fullVersion } from "#prod/platform/process/commit";
import { exitCodes } from "#prod/platform/process/exit-codes";
import { holdVariable } from "#prod/runtime/config/service-keys";
import { writeInBulk } from "./nodes/bulk-writes.ts";
import { burstWithClients } from "./nodes/client-burst.ts";
import { withProcesses } from "./nodes/on-cluster.ts";
import { type ServiceLoad, startLoads } from "./nodes/service-loads.ts";
import { followGuide, type Section } from "./nodes/upgrade-guide.ts";
import { type Stack, serviceOfRole, stacks, startStack } from "./nodes/whole-cluster.ts";
import { type Soak, type SoakContext, selectByName } from "./support/soak.ts";

/** `shownAs` is the version that `quorumlog status` reports for its servers. */
const release = { version: previousRelease.name, commit: "49744951", shownAs: "0.5.0+4974495" };
const sections: readonly Section[] = ["Upgrade", "Roll back", "Upgrade", "Finalize"];
const storingRoles: readonly string[] = ["log", "metadata", "bookie", "broker"];
const waitMsMax = 120_000;

export const soak: Soak = {
  summary:
    "Under load, runs the commands of docs/operate/upgrade.md on a cluster of the previous release: upgrade, roll back, upgrade and finalize. No acknowledged write is lost.",
  usage: "[--build DIR] [--only NAME] [--dir DIR]",
  optionHelp: [
    "--build DIR        a built checkout of that release (it is built from the history)",
    "--only NAME        log, streams or brokers (all, one after another; the log with --short)",
    "--dir DIR          parent of the data directories (the system's temporary directory)",
  ],
  async run(context) {
    const { values, short } = context;
    const from = release.version;
    const chosen = selectByName({ only: values["only"] ?? (short ? "log" : undefined) }, "only", stacks);
    const outcome: Outcome = { rows: [], problems: [] };
    await withProcesses(context, "release", async ({ directory }) => {
      const old = { ...release, ...(await otherBuild(String(values["build"] ?? release.commit), directory)) };
      for (const { name } of chosen)
        await withProcesses(context, "upgrade", (processes) =>
          new ClusterUpgrade(processes, old, outcome).run(context, name),
        );
    });
    return {
      title: `From ${from} to ${fullVersion}, back, and forward again, with the clients of ${from}`,
      columns: ["service", "restarts in its cluster", "acknowledged", "lost"],
      rows: outcome.rows,
      notes: [],
      figures: { from, services: outcome.rows },
      failures: outcome.problems.map((what) => ({
        what,
        replay: "npm run soak -- cluster-upgrade",
      })),
    };
  },
};

interface Outcome {
  readonly rows: (string | number)[][];
  readonly problems: string[];
}

type OldRelease = OtherBuild & typeof release;

class ClusterUpgrade {
  private readonly processes: Processes;
  private readonly old: OldRelease;
  private readonly outcome: Outcome;
  private loads: readonly ServiceLoad[] = [];
  private restarts = 0;

  constructor(processes: Processes, old: OldRelease, outcome: Outcome) {
    this.processes = processes;
    this.old = old;
    this.outcome = outcome;
  }

  async run({ progress }: SoakContext, stack: Stack): Promise<void> {
    const { processes, old, outcome } = this;
    processes.build = old.root;
    await startStack(processes, stack);
    processes.build = projectRoot;
    await this.checkVersions("Roll back");
    for (const { role, config } of processes.servers)
      if (role !== "log") await processes.run("quorumlog", "config", "check", "--role", role, config);
    this.loads = await startLoads(processes, stack, old.clients);
    for (const [at, section] of sections.entries()) {
      const before = this.restarts;
      progress.begin(`${stack}: ${section}`, processes.servers.length);
      await followGuide(processes, section, old.version, async (server, version, hold) => {
        await this.restart(server, version, hold);
        progress.step(this.restarts - before);
      });
      await this.checkVersions(section);
      for (const load of this.loads) await this.awaitWrite([load], `${load.service} after "${section}"`);
      // The old release must then start from files that this one has written.
      if (at === 0) await writeInBulk(processes, stack);
      if (at === 0 && stack === "streams") await this.burst();
    }
    for (const load of this.loads) {
      const lost = await load.lost();
      outcome.rows.push([load.service, this.restarts, load.acknowledged, lost.length]);
      if (lost.length > 0)
        outcome.problems.push(`${load.service} lost ${lost.length} writes, such as number ${lost[0]}`);
    }
    if (stack === "brokers") await this.checkNoReturn();
  }

  private async burst(): Promise<void> {
    const { processes, old, outcome } = this;
    const { QUORUMLOG_METADATA: zkServers = "", QUORUMLOG_NAMESPACE: namespace = "" } = processes.environment;
    const results = await burstWithClients(old.clients, { zkServers, ledgersRoot, namespace });
    for (const { service, acknowledged, lost } of results) {
      outcome.rows.push([service, this.restarts, acknowledged, lost]);
      if (lost > 0 || acknowledged === 0)
        outcome.problems.push(
          `${service}: ${acknowledged} writes were acknowledged, and ${lost} of them lost`,
        );
    }
  }

  private status(...args: readonly string[]): ReturnType<Processes["command"]> {
    const { processes } = this;
    const flags = {
      "--peers": "QUORUMLOG_PEERS",
      "--metadata": "QUORUMLOG_METADATA",
      "--name-server": "NAMESRV_ADDR",
    };
    const seeds = Object.entries(flags).flatMap(([flag, name]) =>
      name in processes.environment ? `${flag}=${processes.environment[name]}` : [],
    );
    const proxies = processes.withRole("broker-proxy").map(({ address }) => address);
    return processes.command(["quorumlog", "status", ...proxies, ...seeds, ...args], waitMsMax);
  }

  /** The service must work without the server. In the first round, `status` must also refuse to let a second one stop. */
  private async restart(server: Server, version: string, hold: string): Promise<void> {
    const { processes, old } = this;
    await server.stop();
    await this.awaitWrite(
      this.loads.filter(({ service }) => service === serviceOfRole[server.role]),
      `without ${server.name}`,
    );
    if (this.restarts++ < processes.servers.length) {
      const other = processes.withRole(server.role).findLast(({ isRunning }) => isRunning) as Server;
      const { code, stdout, stderr } = await this.status("--safe-to-stop", other.address);
      if (code !== exitCodes.notSafe)
        this.outcome.problems.push(
          `while ${server.name} was down, the answer for ${other.name} was: ${stdout}${stderr}`,
        );
    }
    server.build = version === old.version ? old.root : projectRoot;
    server.environment[holdVariable] = hold;
    await server.start();
  }

  private awaitWrite(loads: readonly ServiceLoad[], when: string): Promise<void> {
    const from = performance.now();
    const check = async (): Promise<void> => {
      this.processes.servers[0]?.checkNotEnded();
      if (!loads.some(({ servedFrom }) => servedFrom > from)) throw new Error("no write was acknowledged");
    };
    return retry(when, check, waitMsMax);
  }

  private checkVersions(after: Section): Promise<void> {
    const { processes, old } = this;
    const version = after === "Roll back" ? old.shownAs : fullVersion;
    const check = async (): Promise<void> => {
      const { code, stdout, stderr } = await this.status("--json");
      if (code !== 0) throw new Error(`${stdout}${stderr}`);
      const rows = (JSON.parse(stdout) as Overview).services.flatMap(({ servers }) => servers);
      for (const { role, address, name } of processes.servers) {
        const row = rows.find((candidate) => candidate.address === address);
        const hold = after === "Upgrade" && storingRoles.includes(role) ? old.version : null;
        if (row?.version !== version || row.compatibleWith !== hold)
          throw new Error(`${name} is shown as ${JSON.stringify(row)}`);
      }
    };
    return retry(`status does not show a healthy cluster of ${version}`, check, waitMsMax);
  }

  /** This shows that it was the hold that made the rollback possible. */
  private async checkNoReturn(): Promise<void> {
    const broker = this.processes.withRole("broker")[0] as Server;
    const switched = async (): Promise<void> => {
      if ((await broker.metric("quorumlog_broker_format")) !== 5) throw new Error("the format is not 5");
    };
    await retry("after the upgrade was finalized", switched, waitMsMax);
    await broker.stop();
    broker.build = this.old.root;
    const result = await broker.start().then(
      () => "it started",
      (error: Error) => error.message,
    );
    if (!new RegExp(`exited with 78.*format version ${keptBacklogFormatVersion}`, "s").test(result))
      this.outcome.problems.push(`the old release did not refuse a finalized directory: ${result}`);
  }
}
