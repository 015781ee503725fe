import * as fc from "fast-check";
import { digestIdentity } from "#core/metadata/acl";
import { type TestEnsemble, testEnsemble } from "../../e2e/support/ensemble.ts";
import { requireJava } from "../support/java.ts";
import { ApacheServer } from "./apache-zookeeper.ts";
import { Stage, type Turn } from "./differential/player.ts";
import { turns } from "./differential/turns.ts";

const sequences = Number(process.env["DIFFERENTIAL_RUNS"] ?? 300);
const superUser = "super:admin";
const settings = [
  "tickTime=2000",
  "extendedTypesEnabled=true",
  `DigestAuthenticationProvider.superDigest=${digestIdentity(new TextEncoder().encode(superUser)).id}`,
];

describe("interop: our metadata server and Apache ZooKeeper, side by side", function () {
  this.timeout(20 * 60_000);
  let ensemble: TestEnsemble | undefined;
  let apache: ApacheServer | undefined;
  const stages: Stage[] = [];

  const classPath = requireJava("test/interop/zookeeper/server-3.9");
  before(async () => {
    ensemble = await testEnsemble(1, settings);
    [apache] = await Promise.all([ApacheServer.start(classPath(), settings), ensemble.startAll()]);
    for (const { hosts } of [ensemble, apache])
      stages.push(await Stage.open(Number(hosts.split(":")[1]), superUser));
  });

  after(async () => {
    await apache?.stop();
    await ensemble?.dispose();
  });

  /** @returns undefined if both servers respond identically. */
  async function difference(sequence: readonly Turn[]): Promise<string | undefined> {
    for (let again = false; ; again = true) {
      const [ours, theirs] = await Promise.all(stages.map((stage) => stage.play(sequence)));
      if (ours === undefined || theirs === undefined) throw new Error("there are two servers");
      const found = ours.told.flatMap((lines, client) =>
        firstDifference(client, lines, theirs.told[client] ?? []),
      );
      if (found.length === 0 && ours.transactions === theirs.transactions) return undefined;
      // Once a minute a server removes containers by itself, which is a transaction.
      if (!again && ours.transactions !== theirs.transactions) continue;
      const counts = `transactions: ${ours.transactions} here, ${theirs.transactions} there`;
      return [...found, counts].join("\n");
    }
  }

  it(`respond identically to ${sequences} random sequences of requests`, async () => {
    await fc.assert(
      fc.property(turns, async (sequence) => {
        const found = await difference(sequence);
        if (found !== undefined) throw new Error(`the servers differ:\n${found}`);
      }),
      { numRuns: sequences },
    );
  });
});

function firstDifference(client: number, ours: readonly string[], theirs: readonly string[]): string[] {
  const at = ours.findIndex((line, index) => line !== theirs[index]);
  const first = at < 0 ? ours.length : at;
  if (at < 0 && ours.length === theirs.length) return [];
  return [
    `client ${client} received`,
    `  from quorumlog:        ${ours[first] ?? "nothing more"}`,
    `  from Apache ZooKeeper: ${theirs[first] ?? "nothing more"}`,
  ];
}
