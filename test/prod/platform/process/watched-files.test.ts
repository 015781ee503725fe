import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { WatchedFiles } from "#prod/platform/process/watched-files";
import { needsUnix } from "../../../support/skip.ts";

describe("watched files", () => {
  let file: string;
  let rejected: string;
  let watched: WatchedFiles<string>;
  beforeEach(() => {
    file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-watched-")), "file");
    fs.writeFileSync(file, "first");
    rejected = "bad";
    watched = new WatchedFiles({ file }, () => {
      const text = fs.existsSync(file) ? fs.readFileSync(file, "utf8") : rejected;
      if (text === rejected) throw new LogError("bad-configuration", "invalid");
      return text;
    });
  });
  afterEach(() => fs.rmSync(path.dirname(file), { recursive: true }));

  /** @returns the value after each poll, with `!` if the watcher was given a fault. */
  async function polled(count: number): Promise<string[]> {
    const values: string[] = [];
    const unwatch = watched.watch({ checked: (fault) => values.push(watched.current + (fault ? "!" : "")) });
    while (values.length < count) await Promise.all([watched.poll(), new Promise(setImmediate)]);
    unwatch();
    return values.slice(0, count);
  }

  it("are reloaded once they have stopped changing", async () => {
    fs.writeFileSync(file, "second");
    expect(await polled(2)).to.deep.equal(["first", "second"]);
  });

  it("report a change only if their contents differ", async () => {
    const changes: string[] = [];
    const unwatch = watched.watch({ changed: (value) => changes.push(value) });
    for (const text of ["bad", "first", "second"]) {
      fs.writeFileSync(file, text);
      await polled(3);
    }
    unwatch();
    expect(changes).to.deep.equal(["second"]);
  });

  it("keep the last valid version while they are missing or invalid, and are tried again", async () => {
    fs.rmSync(file);
    expect(await polled(2)).to.deep.equal(["first", "first!"]);
    fs.writeFileSync(file, "bad");
    expect(await polled(2)).to.deep.equal(["first!", "first!"]);
    rejected = "";
    expect(await polled(1)).to.deep.equal(["bad"]);
  });

  it("are checked at each use while nothing watches them, also behind a symbolic link", function () {
    needsUnix(this, "symbolic links");
    for (const text of ["one", "two"]) {
      fs.writeFileSync(`${file}.${text}`, text);
      fs.symlinkSync(`${file}.${text}`, `${file}.new`);
      fs.renameSync(`${file}.new`, file);
      expect(watched.current).to.equal(text);
    }
  });
});
