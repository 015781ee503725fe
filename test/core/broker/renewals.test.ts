import { expect } from "chai";
import { LogError } from "#core/base/errors";
import { Renewals } from "#core/broker/client/renewals";
import { promisedTask } from "#prod/platform/process/promised";

const second = 1_000;
const minute = 60 * second;

describe("messages that push consumers are processing", () => {
  /** A message, and the duration of each renewal requested from the broker. */
  const message = (client: string, answer = true) => {
    const asked: number[] = [];
    const hold = (ms: number, _parking, done): void => {
      asked.push(ms);
      queueMicrotask(() => done(undefined, answer));
    };
    return { asked, held: { client, receipt: `${client} g 0:0:1`, hold } };
  };
  const pass = async (renewals: Renewals, from: number, to: number): Promise<void> => {
    for (let now = from; now <= to; now += 5 * second) {
      renewals.renewDue(now);
      await Promise.resolve();
    }
  };

  it("stay with a consumer while it is processing them, but not forever", async () => {
    const renewals = new Renewals();
    const { asked, held } = message("a");
    renewals.connected("a");
    renewals.add(held, 0);
    await pass(renewals, 0, 25 * second);
    expect(asked, "not yet").to.deep.equal([]);
    await pass(renewals, 30 * second, 5 * minute);
    expect(asked).to.deep.equal(new Array(10).fill(minute));
    await pass(renewals, 5 * minute, 181 * minute);
    expect(asked.at(-1), "it is stuck").to.equal(second);
    const { length } = asked;
    await pass(renewals, 181 * minute, 200 * minute);
    expect(asked).to.have.length(length);
  });

  it("are no longer renewed once the consumer reports a result, or another consumer has them", async () => {
    const renewals = new Renewals();
    const [done, lost] = [message("a"), message("b", false)];
    for (const { held } of [done, lost]) {
      renewals.connected(held.client);
      renewals.add(held, 0);
    }
    await promisedTask(renewals.end(done.held.receipt));
    await pass(renewals, 0, 5 * minute);
    expect([done.asked, lost.asked]).to.deep.equal([[], [minute]]);
  });

  it("are released if the consumer repeats their receive call, also while that call is in flight", async () => {
    const renewals = new Renewals();
    const [lost, late, received] = ["lost", "late", "received"].map((receipt) => {
      const { asked, held } = message("a");
      return { asked, held: { ...held, receipt } };
    });
    renewals.connected("a");
    renewals.add(lost.held, 0, renewals.begin("a", "id", 0));
    const inFlight = renewals.begin("a", "id", 0);
    const last = renewals.begin("a", "id", 0);
    renewals.add(late.held, 0, inFlight);
    renewals.add(received.held, 0, last);
    renewals.begin("a", "another id", 0);
    await pass(renewals, 0, 30 * second);
    expect([lost.asked, late.asked, received.asked]).to.deep.equal([[second], [second], [minute]]);
  });

  it("are renewed again after a renewal has failed", async () => {
    const renewals = new Renewals();
    let calls = 0;
    const hold = (_ms, _parking, done) =>
      queueMicrotask(() => done(calls++ > 0 ? undefined : new LogError("unavailable", "no leader"), true));
    renewals.connected("a");
    renewals.add({ ...message("a").held, hold }, 0);
    await pass(renewals, 0, 55 * second);
    expect(calls).to.equal(2);
  });

  it("are parked for the rest of their three hours by a stopping proxy, also if they arrive later", async () => {
    const renewals = new Renewals();
    const [early, late] = ["a", "b"].map((client) => message(client));
    for (const client of ["a", "b"]) renewals.connected(client);
    renewals.add(early.held, 0);
    await promisedTask(renewals.park(() => 20 * second));
    renewals.add(late.held, 21 * second);
    expect(renewals.isBusy).to.equal(true);
    await pass(renewals, 21 * second, 5 * minute);
    expect([early.asked, late.asked]).to.deep.equal([[180 * minute - 20 * second], [180 * minute]]);
  });

  it("are adopted with their age, unless they were settled meanwhile or their response was lost", async () => {
    const renewals = new Renewals();
    const [kept, failed, lost] = ["kept", "failed", "lost"].map((receipt) => {
      const { asked, held } = message("a");
      return { asked, parked: { ...held, receipt, attemptId: receipt, remainingMs: 40 * second } };
    });
    renewals.connected("a");
    renewals.begin("a", "lost", 0);
    const fetch = (done) =>
      queueMicrotask(() =>
        done(
          undefined,
          [kept, failed, lost].map(({ parked }) => parked),
        ),
      );
    await Promise.all([
      promisedTask(renewals.adopt({ client: "a", subscription: "s" }, fetch, () => 0)),
      promisedTask(renewals.end("failed")),
    ]);
    await pass(renewals, 0, 5 * minute);
    expect([kept.asked, failed.asked, lost.asked]).to.deep.equal([[minute, minute, second], [], [second]]);
  });

  it("are redelivered soon after their consumer has left, but not if it merely reconnects", async () => {
    const renewals = new Renewals();
    const [stays, goes, ends] = ["stays", "goes", "ends"].map((client) => message(client));
    for (const one of [stays, goes, ends]) {
      renewals.connected(one?.held.client ?? "");
      if (one !== undefined) renewals.add(one.held, 0);
    }
    renewals.disconnected("stays", second);
    renewals.disconnected("goes", second);
    renewals.connected("stays");
    renewals.terminated("ends");
    expect(ends?.asked).to.deep.equal([second]);
    await pass(renewals, 0, 25 * second);
    expect([stays?.asked, goes?.asked]).to.deep.equal([[], [second]]);
  });
});
