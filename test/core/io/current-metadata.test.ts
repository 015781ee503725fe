import { expect } from "chai";
import { runTask } from "#core/base/task";
import { isAbsent } from "#core/io/current-metadata";
import { MetadataFault } from "#core/io/metadata";

/** A port whose server shows the only znode after a sync. Each test completes the syncs. */
function lagging() {
  const port = {
    isSynced: false,
    faults: [] as MetadataFault[],
    syncs: [] as (() => void)[],
    retryWindow: () => () => false,
    sync: (_path, done) =>
      port.syncs.push(() => {
        port.isSynced = true;
        done(undefined);
      }),
    exists: (_path, done) => {
      const fault = port.faults.shift();
      if (fault !== undefined) port.isSynced = false;
      done(fault, port.isSynced ? { version: 0 } : undefined);
    },
  };
  const results: unknown[] = [];
  const ask = () => runTask(isAbsent(port, "/a"), (error, value) => results.push(error ?? value));
  return { port, results, ask };
}

describe("the absence of a znode", () => {
  it("is concluded only after a sync that began after the call, which concurrent callers share", () => {
    const { port, results, ask } = lagging();
    for (let n = 0; n < 3; n++) ask();
    port.syncs[0]();
    expect(results).to.deep.equal([false]);
    port.syncs[1]();
    expect([results, port.syncs.length]).to.deep.equal([[false, false, false], 2]);
  });

  it("needs another sync in a new session, whose server may lag again", () => {
    const { port, results, ask } = lagging();
    port.faults.push(new MetadataFault("session-expired", "/a"));
    ask();
    port.syncs[0]();
    port.syncs[1]();
    expect(results).to.deep.equal([false]);
  });
});
