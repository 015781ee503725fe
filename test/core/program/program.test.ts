import { expect } from "chai";
import * as fc from "fast-check";
import { jsonOutcome, Refusal } from "#core/program/json-outcome";
import { Program } from "#core/program/program";

type Command =
  { readonly add: string; readonly text: string } | { readonly drop: string } | { readonly list: true };

/** Keeps lists under keys, and lists them in key order. */
class Lists extends Program<Command, unknown> {
  readonly lists = this.map<readonly string[]>("lists");
  readonly lengths = this.map<number>("lengths");

  check(input: unknown): Command {
    if (typeof input !== "object" || input === null) throw new Refusal("a command is an object");
    return input as Command;
  }

  execute(command: Command): unknown {
    if ("list" in command) return [...this.lists.entries()];
    if ("drop" in command) return this.lists.delete(command.drop);
    const list = [...(this.lists.get(command.add) ?? []), command.text];
    this.lists.set(command.add, list);
    const length = (this.lengths.get(command.add) ?? 0) + command.text.length;
    this.lengths.set(command.add, length);
    this.lists.delete("?");
    if (length > 40) throw new Refusal(`${command.add} is full`);
    return length;
  }
}

class Log {
  private index = 0;

  given(to: Lists, commands: readonly Command[]): unknown[] {
    return commands.map((command) => this.one(to, new TextEncoder().encode(JSON.stringify(command))));
  }

  one(to: Lists, body: Uint8Array): unknown {
    this.index += 1;
    try {
      return jsonOutcome(to.apply({ index: this.index, term: 1, body }));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return `refused: ${error.message}`;
    }
  }
}

function stateOf({ lists, lengths }: Lists): unknown {
  return { lists: [...lists], lengths: [...lengths] };
}

describe("a program with JSON commands", () => {
  const keys = fc.constantFrom("a", "b", "c", "d", "?");
  const commands = fc.array(
    fc.oneof(
      fc.record({ add: keys, text: fc.string({ minLength: 1, maxLength: 12 }) }),
      fc.record({ drop: keys }),
      fc.constant({ list: true } as const),
    ),
    { maxLength: 40 },
  );

  it("resumes from a snapshot exactly like the program that wrote it, including its key order", async () => {
    await fc.assert(
      fc.property(commands, commands, commands, (before, meanwhile, after) => {
        const first = new Lists();
        new Log().given(first, before);
        const expected = stateOf(first);
        const written = first.snapshot();
        const chunks: Uint8Array[] = [];
        // Commands continue while the snapshot is written.
        new Log().given(first, meanwhile);
        for (let next = written.next(); next.done !== true; next = written.next()) chunks.push(next.value);
        const second = new Lists();
        second.restore(chunks);
        expect(stateOf(second)).to.deep.equal(expected);
        new Log().given(second, meanwhile);
        expect(new Log().given(second, after)).to.deep.equal(new Log().given(first, after));
        expect(stateOf(second)).to.deep.equal(stateOf(first));
      }),
    );
  });

  it("is unchanged when it refuses a command", async () => {
    await fc.assert(
      fc.property(commands, (some) => {
        const lists = new Lists();
        const log = new Log();
        for (const command of some) {
          const before = new Map(lists.lists);
          const [outcome] = log.given(lists, [command]);
          if (String(outcome).startsWith("refused")) expect(new Map(lists.lists)).to.deep.equal(before);
        }
      }),
    );
  });

  it("refuses bytes that are not a command", () => {
    const log = new Log();
    const lists = new Lists();
    expect(log.one(lists, Uint8Array.of(0xff, 0x00))).to.match(/^refused: /);
    expect(log.one(lists, new TextEncoder().encode("7"))).to.equal("refused: a command is an object");
    expect(log.one(lists, new Uint8Array(0))).to.match(/^refused: /);
  });

  it("supports a value that is larger than a snapshot chunk", () => {
    const lists = new Lists();
    const long = "ä".repeat(400_000);
    lists.restore([new TextEncoder().encode(`${JSON.stringify(["lists", "a", 0, [long]])}\n`)]);
    const copy = new Lists();
    copy.restore({ [Symbol.iterator]: () => lists.snapshot() });
    expect(copy.lists.get("a")?.[0] === long).to.equal(true);
  });

  it("changes its state only in `execute`, and synchronously", () => {
    const lists = new Lists();
    expect(() => lists.lists.set("a", [])).to.throw(TypeError, "which only execute may change");
    class Late extends Lists {
      override execute(): unknown {
        return Promise.resolve(1);
      }
    }
    expect(() => new Log().given(new Late(), [{ list: true }])).to.throw(TypeError, "must not be async");
  });
});
