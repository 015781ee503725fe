import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { expect } from "chai";
import type { PlainClient } from "#bench/metadata/plain-client";
import { apacheRelease, quorumlog as ours, type RunningSystem, startSystem } from "#bench/metadata/systems";
import { openAcl } from "#core/metadata/acl";
import { createFlags, operations } from "#core/metadata/codes";
import { ustring } from "#core/metadata/jute";
import { createRequest } from "#core/metadata/records";
import { missingJava, shortLivedJvm } from "#harness/java";
import { type ApacheFiles, findApacheFiles } from "#prod/maintenance/import-zookeeper/apache-files";
import { readApacheState } from "#prod/maintenance/import-zookeeper/read-apache";
import { quorumlog } from "../../e2e/support/run.ts";
import { connectAsSuper, readAllZnodes, superLine } from "../../e2e/support/znodes.ts";
import { skipLoudly } from "../../support/skip.ts";
import { Workload } from "./import/workload.ts";

const sweepMs = 200;
const jvm = ["-Xmx128m", ...shortLivedJvm, `-Dznode.container.checkIntervalMs=${sweepMs}`];
const apacheLines = [
  superLine,
  "snapCount=200",
  "preAllocSize=64",
  "extendedTypesEnabled=true",
  "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
  "authProvider.2=org.apache.zookeeper.server.auth.X509AuthenticationProvider",
];

const cases = [
  { version: "3.5.10", servers: 1, hasLogDir: true, lines: [], digest: "absent" },
  { version: "3.6.4", servers: 1, lines: ["snapshot.compression.method=gz"], digest: "matches" },
  { version: "3.7.2", servers: 1, lines: ["closeSessionTxn.enabled=false"], digest: "matches" },
  { version: "3.8.0", servers: 1, hasLogDir: true, lines: [], charset: "US-ASCII", digest: "matches" },
  { version: "3.9.3", servers: 1, lines: ["digest.enabled=false"], digest: "absent" },
  { version: "3.9.3", servers: 3, lines: ["snapshot.compression.method=snappy"], digest: "matches" },
];

describe("the import of Apache ZooKeeper's files @slow", function () {
  this.timeout(10 * 60_000);
  let root = "";
  let running: RunningSystem | undefined;
  before(function () {
    const missing = missingJava();
    if (missing !== undefined) skipLoudly(this, missing);
  });
  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-import-"));
  });
  afterEach(async () => {
    await running?.stop();
    fs.rmSync(root, { recursive: true, force: true });
  });

  for (const { version, servers, hasLogDir, lines, charset = "UTF-8", digest } of cases)
    it(`keeps every znode and session of ${servers} server(s) of ${version} ${lines.join()}`, async () => {
      const apache = apacheRelease(version, [...jvm, `-Dfile.encoding=${charset}`]);
      const logDir = hasLogDir ? path.join(root, "log") : undefined;
      const config = [...apacheLines, ...lines, ...(logDir ? [`dataLogDir=${logDir}`] : [])];
      const workload = new Workload(version);
      // The restart in between begins a new epoch in an ensemble.
      for (let round = 0; round < 2; round++) {
        await running?.stop();
        running = await startSystem(apache, path.join(root, "apache"), servers, config);
        // Apache's server can lose ACLs when it restarts from a fuzzy snapshot (ZOOKEEPER-3306 and 4846).
        workload.variesAcls = round > 0;
        for (let session = 0; session < 4; session++) await workload.run(running.port, 300);
      }
      const { port, dataDir } = running as RunningSystem;
      const { client, session } = await connectAsSuper(port);
      await workload.send(client, 300);
      const probe = await createSequential(client);
      const sequence = Number(probe.path.slice(-10));
      const expected = await settledZnodes(client);
      const source = ["import", "zookeeper", "--from", dataDir, "--from-log", logDir ?? dataDir, "--json"];
      expect((await quorumlog([...source, "--dry-run"])).stderr).to.match(/Stop ZooKeeper first/);
      await running?.stop();

      const to = path.join(root, "ours", servers === 1 ? "1" : "");
      source.push("--last-zxid", `0x${probe.zxid.toString(16)}`);
      const run = await quorumlog([...source, "--to", to, "--servers", servers === 1 ? "1" : "1,2,3"]);
      expect(run.code, run.stderr).to.equal(0);
      const summary = JSON.parse(run.stdout.toString());
      expect(summary).to.include({ digest, znodes: Object.keys(expected).length + 1 });
      expect(summary.ephemerals).to.be.greaterThan(0);
      for (const { id, dataDir } of summary.servers) fs.renameSync(dataDir, path.join(root, "ours", `${id}`));
      running = await startSystem(ours, path.join(root, "ours"), servers, [superLine]);
      const resumed = await connectAsSuper(running.port, { session, lastZxidSeen: probe.zxid });
      expect(resumed.session.sessionId).to.equal(session.sessionId);
      expect(await readAllZnodes(resumed.client)).to.deep.equal(expected);
      const next = await createSequential(resumed.client);
      expect(Number(next.path.slice(-10))).to.equal(sequence + 1);
      expect(next.zxid > probe.zxid).to.equal(true);
      await running.stop();

      // Every older snapshot, each fuzzy in its own way, leads to the same result.
      const inner = path.join(dataDir, "version-2");
      const zxidOf = (name: string): number => Number.parseInt(name.split(".")[1] ?? "", 16);
      const snapshots = fs.readdirSync(inner).filter((name) => name.startsWith("snapshot."));
      expect(snapshots.length).to.be.greaterThan(3);
      const files = findApacheFiles({ dataDir, dataLogDir: logDir ?? dataDir });
      const newest = await entriesOf(files);
      for (const name of snapshots.sort((a, b) => zxidOf(b) - zxidOf(a)).slice(0, -1)) {
        const file = path.join(inner, name);
        fs.truncateSync(file, Math.floor(fs.statSync(file).size / 2));
        expect(await entriesOf(files), `without ${name}`).to.deep.equal(newest);
      }
      expect(await entriesOf({ ...files, snapshots: [] }), "from the logs alone").to.deep.equal(newest);
    });
});

async function entriesOf(files: ApacheFiles): Promise<object> {
  const { state } = await readApacheState(files, {
    snapshotOnly: false,
    ignoreDigest: false,
    progress: () => undefined,
  });
  return Object.fromEntries(state.tree.entries());
}

/** Waits until the server has deleted all empty containers. */
async function settledZnodes(client: PlainClient): Promise<Record<string, string>> {
  for (let before: object | undefined; ;) {
    await sleep(10 * sweepMs);
    const now = await readAllZnodes(client);
    if (isDeepStrictEqual(now, before)) return now;
    before = now;
  }
}

async function createSequential(client: PlainClient): Promise<{ path: string; zxid: bigint }> {
  const request = { path: "/next-", data: null, acl: openAcl, flags: createFlags.ephemeralSequential };
  const { body, zxid } = await client.call(operations.create, (w) => createRequest.put(w, request));
  return { path: ustring.get(body) ?? "", zxid };
}
