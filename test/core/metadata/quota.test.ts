import { expect } from "chai";
import { errors, operations } from "#core/metadata/codes";
import { multiEnd, multiHeader, setDataRequest } from "#core/metadata/records";
import { FakeClock } from "./support/fake-clock.ts";
import { InProcessLog, RawClient, serverOn } from "./support/own-log.ts";
import { TestClient } from "./support/test-client.ts";

describe("quotas", () => {
  const limits = "/zookeeper/quota/tenant/zookeeper_limits";
  const soft = "count=3,bytes=-1=;byteHardLimit=-1;countHardLimit=-1";
  const hard = "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=3";

  it("are rejected when they are hard, in order with the session's other requests, and accepted when soft", () => {
    const clock = new FakeClock(1_700_000_000_000);
    const { server, state } = serverOn(new InProcessLog(clock), clock);
    const client = new TestClient(new RawClient(server, clock));
    client.greet(10_000);
    clock.settle();
    client.session();
    client.create("/zookeeper/quota/tenant");
    client.create(limits, hard);
    client.create(limits, soft);
    client.set(limits, "count=-1,bytes=-1=;byteHardLimit=100;countHardLimit=-1");
    client.ask(operations.multi, (w) => {
      multiHeader.put(w, { type: operations.setData, done: false, err: -1 });
      setDataRequest.put(w, { path: limits, data: new TextEncoder().encode(hard), version: -1 });
      multiHeader.put(w, multiEnd);
    });
    client.create("/zookeeper_limits", hard);
    clock.settle();
    const { ok, unimplemented: refused } = errors;
    const answers = Array.from({ length: 6 }, () => client.reply().err);
    expect(answers).to.deep.equal([ok, refused, ok, refused, refused, ok]);
    expect(new TextDecoder().decode(state.tree.get(limits)?.data)).to.equal(soft);
  });
});
