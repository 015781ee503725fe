import { expect } from "chai";
import { BackupReader } from "#core/backup/backup-reader";
import { untilAvailable } from "#core/backup/cluster";
import { backUpCluster } from "#core/backup/cluster-backup";
import { claimCluster, restoreCluster } from "#core/backup/cluster-restore";
import { leaseTimeout, withLease } from "#core/backup/lease";
import { wait } from "#core/base/task";
import { second } from "#core/base/units";
import { DiskFault } from "#core/io/disk";
import { MetadataFault } from "#core/io/metadata";
import { pause } from "#core/io/pause";
import { LedgerFault } from "#core/ledger/fault";
import { RestoreRecords } from "#core/ledger/metadata/restore";
import { createNamespace } from "#core/stream/binding";
import { firstDlsn } from "#core/stream/dlsn";
import { createLedger } from "#core/stream/stream-ports";
import { StreamReader } from "#core/stream/stream-reader";
import { deleteStream, removeSegment, truncateStream } from "#core/stream/stream-removal";
import { StreamStore } from "#core/stream/stream-store";
import { StreamWriter } from "#core/stream/stream-writer";
import { binding } from "#sim/models/system/backup/backup-operator";
import { DiskWorld, SimDisk } from "#sim/world/disk";
import { StreamRig, smallSegments } from "../stream/stream-rig.ts";

/** A stream whose backup is restored into the same cluster, once that is empty. */
class BackedUp {
  readonly rig = new StreamRig();
  readonly ports = this.rig.ports();
  readonly writerPorts = this.rig.ports();
  readonly cluster = {
    context: this.rig.run(this.ports.ledgers.begin()),
    streamMetadata: this.ports.metadata,
    timeout: second,
    *createNamespaces() {},
  };
  readonly directory = {
    disk: new SimDisk(new DiskWorld(this.rig.world.scheduler, this.ports.process, this.rig.world)),
    path: "backup",
    progress: () => undefined,
  };
  readonly writer: StreamWriter;

  constructor() {
    this.rig.run(this.ports.store.create("s"));
    this.writer = this.rig.ask((done) => StreamWriter.open(this.writerPorts, "s", smallSegments, done));
  }

  write(count: number) {
    return Array.from({ length: count }, () =>
      this.rig.ask((done) => this.writer.append(new Uint8Array(500), undefined, done)),
    );
  }

  backUp(namespaces = [{ path: "/ns" }], options = {}) {
    const scope = {
      namespaces,
      isOnCluster: ({ bkLedgersPath }) => bkLedgersPath === "/ledgers",
      ...options,
    };
    const { directory, ports } = this;
    const lock = {
      ...directory,
      clock: ports.clock,
      random: this.rig.world.randomPort(ports.process),
      hasLocalLock: true,
      timeout: leaseTimeout,
      waiting: () => undefined,
    };
    this.rig.ask((done) => directory.disk.makeDirectory(directory.path, done));
    return this.rig.run(
      withLease(lock, (lease) => backUpCluster(this.cluster, scope, { ...directory, lease })),
    );
  }

  open() {
    return this.rig.run(BackupReader.open(this.directory));
  }

  files(): string[] {
    return this.rig.ask((done) => this.directory.disk.list("backup/files", done));
  }

  bind(path: string, bkLedgersPath = "/ledgers") {
    this.rig.run(createNamespace(this.ports.metadata, path, { ...binding, bkLedgersPath }));
    this.rig.run(new StreamStore(this.ports.metadata, path).create("orders"));
  }

  /** A namespace that only Apache's writers use. @returns its ports. */
  apacheNamespace(path: string, entries = "r c") {
    this.bind(path);
    const ports = { ...this.writerPorts, store: new StreamStore(this.writerPorts.metadata, path) };
    if (entries !== "") this.rig.writeAsApache(ports, "orders", entries);
    return ports;
  }

  /** The backup finds nothing at or below this znode. */
  conceal(root: string, code: "not-authorised" | "no-node") {
    const { metadata, clock } = this.ports;
    for (const method of ["get", "children"]) {
      const call = metadata[method].bind(metadata);
      metadata[method] = (path, done, watch) =>
        `${path}/`.startsWith(`${root}/`)
          ? clock.soon(() => done(new MetadataFault(code, path)))
          : call(path, done, watch);
    }
  }

  restore(backup = this.open()) {
    const { store } = this.ports;
    if (!this.rig.run(store.isAbsent(store.pathOf("s")))) this.rig.run(deleteStream(this.ports, "s"));
    this.rig.pass(20 * second);
    this.rig.run(restoreCluster(this.cluster, backup, backup.manifest.contents));
  }

  positions() {
    const reader = new StreamReader(this.rig.ports(), "s", { dlsn: firstDlsn }, { follow: false });
    const found = [];
    for (let some = this.rig.run(reader.next()); some; some = this.rig.run(reader.next()))
      found.push(...some);
    return found.map(({ dlsn }) => dlsn);
  }
}

describe("the backup of streams", () => {
  it("has an acknowledged entry that was never confirmed, and that only one reachable bookie stores", () => {
    for (const [lagging, down] of [
      [0, 1],
      [1, 0],
      [2, 0],
    ]) {
      const one = new BackedUp();
      const positions = one.write(5);
      one.rig.crashBookie(lagging, "kill");
      positions.push(...one.write(1));
      one.writerPorts.ledgers.close();
      one.rig.startBookie(lagging);
      one.rig.pass(20 * second);
      one.rig.crashBookie(down, "kill");
      one.backUp();
      one.rig.startBookie(down);
      one.restore();
      expect(one.positions()).to.deep.equal(positions);
    }
  });

  it("fails if too few bookies can prove the end of a ledger, or if a segment has lost its ledger", () => {
    const one = new BackedUp();
    one.write(5);
    const [first] = one.rig.run(one.ports.store.read("s")).all;
    one.rig.ask((done) => one.ports.ledgers.remove(first.ledgerId, done));
    expect(() => one.backUp()).to.throw("truncate the stream before 2:0:0");
    for (const n of [0, 1]) one.rig.crashBookie(n, "kill");
    expect(() => one.backUp()).to.throw("cannot read entry 1");
  });

  it("names a stream whose segment it cannot decode", () => {
    for (const [text, problem] of [
      ["5;x", "is corrupt"],
      ["9;1;0;1", "was written by another version"],
    ]) {
      const one = new BackedUp();
      one.write(1);
      const { store, metadata } = one.ports;
      const path = `${store.pathOf("s")}/ledgers/${one.rig.run(store.read("s")).names[0]}`;
      one.rig.ask((done) => metadata.set(path, new TextEncoder().encode(text), -1, done));
      expect(() => one.backUp()).to.throw(`stream s ${problem}`);
    }
  });

  it("fails if it cannot find the namespace of a ledger, unless that is excluded", () => {
    const one = new BackedUp();
    one.write(1);
    expect(() => one.backUp([])).to.throw(/stream "\/ns\/s".*--exclude-namespace/);
    expect(() => one.backUp([], { excluded: ["/n"] })).to.throw("--exclude-namespace");
    expect(one.backUp([], { excluded: ["/ns"] }).contents).to.deep.include({ streams: 0, excluded: ["/ns"] });
    expect(one.backUp().copiedBytes).to.equal(0);
    expect(() => one.backUp([])).to.throw("would lose the streams of /ns");
    expect(one.backUp([], { excluded: ["/ns"] }).contents).to.include({ streams: 0, ledgers: 1 });
  });

  describe("with a namespace that only Apache's writers use", () => {
    for (const [where, code] of [
      ["hidden by an ACL", "not-authorised"],
      ["on other metadata servers", "no-node"],
    ] as const)
      it(`fails if it is ${where}, unless it is excluded`, () => {
        const one = new BackedUp();
        one.apacheNamespace("/apps/billing");
        one.apacheNamespace("/audit");
        one.conceal("/apps", code);
        for (const excluded of [[], ["/audit"]])
          expect(() => one.backUp(undefined, { excluded })).to.throw(/ledger \d+ .*--exclude-namespace/);
        const { contents } = one.backUp(undefined, { excluded: ["/apps/billing"] });
        expect(contents).to.include({ streams: 2, ledgers: 2 });
        // Its files are now reused.
        expect(() => one.backUp()).to.throw("--exclude-namespace");
      });

    it("fails if other metadata servers have a stream of the same path", () => {
      const one = new BackedUp();
      const { rig, writerPorts } = one;
      const ledgerId = rig.ask((done) => writerPorts.ledgers.newId(done));
      const customMetadata = new Map([["stream", new TextEncoder().encode(writerPorts.store.pathOf("s"))]]);
      const ledger = rig.run(createLedger(writerPorts, smallSegments, { ledgerId, customMetadata }));
      rig.ask((done) => ledger.append(new Uint8Array(40), done));
      rig.ask((done) => ledger.close(done));
      expect(() => one.backUp()).to.throw(`ledger ${ledgerId} holds the records of a stream`);
    });

    it("needs the name of every hidden znode that may hold it", () => {
      const one = new BackedUp();
      for (const path of ["/a", "/b"]) one.apacheNamespace(path);
      for (const path of ["/a", "/b"]) one.conceal(path, "not-authorised");
      expect(() => one.backUp(undefined, { excluded: ["/a"] })).to.throw('ACLs hide "/b".');
      expect(one.backUp(undefined, { excluded: ["/a", "/b"] }).contents.ledgers).to.equal(2);
    });

    it("fails if the previous generation had it and an ACL now hides it, even without ledgers", () => {
      const one = new BackedUp();
      one.apacheNamespace("/apps/billing", "");
      one.backUp();
      one.conceal("/apps", "not-authorised");
      expect(() => one.backUp()).to.throw(/\/apps\/billing.*--exclude-namespace/);
      expect(one.backUp(undefined, { excluded: ["/apps/billing"] }).contents.streams).to.equal(1);
    });

    it("succeeds beside hidden znodes, plain ledgers, truncated segments and an excluded namespace", () => {
      const one = new BackedUp();
      const { rig, writerPorts } = one;
      const ports = one.apacheNamespace("/apps/billing");
      rig.writeAsApache(ports, "orders", "r");
      rig.run(truncateStream(ports, "orders", { ...firstDlsn, segment: 2 }));
      one.apacheNamespace("/audit");
      one.apacheNamespace("/private", "");
      one.conceal("/private", "not-authorised");
      const ledgerId = rig.ask((done) => writerPorts.ledgers.newId(done));
      const plain = rig.run(
        createLedger(writerPorts, smallSegments, { ledgerId, customMetadata: new Map() }),
      );
      rig.ask((done) => plain.append(new Uint8Array(40).fill(1), done));
      expect(one.backUp(undefined, { excluded: ["/audit"] }).contents).to.include({ streams: 2, ledgers: 4 });
    });

    it("succeeds if a writer starts a segment between the reading of its stream and of its ledger", () => {
      const one = new BackedUp();
      one.apacheNamespace("/apps/billing");
      const { metadata } = one.ports;
      const children = metadata.children.bind(metadata);
      let listings = 0;
      metadata.children = (path, done, watch) =>
        children(
          path,
          (error, names) =>
            done(error, path.endsWith("orders/<default>/ledgers") && listings++ === 0 ? [] : names),
          watch,
        );
      expect(one.backUp().contents.ledgers).to.equal(1);
      expect(listings).to.equal(2);
    });
  });

  it("includes every namespace of the cluster, also nested ones and those without ledgers", () => {
    const one = new BackedUp();
    const pathsOf = ({ contents }) => contents.namespaces.map(({ path }) => path);
    for (const path of ["/apps/billing", "/apps/billing/eu"]) one.bind(path);
    one.bind("/elsewhere", "/other-ledgers");
    const all = one.backUp();
    expect(pathsOf(all)).to.deep.equal(["/ns", "/apps/billing", "/apps/billing/eu"]);
    expect(all.contents.streams).to.equal(3);
    const some = one.backUp(undefined, { excluded: ["/apps/billing"] });
    expect(pathsOf(some)).to.deep.equal(["/ns", "/apps/billing/eu"]);
  });

  it("fails if it cannot read an ACL, unless that is allowed", () => {
    const one = new BackedUp();
    const { metadata, clock } = one.ports;
    one.cluster.aclStores = { ledgers: metadata, streams: metadata };
    const getAcl = metadata.getAcl.bind(metadata);
    metadata.getAcl = (path, done) =>
      path === "/ledgers/LAYOUT"
        ? clock.soon(() => done(new MetadataFault("not-authorised", path)))
        : getAcl(path, done);
    expect(() => one.backUp()).to.throw("--allow-incomplete");
    expect(one.backUp(undefined, { allowIncomplete: true }).contents.acls.incomplete).to.equal(1);
  });

  it("restores a deleted stream from an earlier generation, and frees its files once that expires", () => {
    const one = new BackedUp();
    const positions = one.write(8);
    one.backUp();
    one.rig.run(deleteStream(one.ports, "s"));
    for (let n = 0; n < 5; n++) expect(one.backUp().contents.streams).to.equal(0);
    one.restore(one.open().select(1));
    expect(one.positions()).to.deep.equal(positions);
    one.rig.run(deleteStream(one.ports, "s"));
    one.backUp(undefined, { retention: { ageMsMin: 0 } });
    expect(() => one.open().select(1)).to.throw("generations 5 to 7, not 1");
    expect(one.files().filter((name) => name.includes("ledger"))).to.deep.equal([]);
  });

  it("applies a shorter retention although the backup then fails", () => {
    const one = new BackedUp();
    one.write(1);
    for (let n = 0; n < 3; n++) one.backUp();
    const { disk } = one.directory;
    const open = disk.open.bind(disk);
    disk.open = (path, mode, done) =>
      /4-\d+\.catalog/.test(path)
        ? one.ports.clock.soon(() => done(new DiskFault("full", "no space")))
        : open(path, mode, done);
    expect(() => one.backUp(undefined, { retention: { countMin: 1, ageMsMin: 0 } })).to.throw("no space");
    expect(one.files().filter((name) => /^[12]-\d+\.catalog/.test(name))).to.deep.equal([]);
    expect(one.open().generations).to.have.length(1);
    one.rig.run(one.open().verifyAll());
  });

  it("continues beside a generation whose catalog is corrupt, and names the intact ones", () => {
    const one = new BackedUp();
    one.write(1);
    const { catalog } = one.backUp();
    one.rig.run(deleteStream(one.ports, "s"));
    one.backUp();
    one.rig.ask((done) => one.directory.disk.remove(`backup/files/${catalog.name}`, done));
    one.backUp();
    expect(one.files().filter((name) => name.includes("ledger"))).to.have.length(1);
    expect(() => one.rig.run(one.open().verifyAll())).to.throw(
      "Corrupt generations: 1. Intact generations: 2, 3",
    );
  });

  it("is not replaced after the metadata has lost a namespace or its newest ledgers", () => {
    const one = new BackedUp();
    one.write(1);
    one.backUp();
    expect(() => one.backUp([{ path: "/ns", createdAtMs: 1 }])).to.throw("was created again");
    one.rig.ask((done) => one.ports.metadata.remove("/ledgers/idgen", -1, done));
    expect(() => one.backUp()).to.throw("restored to an earlier state");
  });

  it("is not replaced after an operator has accepted restored metadata", () => {
    const one = new BackedUp();
    const records = new RestoreRecords(one.ports.metadata, "/ledgers");
    const accept = (token) =>
      one.rig.run(records.accept(new Map([["gone:3181", { token, highestLedgerId: 9n }]]), "keep"));
    one.write(1);
    accept("before the first backup");
    one.backUp();
    one.backUp();
    accept("later");
    expect(() => one.backUp()).to.throw("restored to an earlier state");
  });

  it("is not replaced after a stream has lost a segment whose ledger still exists", () => {
    const one = new BackedUp();
    one.write(9);
    one.backUp();
    const [first, , last] = one.rig.run(one.ports.store.read("s")).all;
    one.rig.run(removeSegment(one.ports, "s", first));
    expect(one.backUp().contents.ledgers).to.equal(2);
    one.rig.run(one.ports.store.forget("s", last));
    expect(() => one.backUp()).to.throw(`would lose ledger ${last.ledgerId}, which still exists`);
  });

  it("keeps what a failed attempt has copied, unless it is corrupt", () => {
    for (const isCorrupt of [false, true]) {
      const one = new BackedUp();
      const positions = one.write(9);
      const { disk } = one.directory;
      const open = disk.open.bind(disk);
      let ledgerFiles = 0;
      disk.open = (path, mode, done) =>
        mode === "new" && /\.ledger/.test(path) && ++ledgerFiles === 3
          ? one.ports.clock.soon(() => done(new DiskFault("full", "no space")))
          : open(path, mode, done);
      expect(() => one.backUp()).to.throw("no space");
      const kept = one.rig
        .ask((done) => disk.list("backup/files", done))
        .filter((name) => /ledger/.test(name));
      expect(kept).to.have.length(2);
      for (const name of isCorrupt ? kept : []) {
        const file = one.rig.ask((done) => disk.open(`backup/files/${name}`, "existing", done));
        one.rig.ask((done) => file.write(20, [Uint8Array.of(255, 255)], done));
      }
      one.backUp();
      expect(ledgerFiles).to.equal(isCorrupt ? 6 : 4);
      one.restore();
      expect(one.positions()).to.deep.equal(positions);
    }
  });

  it("copies a ledger again if its file cannot be read", () => {
    const one = new BackedUp();
    one.write(1);
    const { bytes } = one.backUp();
    const { disk } = one.directory;
    const open = disk.open.bind(disk);
    disk.open = (path, mode, done) =>
      /1-\d+\.ledger/.test(path)
        ? one.ports.clock.soon(() => done(new DiskFault("io", "bad sector")))
        : open(path, mode, done);
    expect(one.backUp().copiedBytes).to.equal(bytes);
  });

  it("is not merged into a stream that a client has created during the restore", () => {
    const one = new BackedUp();
    const { rig, ports, cluster } = one;
    const positions = one.write(8);
    one.backUp();
    const backup = rig.run(BackupReader.open(one.directory));
    const restore = () => rig.run(restoreCluster(cluster, backup, backup.manifest.contents));
    rig.run(deleteStream(ports, "s"));
    rig.pass(20 * second);
    rig.run(claimCluster(cluster, backup.manifest, backup.manifest.contents));
    rig.run(ports.store.create("s"));
    expect(restore).to.throw("a client has created stream s in /ns");
    expect(rig.run(ports.store.read("s")).segments.last).to.equal(0);
    rig.run(deleteStream(ports, "s"));
    restore();
    expect(one.positions()).to.deep.equal(positions);
  });

  it("is not restored to a bookie that has ceased to be writable since it was picked", () => {
    const one = new BackedUp();
    const positions = one.write(8);
    one.backUp();
    const { bookies } = one.cluster.context;
    const pick = bookies.pick.bind(bookies);
    bookies.pick = function* (...given) {
      bookies.pick = pick;
      return (yield* pick(...given)).with(0, "departed:3181");
    };
    const sendRequest = bookies.sendRequest.bind(bookies);
    const contacted = new Set();
    bookies.sendRequest = (bookie, ...rest) => contacted.add(bookie) && sendRequest(bookie, ...rest);
    one.restore();
    expect(bookies.pick).to.equal(pick);
    expect([...contacted]).not.to.include("departed:3181");
    expect(one.positions()).to.deep.equal(positions);
  });

  it("does not take a stream for restored because Apache's writer has created its lock", () => {
    const one = new BackedUp();
    const { rig } = one;
    const { store, metadata } = one.ports;
    one.write(8);
    const { all } = rig.run(store.read("s"));
    const restore = () => rig.run(store.restore("t", { lastSegment: 2, lastTxid: 8n }, all));
    const multi = metadata.multi.bind(metadata);
    metadata.multi = (operations, done) =>
      operations[0].path.includes("logrecs")
        ? one.ports.clock.soon(() => done(new MetadataFault("not-authorised", "")))
        : multi(operations, done);
    expect(restore).to.throw(MetadataFault);
    metadata.multi = multi;
    rig.run(
      wait((done) => metadata.create(`${store.pathOf("t")}/lock`, new Uint8Array(0), "persistent", done)),
    );
    expect(restore()).to.equal(false);
  });

  it("restores a stream that cannot be locked until it is complete, and is not changed afterwards", () => {
    const one = new BackedUp();
    const { rig } = one;
    const { store, metadata } = one.ports;
    one.write(8);
    const { all } = rig.run(store.read("s"));
    const restore = (segments) => rig.run(store.restore("t", { lastSegment: 2, lastTxid: 8n }, segments));
    const multi = metadata.multi.bind(metadata);
    metadata.multi = (operations, done) =>
      operations[0].path.includes("logrecs")
        ? one.ports.clock.soon(() => done(new MetadataFault("not-authorised", "")))
        : multi(operations, done);
    expect(() => restore(all)).to.throw(MetadataFault);
    expect(rig.run(store.isAbsent(`${store.pathOf("t")}/lock`))).to.equal(true);
    metadata.multi = multi;
    expect(restore(all)).to.equal(true);
    expect(rig.run(store.isLocked("t"))).to.equal(false);
    rig.run(store.forget("t", all[0]));
    expect(restore(all)).to.equal(true);
    expect(rig.run(store.read("t")).all).to.deep.equal(all.slice(1));
  });

  it("retries a step beyond the timeout only while it gets further", () => {
    const { rig, cluster } = new BackedUp();
    const attempts = (positions) =>
      untilAvailable(cluster, function* (reached) {
        yield* pause(cluster.context.clock, 30 * second);
        if (positions.length === 0) return "done";
        reached(positions.shift());
        throw new LedgerFault("bookies-unavailable", "down");
      });
    expect(rig.run(attempts([1, 2]))).to.equal("done");
    expect(() => rig.run(attempts([1, 1]))).to.throw("down");
  });

  it("starts another id counter in each restore", () => {
    const one = new BackedUp();
    one.backUp();
    const counters = [0, 1].map(() => {
      one.restore();
      return one.rig.run(one.cluster.context.store.newId()) >> 32n;
    });
    expect(new Set([0n, ...counters]).size).to.equal(3);
  });
});
