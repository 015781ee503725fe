import { expect } from "chai";
import type { NodeId } from "#core/base/brand";
import type { Application } from "#core/commitlog/application";
import { AppliedCommands } from "#sim/models/log/program/applied";

/** Keeps the bodies of its commands. */
function bodies(): Application & { kept: Uint8Array[] } {
  const program: Application & { kept: Uint8Array[] } = {
    kept: [],
    apply({ body }) {
      program.kept.push(body.slice());
      return body;
    },
    *snapshot() {
      yield* [...program.kept];
    },
    restore(chunks) {
      program.kept = [...chunks];
    },
  };
  return program;
}

describe("a monitored program", () => {
  it("is credited with the commands in its snapshot, and receives only its own part of it", () => {
    const commands = new AppliedCommands({ fail: ({ message }) => expect.fail(message) } as never);
    const [first, second] = ["n0", "n1"] as NodeId[];
    const before = commands.watch(first as NodeId, bodies());
    const apply = (index: number): Uint8Array => before.apply({ index, term: 1, body: Uint8Array.of(index) });
    apply(4);
    apply(7);
    const snapshot = before.snapshot();
    const chunks = [snapshot.next().value as Uint8Array];
    apply(8);
    for (let next = snapshot.next(); next.done !== true; next = snapshot.next()) chunks.push(next.value);
    const program = bodies();
    commands.watch(second as NodeId, program).restore(chunks);
    expect(commands.running.get(second as NodeId)?.lastIndex).to.equal(7);
    expect(program.kept.map(([byte]) => byte)).to.deep.equal([4, 7]);
  });

  it("must finish one snapshot before it starts the next", () => {
    const found: string[] = [];
    const commands = new AppliedCommands({ fail: ({ checker }) => void found.push(checker) });
    const program = commands.watch("n0" as NodeId, bodies());
    Array.from(program.snapshot());
    program.snapshot().next();
    expect(found).to.eql([]);
    program.snapshot().next();
    expect(found).to.eql(["one-snapshot-at-a-time"]);
  });
});
