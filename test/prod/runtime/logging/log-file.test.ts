import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { LogFile } from "#prod/runtime/logging/log-file";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

describe("a node's log file", () => {
  const file = path.join(temporaryDirectory("log", "test"), "n0.log");
  const text = (name = file): string => fs.readFileSync(name, "utf8");

  it("is untouched until it is opened, and then receives the earlier lines", () => {
    fs.writeFileSync(file, "of another\n");
    const log = new LogFile(file);
    log.write("early\n");
    expect(text()).to.equal("of another\n");
    log.open();
    log.write("late\n");
    expect(text()).to.equal("of another\nearly\nlate\n");
  });

  it("never grows beyond its limit, and one old one is kept", () => {
    const log = new LogFile(file, 20);
    log.open();
    for (let line = 0; line < 10; line++) log.write(`line ${line} of ten\n`);
    expect([text(`${file}.1`), text()]).to.deep.equal(["line 8 of ten\n", "line 9 of ten\n"]);
    expect(fs.readdirSync(path.dirname(file))).to.have.members(["n0.log", "n0.log.1"]);
  });

  it("recovers after a rotation that failed for lack of disk space", () => {
    const log = new LogFile(file, 10);
    log.open();
    log.write("of the old one\n");
    // The old file was renamed, but no new one was created.
    fs.renameSync(file, `${file}.1`);
    log.write("of the new one\n");
    expect([text(`${file}.1`), text()]).to.deep.equal(["of the old one\n", "of the new one\n"]);
  });

  it("continues in a new file of the same name after it was moved away", () => {
    const log = new LogFile(file, 20);
    log.reopen();
    log.write("before\n");
    log.open();
    fs.renameSync(file, `${file}.old`);
    log.write("under way\n");
    log.reopen();
    log.write("0123456789012\n");
    expect([text(`${file}.old`), text()]).to.deep.equal(["before\nunder way\n", "0123456789012\n"]);
    fs.rmSync(path.dirname(file), { recursive: true });
    log.reopen();
    log.write("nowhere\n");
  });

  it("does not stop its node when writes fail", () => {
    const log = new LogFile(file, 10);
    log.open();
    fs.rmSync(path.dirname(file), { recursive: true });
    log.write("0123456789");
    log.write("0123456789");
  });
});
