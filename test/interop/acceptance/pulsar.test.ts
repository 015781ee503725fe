import type { ChildProcess } from "node:child_process";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { writeConfig } from "#harness/config-file";
import { stopOwned } from "#harness/processes";
import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { freePort, freePortRange, freePorts } from "../../support/free-ports.ts";
import { startBookie } from "../support/bookie-process.ts";
import { AcceptanceProgram, restartLeader } from "./run-checks.ts";

/** As in Pulsar's start script. */
const jvmOptions = [
  ...[
    "java.io",
    "java.lang",
    "java.nio",
    "java.util",
    "java.util.zip",
    "jdk.internal.misc",
    "jdk.internal.platform",
    "sun.net",
    "sun.nio.ch",
  ].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
  "--add-opens=java.management/sun.management=ALL-UNNAMED",
  "--add-opens=jdk.management/com.sun.management.internal=ALL-UNNAMED",
  "-XX:MaxDirectMemorySize=512m",
  "-Dio.netty.tryReflectionSetAccessible=true",
];

describe("acceptance: Apache Pulsar on a metadata server and three bookies @slow", function () {
  this.timeout(30 * 60_000);
  const bookies = new Map<string, ChildProcess>();
  let ensemble: TestEnsemble | undefined;
  after(async () => {
    await Promise.all([...bookies.values()].map(stopOwned));
    await ensemble?.dispose();
  });
  const program = new AcceptanceProgram("pulsar");

  async function startBookies(zkServers: string): Promise<void> {
    for (const bookiePort of await freePorts(3)) {
      const directory = path.join(program.directory, `bookie-${bookiePort}`);
      const config = writeConfig(`${directory}.conf`, {
        bookiePort,
        advertisedAddress: "127.0.0.1",
        zkServers,
        zkTimeout: 30_000,
        zkLedgersRootPath: "/ledgers",
        journalDirectory: path.join(directory, "journal"),
        ledgerDirectories: path.join(directory, "ledgers"),
        codahaleStatsHttpPort: await freePort(),
      });
      bookies.set(`${bookiePort}`, await startBookie(config));
    }
  }

  it("passes all 17 checks, before and after a crash of its broker", async () => {
    const metadata = await testEnsemble(1);
    ensemble = metadata;
    await metadata.startAll();
    const port = await freePortRange(2);
    for (const phase of ["first", "second"])
      await program.run([...jvmOptions, "PulsarChecks", phase, metadata.hosts, `${port}`], {
        "start-bookies": () => startBookies(metadata.hosts),
        "restart-metadata": async () => {
          await restartLeader(metadata);
          // The next check needs the broker's watch to be set again, and the broker does not report when it is.
          await sleep(5_000);
        },
        "kill-bookie": (bookiePort) => stopOwned(bookies.get(bookiePort) as ChildProcess),
      });
    program.expectOutcomes({ passed: 17 });
  });
});
