import { createHash } from "node:crypto";
import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { kibibyte } from "#core/base/units";
import { bindJournal, inspectDirectories } from "#core/ledger/bookie/identity/directories";
import { defaultBookieLimits } from "#core/ledger/bookie/limits";
import { EntryStore } from "#core/ledger/bookie/store/entry-store";
import { SystemClock } from "#prod/platform/ports/clock";
import { FileDisk } from "#prod/platform/ports/disk";
import { HostRandom } from "#prod/platform/ports/random";
import { promised, promisedTask } from "#prod/platform/process/promised";
import { Turns } from "#prod/platform/process/turn";
import { formatBookie, holdsData } from "#prod/servers/bookie/cluster-tools";
import { entryOf, key } from "../../../core/ledger/bookie/bookie-rig.ts";
import { run } from "../../../e2e/support/run.ts";
import { projectRoot } from "../../../support/sources.ts";

const options = {
  ...{ journalDirectory: "journal", ledgerDirectory: "ledgers", journalName: "J", ledgerName: "L" },
  limits: { ...defaultBookieLimits, memtableBytesMax: 16 * kibibyte },
  journal: {
    ...{ segmentBytes: 64 * kibibyte, reserveBytes: 16 * kibibyte, batchBytesMax: 32 * kibibyte },
    ...{ readBytesMax: 32 * kibibyte, indexIntervalBytes: 4 * kibibyte, aheadBytes: 16 * kibibyte },
  },
};
const events = { failed: (error: Error) => expect.fail(error.message), spaceChanged: () => undefined };

/** The steps of a bookie's start that concern its disk. */
async function open(home: string, directories = {}): Promise<EntryStore> {
  const disk = new FileDisk(home, new Turns());
  const own = { ...options, ...directories };
  await promisedTask(inspectDirectories(disk, own));
  const store = await promised<EntryStore>((done) =>
    EntryStore.open(
      { disk, clock: new SystemClock(new Turns()), random: new HostRandom() },
      own,
      events,
      done,
    ),
  );
  await promisedTask(bindJournal(disk, own));
  return store;
}

const close = (store: EntryStore): Promise<void> => new Promise((resolve) => store.close(resolve));

async function write(home: string, from: number, to: number): Promise<void> {
  const store = await open(home);
  fs.writeFileSync(`${home}/ledgers/VERSION`, "cookie");
  const ledger = store.ledgers.get(1n) ?? store.create(1n, key);
  for (let id = from; id < to; id++) {
    const index = store.add(ledger, entryOf(1n, id, id - 1, "x".repeat(6_000)));
    await new Promise<void>((resolve) => store.journal.whenDurable(index, resolve));
  }
  await close(store);
}

function contents(home: string): Record<string, string> {
  const files = fs
    .readdirSync(home, { recursive: true })
    .map((name) => name.replaceAll(path.sep, "/"))
    .filter((name) => fs.statSync(`${home}/${name}`).isFile());
  const hash = (name: string): string =>
    createHash("sha1")
      .update(fs.readFileSync(`${home}/${name}`))
      .digest("hex");
  return Object.fromEntries(files.map((name) => [name, hash(name)]));
}

/** @returns how many entries are served, or the refusal. */
async function outcome(home: string, directories = {}): Promise<number | string> {
  let store: EntryStore;
  try {
    store = await open(home, directories);
  } catch (error) {
    return `${error.code}: ${error.message}`;
  }
  const ids = await promised<readonly number[]>((done) => store.entryIds(1n, done));
  await close(store);
  return ids.length;
}

describe("a bookie's directories", () => {
  let base: string;
  let copies = 0;
  const copy = (of = "full"): string => {
    const home = path.join(base, `copy${++copies}`);
    fs.cpSync(path.join(base, of), home, { recursive: true });
    return home;
  };
  const refusedUntouched = async (home: string, reason: RegExp, directories = {}): Promise<void> => {
    const before = contents(home);
    expect(await outcome(home, directories)).to.match(reason);
    expect(contents(home)).to.deep.equal(before);
  };

  before(async () => {
    base = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-bookie-"));
    await write(`${base}/full`, 0, 6);
    fs.cpSync(`${base}/full`, `${base}/early`, { recursive: true });
    await write(`${base}/full`, 6, 50);
    await write(`${base}/other`, 0, 50);
  });
  after(() => fs.rmSync(base, { recursive: true, force: true }));

  it("serve every entry, or are refused with every entry log in place, whichever file is lost", async () => {
    const names = Object.keys(contents(`${base}/full`));
    const refused: string[] = [];
    for (const name of names) {
      const home = copy();
      fs.rmSync(`${home}/${name}`);
      const before = contents(`${home}/ledgers`);
      const result = await outcome(home);
      if (result === 50) continue;
      refused.push(name);
      expect(result, name).to.match(/^(damaged|wrong-directory): /);
      expect(contents(`${home}/ledgers`), name).to.deep.equal(before);
    }
    expect(refused).to.include.members([
      "ledgers/checkpoint",
      "ledgers/VERSION",
      "ledgers/entries-0000000000",
      "journal/meta",
    ]);
  });

  it("are refused untouched without their checkpoint, or with an old one", async () => {
    const [lost, old] = [copy(), copy()];
    fs.rmSync(`${lost}/ledgers/checkpoint`);
    await refusedUntouched(lost, /^damaged: the file "checkpoint" is missing/);
    fs.copyFileSync(`${base}/early/ledgers/checkpoint`, `${old}/ledgers/checkpoint`);
    await refusedUntouched(old, /^damaged: the file "checkpoint" is older/);
  });

  it("are salvaged by bkshell without their checkpoint, but only if it is forced @slow", async function () {
    this.timeout(60_000);
    const home = copy();
    const lines = [
      `journalDirectory=${home}/journal`,
      `ledgerDirectories=${home}/ledgers`,
      "advertisedAddress=127.0.0.1",
    ];
    fs.writeFileSync(`${home}/bookie.conf`, lines.join("\n"));
    fs.rmSync(`${home}/ledgers/checkpoint`);
    const command = [
      path.join(projectRoot, "dist/cli/dlog.js"),
      "bkshell",
      "-conf",
      `${home}/bookie.conf`,
      "salvage",
    ];
    const dry = await run(process.execPath, command);
    expect(dry.code, String(dry.stderr)).to.equal(1);
    expect(String(dry.stdout)).to.include("checkpoint: it is missing");
    expect(await outcome(home)).to.match(/^damaged/);
    const forced = await run(process.execPath, [...command, "-f", "-json"]);
    expect(JSON.parse(String(forced.stdout))).to.include({ changed: true, ledgers: 1, ledgersWithoutKey: 1 });
    expect(await outcome(home)).to.equal(50);
  });

  it("need no checkpoint while the journal is complete, as after a crash during the first one", async () => {
    const home = copy("early");
    fs.rmSync(`${home}/ledgers/checkpoint`);
    expect(await outcome(home)).to.equal(6);
  });

  it("are refused with no journal, an old one, or that of another bookie", async () => {
    const withJournal = (of?: string): string => {
      const home = copy();
      fs.rmSync(`${home}/journal`, { recursive: true });
      if (of !== undefined) fs.cpSync(`${base}/${of}/journal`, `${home}/journal`, { recursive: true });
      return home;
    };
    await refusedUntouched(withJournal(), /there is no journal in J/);
    await refusedUntouched(withJournal("other"), /the journal in J does not belong to the ledgers in L/);
    const old = withJournal("early");
    expect(await outcome(old)).to.match(/^damaged: .*one of them is an old copy/);
    expect(contents(`${old}/ledgers`)).to.deep.equal(contents(`${base}/full/ledgers`));
  });

  it("are refused untouched when the two settings are exchanged", async () => {
    await refusedUntouched(copy(), /swapped/, { journalDirectory: "ledgers", ledgerDirectory: "journal" });
  });

  for (const file of [
    "ledgers/current/VERSION",
    "journal/current/18c4f.txn",
    "ledgers/current/0.log",
    "ledgers/lastId",
  ])
    it(`are refused untouched with Apache BookKeeper's ${file}`, async () => {
      const [empty, used] = [`${base}/copy${++copies}`, copy()];
      for (const home of [empty, used]) {
        fs.mkdirSync(path.dirname(`${home}/${file}`), { recursive: true });
        fs.writeFileSync(`${home}/${file}`, "4\n");
        await refusedUntouched(home, /^wrong-directory: .* holds files of Apache BookKeeper/);
      }
    });

  it("keep unrelated files, through a start and through bookieformat", async () => {
    const home = copy();
    const unrelated = [
      "ledgers/lost+found/#12",
      "ledgers/entries-backup.tar",
      "ledgers/b1.log",
      "journal/notes.txt",
    ];
    fs.mkdirSync(`${home}/ledgers/lost+found`);
    for (const name of unrelated) fs.writeFileSync(`${home}/${name}`, "mine");
    expect(await outcome(home)).to.equal(50);
    const settings = {
      journalDirectory: `${home}/journal`,
      ledgerDirectory: `${home}/ledgers`,
      extraLedgerDirectories: [],
    };
    expect(holdsData(settings)).to.equal(true);
    await formatBookie(settings);
    expect(Object.keys(contents(home))).to.have.members(unrelated);
    expect(holdsData(settings)).to.equal(false);
  });
});
