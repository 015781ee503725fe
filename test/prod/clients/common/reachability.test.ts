import { expect } from "chai";
import { nodeId } from "#core/base/brand";
import { LogError } from "#core/base/errors";
import { unknownOutcome } from "#core/client/appender";
import type { ConnectionEvents } from "#core/io/network";
import { Reachability } from "#prod/clients/common/reachability";

const peers = [0, 1, 2].map((at) => ({ node: nodeId(`n${at}`), address: `host:${at}` }));
const refused = new LogError("unavailable", "n2 at host:2: connection refused");
const late = new LogError("timeout", "no answer in time; last: unavailable: ...", { cause: refused });

describe("a client's view of node reachability", () => {
  let now: number;
  let reach: Reachability;
  let dialled: Map<string, ConnectionEvents>;

  beforeEach(() => {
    now = 100;
    dialled = new Map();
    reach = new Reachability(() => peers, { monotonic: () => now });
    const network = reach.watch({
      listen: () => ({ close: () => undefined }),
      connect: (address, _service, events) => {
        dialled.set(address, events);
        return { send: () => true, queuedBytes: () => 0, close: () => undefined };
      },
    });
    const events = { opened: () => undefined, frame: () => undefined, drained: () => undefined };
    for (const { address } of peers)
      network.connect(address, "client", { ...events, closed: () => undefined });
  });

  const answers = (...nodes: number[]): void => {
    for (const at of nodes) dialled.get(`host:${at}`)?.frame(new Uint8Array());
  };
  const refuse = (...nodes: number[]): void => {
    for (const at of nodes) dialled.get(`host:${at}`)?.closed("refused");
  };
  const causeOf = (error: LogError): string | undefined => (error.cause as LogError | undefined)?.code;

  it("keeps the error's cause when every node is down", () => {
    refuse(0, 1, 2);
    expect(reach.explain(late, 0)).to.equal(late);
    expect(reach.anyHeard).to.equal(false);
  });

  it("reports no quorum when one node responds and two are down, whichever failed last", () => {
    answers(0);
    refuse(1, 2);
    const error = reach.explain(late, 50);
    expect([error.code, error.retry, causeOf(error)]).to.deep.equal(["timeout", "later", "no-quorum"]);
    expect(error.message).to.contain(
      "a majority of the 3 nodes is not responding (n0 responded, n1, n2 did not)",
    );
    expect(reach.anyHeard).to.equal(true);
  });

  it("also reports no quorum for a call whose outcome is unknown, which stays unknown", () => {
    answers(0);
    refuse(1, 2);
    for (const timeout of [late, new LogError("timeout", "no answer in time")]) {
      const error = reach.explain(unknownOutcome(timeout.message, timeout), 50);
      expect(error).to.include({
        code: "outcome-unknown",
        retry: "unknown",
        message:
          "the append may or may not be in the log: timed out: a majority of the 3 nodes is not responding (n0 responded, n1, n2 did not)",
      });
      expect([causeOf(error), causeOf(error.cause as LogError)]).to.deep.equal(["timeout", "no-quorum"]);
    }
  });

  it("names the nodes that a call with an unknown outcome was waiting for", () => {
    answers(0, 1);
    const timeout = new LogError("timeout", "no answer in time");
    expect(reach.explain(unknownOutcome(timeout.message, timeout), 50).message).to.equal(
      "the append may or may not be in the log: no answer in time from the log at host:2",
    );
  });

  it("does not count nodes that disconnected before an append succeeded, until they fail again", () => {
    refuse(1, 2);
    now = 200;
    reach.noteCommit();
    answers(0);
    expect(causeOf(reach.explain(late, 200))).to.equal(undefined);
    now = 300;
    refuse(1, 2);
    expect(causeOf(reach.explain(late, 200))).to.equal("no-quorum");
  });

  it("does not blame a dead minority", () => {
    answers(0, 1);
    refuse(2);
    const error = reach.explain(late, 50);
    expect([error.code, causeOf(error)]).to.deep.equal(["timeout", undefined]);
  });

  it("draws no conclusion about nodes whose connection attempts have not finished", () => {
    refuse(0, 1);
    expect(causeOf(reach.explain(late, 50))).to.equal(undefined);
  });

  it("considers only the target node when no other could answer", () => {
    refuse(2);
    expect(reach.explain(late, 0, "n2")).to.equal(late);
    expect(causeOf(reach.explain(late, 0, "n1"))).to.equal(undefined);
    answers(2);
    expect(causeOf(reach.explain(late, 0, "n2"))).to.equal(undefined);
  });

  it("counts responses received during the call", () => {
    answers(0, 1, 2);
    refuse(0, 1, 2);
    now = 200;
    expect(reach.explain(late, 150)).to.equal(late);
    expect(causeOf(reach.explain(late, 100))).to.equal(undefined);
  });

  it("leaves other errors unchanged", () => {
    refuse(0, 1, 2);
    const other = new LogError("not-leader", "n1 leads");
    expect(reach.explain(other, 0)).to.equal(other);
  });
});
