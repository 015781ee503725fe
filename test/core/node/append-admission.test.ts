import { expect } from "chai";
import { kibibyte } from "#core/base/units";
import { AppendAdmission } from "#core/node/append-admission";

/** A leader whose appends commit only when the test says so. Each fills the initial window. */
function stalledLeader() {
  const [turns, started, results] = [[], [], []];
  const admission = new AppendAdmission({
    clock: { monotonic: () => started.length + results.length, soon: (fire) => turns.push(fire) },
    limits: { pendingAppendsMax: 4, pendingAppendBytesMax: 2 ** 30 },
    lastIndex: () => 0,
    submit: (batch, done) => started.push({ name: batch.name, done }),
  });
  function append(name, origin = {}) {
    const batch = { name, bodies: [new Uint8Array(256 * kibibyte)] };
    const done = (error) => results.push(`${name} ${error?.code ?? "ok"}`);
    admission.submit(batch, { source: name[0], timeout: Number.POSITIVE_INFINITY, ...origin }, done);
  }
  function commit() {
    started.at(-1).done(undefined, { indexes: [1] });
    while (turns.length > 0) turns.shift()();
  }
  return { admission, append, commit, started, results };
}

describe("a leader's admission of appends", () => {
  it("refuses a heavy client at the limit, but not one that has nothing waiting", () => {
    const { admission, append, results } = stalledLeader();
    for (const name of ["a0", "a1", "a2", "a3", "a4", "a5", "b0", "c0"]) append(name);
    expect(results).to.deep.equal(["a5 pending-full", "c0 pending-full"]);
    expect(admission.load.refusals).to.equal(2);
  });

  it("refuses no paced append at the limit, and does not count those against other clients", () => {
    const { admission, append, results } = stalledLeader();
    for (let n = 0; n < 8; n++) append(`p${n}`, { isPaced: true });
    for (const name of ["a0", "a1", "a2", "a3", "a4"]) append(name);
    expect(results.splice(0)).to.deep.equal(["a4 pending-full"]);
    // The first has started, and the others now fail.
    admission.abandon("not-leader");
    for (let n = 0; n < 8; n++) append(`a${n}`);
    expect(admission.waitingCount).to.equal(4);
  });

  it("does not propose the waiting appends of a client that has left", () => {
    const { append, commit, started, results } = stalledLeader();
    append("a0");
    append("b0", { isGone: () => true });
    append("c0");
    commit();
    expect(started.map(({ name }) => name)).to.deep.equal(["a0", "c0"]);
    expect(results).to.deep.equal(["a0 ok", "b0 cancelled"]);
  });

  it("lets an append that has waited update its bodies before it is proposed", () => {
    const { append, commit, started } = stalledLeader();
    const refreshedAt = [];
    for (const name of ["a0", "a1"]) append(name, { refresh: () => refreshedAt.push(started.length) });
    commit();
    expect(refreshedAt).to.deep.equal([1]);
  });

  it("fails the waiting appends as not stored when the leader steps down", () => {
    const { admission, append, results } = stalledLeader();
    for (const name of ["a0", "a1", "a2"]) append(name);
    admission.abandon("not-leader");
    expect(results).to.deep.equal(["a1 not-leader", "a2 not-leader"]);
  });
});
