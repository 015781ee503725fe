import { expect } from "chai";
import { recordOverheadBytes } from "#core/base/entry";
import { LogError } from "#core/base/errors";
import type { Admission } from "#core/commitlog/admission";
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
});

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
