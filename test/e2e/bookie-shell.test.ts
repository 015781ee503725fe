import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { LedgerClient } from "quorumlog";
import { retry } from "#harness/processes";
import { Processes } from "#harness/servers/processes";
import { type StreamCluster, startStreamCluster } from "#harness/servers/stream-cluster";

const pulsar = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };
const settings = ["zkTimeout=2000", "openLedgerRereplicationGracePeriod=0"];

describe("e2e: planned work with the bookie shell", () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bkshell-"));
  let servers: StreamCluster;
  let client: LedgerClient;
  let [first, named, ledgerId] = [];
  const shell = (...args) => servers.bkshell(first, ...args);
  const json = async (...args) =>
    (await shell(...args, "-json"))
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  const failure = (call) =>
    call.then(
      () => "succeeded",
      ({ stderr }) => stderr,
    );

  before(async () => {
    servers = await startStreamCluster(new Processes(directory));
    [first, named] = await Promise.all([
      servers.startBookie(settings),
      servers.startBookie([...settings, "bookieId=rack1-b"]),
    ]);
    client = new LedgerClient(servers.cluster);
    const ledger = await client.create(pulsar);
    await Promise.all(["a", "b", "c"].map((entry) => ledger.append(entry)));
    await ledger.close();
    ledgerId = String(ledger.ledgerId);
  });
  after(async () => {
    await Promise.all([client?.close(), servers?.processes.stop()]);
    fs.rmSync(directory, { recursive: true, force: true });
  });

  it("checks a bookie, and refuses what would do harm", async () => {
    const [sanity, again, noSpare, typo, noLedger] = await Promise.all([
      servers.bkshell(named, "bookiesanity"),
      failure(shell("initnewcluster")),
      failure(shell("decommissionbookie")),
      failure(shell("listunderreplicated", "-mr", "rack1-c")),
      failure(shell("recover", "-f", "-l", "999", "rack1-b")),
    ]);
    expect(sanity).to.equal("Bookie rack1-b stored and returned 10 entries.\n");
    expect(again).to.contain("/ledgers already exists");
    expect(noSpare).to.contain("Add a bookie first");
    expect(typo).to.contain("rack1-c is not a bookie of this cluster");
    expect(noLedger).to.contain("there is no ledger 999");
  });

  it("lists the ledgers of a failed bookie, and recovers them while auto-recovery is disabled", async () => {
    expect(await json("autorecovery", "-disable")).to.deep.equal([{ enabled: false }]);
    await Promise.all([named.kill(), servers.startBookie(settings)]);
    const isDown = async () =>
      expect((await json("bookieinfo")).at(-1)).to.include({ bookie: "rack1-b", state: "down" });
    await retry("the bookie is still registered", isDown);
    expect(await json("listunderreplicated")).to.deep.equal([
      { ledgerId, bookies: ["rack1-b"], reason: "bookie rack1-b is not registered" },
    ]);
    expect(await json("recover", "-f", "-d", "rack1-b")).to.deep.equal([
      { bookies: ["rack1-b"], movedLedgers: 1, copiedEntries: 3, remaining: [] },
    ]);
    expect(await json("bookieinfo")).to.have.length(2);
  });

  it("decommissions a running bookie", async () => {
    await servers.startBookie(settings);
    expect(await failure(shell("recover", "-f", first.id)))
      .to.match(/is running and writable/)
      .and.not.contain("Waiting");
    expect(await shell("decommissionbookie")).to.equal(`Moved 1 ledgers (3 entries) off ${first.id}.\n`);
    await first.kill();
    expect(await shell("listunderreplicated", "-c")).to.equal("0\n");
  });
});
