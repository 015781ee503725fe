import { expect } from "chai";
import type { Done } from "#core/base/task";
import type { DiskFile } from "#core/io/disk";
import { CrashTally, crashScript } from "#soak/crash/enumerate";
import type { CrashScript } from "#soak/crash/scripts";
import { shortScripts, shortSettings } from "#soak/crash-states";
import { MemoryDisk } from "#soak/storage/memory-disk";

/** Reports a file as synced without syncing it. */
class LazyDisk extends MemoryDisk {
  override open(path: string, mode: "existing" | "new", done: Done<DiskFile>): void {
    super.open(path, mode, (error, file) => {
      if (error !== undefined) return done(error, file);
      done(undefined, {
        ...file,
        sync: (synced) => file.size((failed) => synced(failed, undefined)),
      });
    });
  }
}

function explore(script: CrashScript): CrashTally {
  const tally = new CrashTally();
  for (const _ of crashScript(script, shortSettings, tally));
  return tally;
}

describe("crash states, the short form of the soak @slow", () => {
  for (const kind of [
    "append",
    "roll",
    "truncation",
    "term change",
    "combined",
    "segment used again",
    "within one used again",
  ] as const) {
    it(`of each ${kind} open with everything acknowledged`, () => {
      const tallies = shortScripts.filter((script) => script.kind === kind).map(explore);
      expect(tallies.flatMap((tally) => tally.failures)).to.deep.equal([]);
      const opened = tallies.reduce((sum, tally) => sum + tally.opened, 0);
      expect(opened).to.be.greaterThan(kind === "term change" ? 30 : 100);
    });
  }

  it("fail on a disk that does not sync, and report where", () => {
    const script = shortScripts.find(({ name }) => name === "an append of 400 bytes behind others");
    expect(script).to.not.equal(undefined);
    const [failure] = explore({ ...(script as CrashScript), disk: () => new LazyDisk() }).failures;
    expect(failure).to.include({ script: script?.name, order: "oldest first" });
    expect(failure?.what).to.be.a("string");
  });
});
