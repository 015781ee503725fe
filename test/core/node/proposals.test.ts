import { expect } from "chai";
import * as fc from "fast-check";
import { bodyOf, type Entry, emptyLogEnd, encodeEntries, endOf, recordOverheadBytes } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import { Admission } from "#core/commitlog/admission";
import { defaultCommitLogLimits } from "#core/commitlog/limits";
import { SessionTable } from "#core/commitlog/session-table";
import { Proposals, type Proposer } from "#core/node/proposals";

describe("pending appends", () => {
  it("must fit together on a nearly full disk, not just individually", () => {
    const answers: string[] = [];
    const proposals = new Proposals(
      { pendingAppendsMax: 10, pendingAppendBytesMax: 10_000 },
      leaderWith(1_000),
    );
    const submit = (bodyBytes: number): void => {
      const bodies = [new Uint8Array(bodyBytes)];
      proposals.submit({ session: 1, firstSequence: 1, bodies }, (error) =>
        answers.push(error instanceof LogError ? error.code : "appended"),
      );
    };
    submit(500 - recordOverheadBytes);
    submit(500 - recordOverheadBytes);
    submit(0);
    expect(answers).to.deep.equal(["disk-full"]);
    expect(proposals.inFlight).to.equal(2);
    // The waiting appends were never proposed, so the next leader's appends have all the space again.
    proposals.abandon("not-leader");
    expect(answers).to.deep.equal(["disk-full", "not-leader", "not-leader"]);
    submit(1_000 - recordOverheadBytes);
    expect(answers).to.have.lengthOf(3);
  });

  it("are rejected permanently if they could never fit into the queue, and temporarily otherwise", () => {
    const answers: string[] = [];
    const proposals = new Proposals({ pendingAppendsMax: 10, pendingAppendBytesMax: 100 }, leaderWith(1_000));
    for (const sizes of [[101], [50, 51], [100], [1], [101]]) {
      const bodies = sizes.map((size) => new Uint8Array(size));
      proposals.submit({ session: 0, firstSequence: 0, bodies }, (error) => answers.push(error.code));
    }
    expect(answers).to.deep.equal(["entry-too-large", "batch-too-large", "pending-full", "entry-too-large"]);
    expect(proposals.inFlight).to.equal(1);
  });

  it("that wait for their leader are rejected if its disk has filled up meanwhile", () => {
    const answers: string[] = [];
    let room = 1_000;
    let ready = false;
    const contents = [{ kind: "data", body: new Uint8Array(100), session: 1, sequence: 1 }] as const;
    const admission = { admit: () => ({ kind: "admitted", known: [], contents }) } as unknown as Admission;
    const proposals = new Proposals(
      { pendingAppendsMax: 10, pendingAppendBytesMax: 10_000 },
      {
        ...leaderWith(0),
        get admission() {
          return ready ? admission : undefined;
        },
        refusal: (bytes) => (bytes > room ? new LogError("disk-full", "no room") : undefined),
        sendProposed: () => undefined,
      },
    );
    proposals.submit({ session: 1, firstSequence: 1, bodies: [new Uint8Array(100)] }, (error) =>
      answers.push(error instanceof LogError ? error.code : "appended"),
    );
    proposals.flush();
    expect(answers).to.deep.equal([]);
    room = 0;
    ready = true;
    proposals.flush();
    expect(answers).to.deep.equal(["disk-full"]);
    expect(proposals.inFlight).to.equal(0);
  });

  it("outside a session share a proposal, up to a limit in entries and one in bytes", () => {
    const appendsOf = (count, bytes) => Array.from({ length: count }, () => [new Uint8Array(bytes)]);
    expect(propose(appendsOf(600, 1)).proposalSizes).to.deep.equal([512, 88]);
    expect(propose(appendsOf(5, 200_000)).proposalSizes).to.deep.equal([2, 2, 1]);
  });

  it("get the same results and log together as one by one, also if some are refused", async () => {
    const appends = fc.array(fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 4 }), { maxLength: 12 });
    const limits = fc.record({
      appendEntriesMax: fc.integer({ min: 1, max: 30 }),
      entryBodyBytesMax: fc.integer({ min: 8, max: 14 }),
      logEntriesMax: fc.integer({ min: 0, max: 30 }),
    });
    await fc.assert(
      fc.property(appends, limits, (appends, limits) => {
        const together = propose(appends, limits);
        const oneByOne = propose(appends, { ...limits, flushesEach: true });
        expect(together.results).to.have.lengthOf(appends.length);
        expect(together.results).to.deep.equal(oneByOne.results);
        expect(together.bodies).to.deep.equal(oneByOne.bodies);
        for (const [at, result] of together.results.entries())
          if (Array.isArray(result))
            expect(result.map((index) => together.bodies[index])).to.deep.equal(appends[at]);
      }),
    );
  });
});

/** Appends outside a session, and commits them. Raft rejects what would exceed `logEntriesMax`. */
function propose(appends, { logEntriesMax = Number.POSITIVE_INFINITY, flushesEach = false, ...given } = {}) {
  const limits = { ...defaultCommitLogLimits, ...given };
  const log: Entry[] = [];
  const proposalSizes: number[] = [];
  const results: (readonly number[] | string)[] = [];
  const proposals = new Proposals(
    { pendingAppendsMax: 1_000, pendingAppendBytesMax: 10_000_000 },
    {
      ...leaderWith(Number.POSITIVE_INFINITY),
      admission: new Admission(new SessionTable(limits), -1, limits),
      propose: (request, contents) => {
        if (log.length + contents.length > logEntriesMax) return proposals.refused(request, "pending-full");
        const entries = encodeEntries(log.length === 0 ? emptyLogEnd : endOf(log.at(-1)), 1, contents);
        log.push(...entries);
        proposalSizes.push(entries.length);
        proposals.proposed(request, entries);
      },
      sendProposed: () => undefined,
      termAt: () => 1,
      outcomesOf: () => undefined,
    },
  );
  for (const [at, bodies] of appends.entries()) {
    proposals.submit({ session: 0, firstSequence: 0, bodies }, (error, appended) => {
      results[at] = error?.code ?? appended.indexes;
    });
    if (flushesEach) proposals.flush();
  }
  proposals.flush();
  proposals.applied(log.length - 1);
  expect(proposals.inFlight).to.equal(0);
  return { results, proposalSizes, bodies: log.map(bodyOf) };
}

/** A leader that is not ready yet, with `room` bytes of space for records. */
function leaderWith(room: number): Proposer {
  const unused = (): never => {
    throw new Error("nothing is proposed yet");
  };
  return {
    admission: undefined,
    appliedIndex: -1,
    refusal: (bytes) => (bytes > room ? new LogError("disk-full", "no room") : undefined),
    flushSoon: () => undefined,
    propose: unused,
    sendProposed: unused,
    termAt: unused,
    outcomesOf: unused,
    duplicate: unused,
    backlog: () => undefined,
  };
}
