import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { TestLog } from "#soak/storage/log-script";
import { makeLog, options } from "./corrupt-log.ts";

describe("a log that is closed with more reads pending than can run concurrently", () => {
  it("completes each of them once", () => {
    const { disk, all } = makeLog();
    const log = new TestLog(disk, options);
    const answers = Array.from({ length: 40 }, () => [] as string[]);
    answers.forEach((reported, n) => {
      log.store.read(n % all.length, { last: Number.MAX_SAFE_INTEGER, bytesMax: 1 }, (error) => {
        reported.push(error instanceof LogError ? error.code : "read");
      });
    });
    log.store.close(() => undefined);
    log.disk.run();
    for (const reported of answers) expect(reported).to.have.length(1);
    expect(answers.flat()).to.include.members(["read", "stopping"]);
  });
});
