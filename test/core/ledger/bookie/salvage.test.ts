import { expect } from "chai";
import { crc32c } from "#core/base/crc32c";
import { runTask, wait } from "#core/base/task";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { type SalvageReport, salvage } from "#core/ledger/bookie/salvage/salvage";
import { scanEntryLog } from "#core/ledger/bookie/salvage/scan-entry-log";
import { decodeCookie } from "#core/ledger/metadata/cookie";
import { journal } from "#sim/models/ledger/bookies";
import { regionsOf } from "#sim/models/ledger/faults/entry-log-layout";
import { SimDisk } from "#sim/world/disk";
import type { SimFile } from "#sim/world/sim-file";
import { type BookieHost, NodeCluster, root } from "../support/node-cluster.ts";
import { BookieRig, entryOf } from "./bookie-rig.ts";

const second = 1_000_000;
const entries = 60;
const limits = { ...defaultBookieLimits, memtableBytesMax: 65_536 };
const extra = (directory: string) => ({ directory, name: `/${directory}` });

/** A stopped bookie with the only copy of a closed ledger. Its last three entries are only in the journal. */
class Rig {
  readonly cluster: NodeCluster;
  readonly host: BookieHost;
  readonly ledgerId: bigint;

  constructor(extraDirectories: readonly string[] = [], bookies = 1) {
    this.cluster = new NodeCluster(bookies, { limits, extraDirectories: extraDirectories.map(extra) });
    const { cluster } = this;
    this.host = cluster.bookies[0];
    // Logs go to the extra directories, if there are any, and alternate between their disks.
    const volume = (directory: string, total: number) => ({
      directories: [directory],
      total,
      available: total,
    });
    this.host.disk.volumes =
      extraDirectories.length > 0
        ? [volume("ledgers", 1e6), ...extraDirectories.map((one) => volume(one, 1e9))]
        : [];
    const writer = cluster.create({
      ensembleSize: bookies,
      writeQuorumSize: bookies,
      ackQuorumSize: bookies,
    });
    for (let n = 0; n < entries; n++) {
      if (n === entries - 3) cluster.pass(2 * second);
      cluster.append(writer, new TextEncoder().encode(`entry ${n}.`.padEnd(n < entries - 3 ? 6_000 : 0)));
      if (n !== entries - 4) continue;
      // No checkpoint starts while the previous one is in progress.
      cluster.pass(second);
      this.host.node.entries.checkpoint();
    }
    cluster.call((done) => writer.close(done));
    cluster.pass(2 * second);
    this.ledgerId = writer.ledgerId;
    this.host.kill();
  }

  file(path: string): SimFile {
    return this.host.disk.tree.find(path);
  }

  names(directory: string): string[] {
    return this.host.disk.tree.list(directory).map((name) => `${directory}/${name}`);
  }

  remove(path: string): void {
    const { tree, completionCount } = this.host.disk;
    tree.remove(path).stamp = completionCount;
    tree.synced(tree.directory(path.split("/")[0]), completionCount);
  }

  /** Flips a bit of an entry's payload in the journal, or of the header of its record. */
  corruptJournal(entryId: number, before = 0): void {
    for (const path of this.names("journal")) {
      const file = this.file(path);
      const at = Buffer.from(file.read(0, file.length)).indexOf(`entry ${entryId}.`);
      if (at >= 0) return file.flip(8 * (at - before));
    }
    throw new Error("the entry is not in the journal");
  }

  get checksums(): string[] {
    const sum = (file: SimFile): number => crc32c(file.read(0, file.length));
    return [...this.names("ledgers"), ...this.names("journal")].map(
      (path) => `${path} ${sum(this.file(path))}`,
    );
  }

  /** @param steps the power fails after this many events. @returns undefined if it did. */
  salvage(force = true, steps = Number.POSITIVE_INFINITY): SalvageReport | undefined {
    const { host } = this;
    const { world } = this.cluster;
    world.begin(host.machine);
    const ports = { disk: new SimDisk(host.disk), random: world.randomPort(host.machine) };
    const directories = {
      journalDirectory: "journal",
      ledgerDirectory: "ledgers",
      journalName: "/j",
      ledgerName: "/l",
    };
    let result: SalvageReport | Error | undefined;
    runTask(salvage(ports, { ...directories, ...host.config, journal, force }), (error, report) => {
      result = error ?? report;
    });
    for (let n = 0; n < steps && result === undefined; n++)
      world.scheduler.run(world.scheduler.now + 10 * second, 1);
    host.kill("power");
    if (result instanceof Error) throw result;
    return result;
  }

  /** @returns the entries that it serves, or why it does not start. */
  start(): number | string {
    const { host, cluster } = this;
    let refusal: Error | undefined;
    host.start((error) => {
      refusal = error;
    });
    cluster.until(() => host.isServing || refusal !== undefined, "a start");
    if (refusal !== undefined) {
      host.kill();
      return refusal.message;
    }
    expect(host.node.metadataProblem).to.equal(undefined);
    return host.entryIds(this.ledgerId).length;
  }
}

const firstLog = "ledgers/entries-0000000000";
const region = (rig: Rig, part: string) => regionsOf(rig.file(firstLog)).find((one) => one.part === part);
const segments = (rig: Rig): string[] => rig.names("journal").filter((path) => /segment-\d+$/.test(path));

const accidents: Record<string, [harm: (rig: Rig) => void, left: number]> = {
  "a corrupt journal record": [(rig) => rig.corruptJournal(entries - 2), entries - 1],
  "a corrupt header of a journal record": [(rig) => rig.corruptJournal(entries - 2, 70), entries - 1],
  "a lost journal": [(rig) => rig.names("journal").map((path) => rig.remove(path)), entries - 3],
  "lost journal segments": [(rig) => segments(rig).map((path) => rig.remove(path)), entries - 3],
  "a corrupt journal identity": [(rig) => rig.file("journal/identity").flip(9), entries],
  "a lost journal meta file": [(rig) => rig.remove("journal/meta"), entries],
  "a corrupt checkpoint": [(rig) => rig.file("ledgers/checkpoint").flip(99), entries],
  "a lost checkpoint": [(rig) => rig.remove("ledgers/checkpoint"), entries],
  "a corrupt footer": [(rig) => rig.file(firstLog).flip(8 * rig.file(firstLog).length - 1), entries],
  "a corrupt footer and first record": [
    (rig) => {
      rig.file(firstLog).flip(8 * region(rig, "footer").from);
      rig.file(firstLog).corrupt(0, new Uint8Array(512));
    },
    entries - 1,
  ],
  "a lost entry log": [(rig) => rig.remove(firstLog), entries - 11],
};

describe("a salvage", () => {
  for (const [name, [harm, left]] of Object.entries(accidents))
    it(`saves what is readable after ${name}`, () => {
      const rig = new Rig();
      harm(rig);
      expect(rig.start()).to.include("`dlog bkshell salvage`");
      const before = rig.checksums;
      expect(rig.salvage(false).problems).to.not.be.empty;
      expect(rig.checksums).to.deep.equal(before);
      expect(rig.salvage().entries).to.equal(left);
      expect(rig.file("ledgers/returning").length).to.equal(0);
      expect(rig.salvage().problems).to.deep.equal([]);
      expect(rig.start()).to.equal(left);
    });

  it("syncs an intact entry log that a killed process had only written", () => {
    const rig = new Rig();
    const { host, cluster } = rig;
    const bytes = rig.file(firstLog).read(0, rig.file(firstLog).length).slice();
    rig.remove(firstLog);
    rig.remove("ledgers/checkpoint");
    cluster.world.begin(host.machine);
    const file = cluster.run(wait((done) => new SimDisk(host.disk).open(firstLog, "new", done)));
    cluster.run(wait((done) => file.write(0, [bytes], done)));
    host.kill();
    expect(rig.file(firstLog).isDurable).to.equal(false);
    expect(rig.salvage().entries).to.equal(entries);
    expect(rig.start()).to.equal(entries);
  });

  it("changes nothing on an intact bookie", () => {
    const rig = new Rig();
    expect(rig.salvage()).to.deep.include({ problems: [], entries, ledgers: 1, setAside: [] });
    expect(rig.file("ledgers/returning")).to.equal(undefined);
  });

  it("rebuilds a corrupt index from the records, and keeps the corrupt file", () => {
    const rig = new Rig();
    const file = rig.file(firstLog);
    file.flip(8 * region(rig, "index").from);
    const [aside] = rig.salvage().setAside;
    expect(rig.file(aside)).to.equal(file);
    expect(rig.start()).to.equal(entries);
  });

  it("lets the other bookies replace what was lost, with the master key", () => {
    const rig = new Rig([], 2);
    for (const path of [firstLog, "ledgers/checkpoint", ...rig.names("journal")]) rig.remove(path);
    expect(rig.salvage().ledgersWithoutKey).to.equal(1);
    rig.start();
    rig.cluster.until(() => rig.cluster.isAllWell, "the repair");
    const [own, other] = rig.cluster.bookies.map(({ node }) => node.entries.ledgers.get(rig.ledgerId));
    expect(own).to.deep.include({ masterKey: other.masterKey, fenced: true });
    expect(rig.host.entryIds(rig.ledgerId)).to.have.length(entries);
  });

  it("does not let the bookie join another cluster, which would delete its ledgers", () => {
    const rig = new Rig();
    rig.remove(firstLog);
    rig.salvage();
    const { cluster } = rig;
    cluster.call((done) =>
      cluster.session.set(`${root}/INSTANCEID`, new TextEncoder().encode("other"), -1, done),
    );
    expect(rig.start()).to.include("belongs to the cluster with instance id i-1");
  });

  it("loses nothing if the power fails midway, and keeps the bookie from starting until it is repeated @slow", function () {
    this.timeout(120_000);
    for (let steps = 1, isDone = false; !isDone; steps += 13) {
      const rig = new Rig();
      for (const name of ["a corrupt journal record", "a corrupt checkpoint", "a corrupt footer"])
        accidents[name][0](rig);
      isDone = rig.salvage(true, steps) !== undefined;
      if (rig.file("ledgers/salvaging") !== undefined) expect(rig.start()).to.include("was interrupted");
      rig.salvage();
      expect(rig.start(), `after ${steps} steps`).to.equal(entries - 1);
    }
  });

  it("does not take a payload that looks like an entry log for records", () => {
    const inner = new BookieRig();
    for (let entryId = 0; entryId < 3; entryId++) inner.add(7n, entryId);
    inner.flush();
    const image = inner.disk.tree.find(firstLog).read(0, 10_000);
    const rig = new BookieRig();
    rig.add(1n, 0, -1, { body: Uint8Array.from([...entryOf(1n, 0, -1), ...image]) });
    rig.add(1n, 1);
    rig.flush();
    const file = rig.disk.tree.find(firstLog);
    file.flip(3);
    expect(
      scanEntryLog(file.read(0, file.length)).map((one) => `${one.ledgerId}/${one.entryId}`),
    ).to.deep.equal(["1/1"]);
  });
});

describe("a corrupt journal record that is already in an entry log", () => {
  for (const before of [0, 40, 70, 100])
    it(`does not stop the start, ${before} bytes before the payload`, () => {
      const rig = new Rig();
      rig.corruptJournal(entries - 4, before);
      expect(rig.salvage(false).problems).to.deep.equal([]);
      expect(rig.start()).to.equal(entries);
      const { cluster, host } = rig;
      const writer = cluster.create({ ensembleSize: 1, writeQuorumSize: 1, ackQuorumSize: 1 });
      for (let n = 0; n < 100; n++) cluster.append(writer, new Uint8Array(6_000));
      cluster.pass(2 * second);
      host.kill();
      expect(segments(rig)).to.have.length.below(4);
      expect(rig.start()).to.equal(entries);
    });
});

describe("several ledger directories", () => {
  it("can be added, renamed and reordered, and the cookie lists them", () => {
    const rig = new Rig(["b"]);
    const { host, cluster } = rig;
    expect(rig.names("b")).to.include("b/entries-0000000001");
    const { entries: top } = host.disk.tree.directory("");
    top.set("renamed", top.get("b")).delete("b");
    host.config = { ...host.config, extraDirectories: ["c", "renamed"].map(extra) };
    expect(rig.start()).to.equal(entries);
    cluster.pass(second);
    const { data } = cluster.call((done) => cluster.session.get(`${root}/cookies/${host.id}`, done));
    expect(decodeCookie(data).ledgerDirs).to.equal("3\t/l\t/c\t/renamed");
  });

  it("can be removed once their logs are moved", () => {
    const rig = new Rig(["b"]);
    const { host } = rig;
    for (const path of rig.names("b").filter((one) => one.includes("entries-")))
      host.disk.tree.rename(path, path.replace("b/", "ledgers/")).stamp = 0;
    host.config = { ...host.config, extraDirectories: [] };
    expect(rig.start()).to.equal(entries);
    expect(rig.file("ledgers/directories").length).to.equal(0);
  });

  it("stop the start if one is empty or not configured, until a salvage gives it up", () => {
    const rig = new Rig(["b", "c"]);
    expect(rig.names("c").join()).to.include("entries-");
    const { config } = rig.host;
    rig.host.config = { ...config, extraDirectories: [extra("b")] };
    expect(rig.start()).to.include("/c is empty or no longer in ledgerDirectories");
    rig.host.config = config;
    for (const path of rig.names("b")) rig.remove(path);
    expect(rig.start()).to.include("/b is empty");
    expect(rig.salvage().problems[0]).to.include({ where: "/b" });
    expect(rig.start()).to.be.within(3, entries - 1);
  });

  it("stop the start if one has another bookie's logs, and leave those alone", () => {
    const [rig, other] = [new Rig(), new Rig(["b"])];
    rig.host.disk.tree.directory("").entries.set("b", other.host.disk.tree.directory("b"));
    rig.host.config = { ...rig.host.config, extraDirectories: [extra("b")] };
    const before = rig.names("b");
    expect(rig.start()).to.include("/b holds ledgers");
    expect(() => rig.salvage()).to.throw("/b holds ledgers");
    expect(rig.names("b")).to.deep.equal(before);
  });
});
