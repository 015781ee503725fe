import { expect } from "chai";
import { second } from "#core/base/units";
import { majorityWithin } from "#sim/models/log/checker/liveness/majority-makes-progress";
import { Recorder } from "#sim/models/log/workload/recorder";
import { group, nodeOf, Trace } from "../trace-builder.ts";

const begun = 60 * second;
const due = begun + majorityWithin;

/**
 * Two clients that both append and read. `served` selects which kinds of the second client's calls get a
 * response.
 */
function asked(served: { readonly appends: boolean; readonly reads: boolean }): Recorder {
  const recorder = new Recorder(group);
  for (const client of [1, 2]) {
    const append = recorder.append(client, begun + client, [client]);
    if (client === 1 || served.appends) recorder.appended(append, begun + second, [client]);
    const read = recorder.readIndex(client, begun + client);
    if (client === 1 || served.reads) recorder.confirmed(read, begun + second, 5);
  }
  return recorder;
}

function judged(history: Recorder, takesAppends = true): Trace {
  const trace = new Trace();
  trace.checkers.majority.begins(begun, { missing: [nodeOf(2)], takesAppends, isLong: true });
  trace.checkers.majority.overdue(due, [history]);
  return trace;
}

describe("majority-makes-progress", () => {
  it("ends once every client has had a response, and not before two seconds", () => {
    const { majority } = new Trace().checkers;
    const all = asked({ appends: true, reads: true });
    majority.begins(begun, { missing: [nodeOf(2)], takesAppends: true, isLong: false });
    expect(majority.isOver(begun + second, [all])).to.equal(false);
    expect(majority.isOver(begun + 3 * second, [all])).to.equal(true);
    expect(majority.isOver(begun + 3 * second, [asked({ appends: false, reads: true })])).to.equal(false);
    expect(judged(all).violation).to.equal(undefined);
  });

  it("fails when one client's appends or reads do not succeed while another's do", () => {
    const append = judged(asked({ appends: false, reads: true }));
    expect(append.violation).to.include({ checker: "majority-makes-progress", kind: "liveness" });
    expect(append.violation?.message).to.contain("no append of client 2");
    expect(judged(asked({ appends: true, reads: false })).violation?.message).to.contain(
      "no linearizable read of client 2",
    );
  });

  it("fails when no client's calls succeed, and requires only reads when no node may accept appends", () => {
    expect(judged(new Recorder(group)).violation?.message).to.contain(`no append on ${group} succeeded`);
    expect(judged(asked({ appends: false, reads: true }), false).violation).to.equal(undefined);
    expect(judged(new Recorder(group), false).violation?.message).to.contain("no linearizable read on");
  });

  it("fails on a call that waited longer than its client's timeout for the missing node", () => {
    const history = asked({ appends: true, reads: true });
    const late = history.readIndex(1, begun + second);
    history.confirmed(late, begun + 6 * second, 5);
    expect(judged(history).violation).to.equal(undefined);
    history.readIndex(2, begun + 2 * second);
    expect(judged(history).violation?.message).to.contain("a call of client 2 (linearizable read)");
  });

  it("ignores calls that were made a moment ago", () => {
    const history = asked({ appends: true, reads: true });
    history.append(3, due - second, [3]);
    expect(judged(history).violation).to.equal(undefined);
  });
});
