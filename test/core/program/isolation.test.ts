import assert from "node:assert";
import { expect } from "chai";
import * as fc from "fast-check";
import { deepCopy } from "#core/program/deep-copy";
import { Refusal } from "#core/program/json-outcome";
import { Program } from "#core/program/program";

interface Account {
  balance: number;
  history: number[];
}

/** Executes whatever function a test gives it. */
class Bank extends Program<null, unknown> {
  readonly accounts = this.map<Account>("accounts");
  readonly notes = this.map<string>("notes");
  private step: () => unknown = () => undefined;

  check(): null {
    return null;
  }

  execute(): unknown {
    return this.step();
  }

  /** @returns the reason if the command is refused. */
  run(step: () => void, isLegacy = false): string | undefined {
    this.step = () => void step();
    const outcome = this.apply({ index: 1, term: 1, body: this.encode(null), isLegacy });
    return JSON.parse(new TextDecoder().decode(outcome)).refused;
  }

  account(name: string): Account {
    return this.accounts.get(name) as Account;
  }
}

function bankOf(...names: readonly string[]): Bank {
  const bank = new Bank();
  bank.run(() => {
    for (const name of names) bank.accounts.set(name, { balance: 100, history: [] });
  });
  return bank;
}

function restored(chunks: Iterator<Uint8Array>): Bank {
  const bank = new Bank();
  bank.restore({ [Symbol.iterator]: () => chunks });
  return bank;
}

const untouched = { balance: 100, history: [] };

describe("the state of a program", () => {
  it("does not change when a value that was read outside a command is edited", () => {
    const bank = bankOf("a");
    const [value] = bank.accounts.values();
    const [entry] = bank.accounts;
    for (const account of [bank.account("a"), value, entry?.[1]]) account?.history.push(1);
    expect(bank.account("a")).to.deep.equal(untouched);
  });

  it("undoes the edits in place, and the deletions, of a refused command", () => {
    const bank = bankOf("a", "b", "c");
    const refusal = bank.run(() => {
      bank.account("a").balance -= 500;
      bank.accounts.delete("a");
      bank.accounts.set("a", bank.account("b"));
      for (const account of bank.accounts.values()) account.history.push(1);
      bank.accounts.delete("b");
      throw new Refusal("overdrawn");
    });
    expect(refusal).to.equal("overdrawn");
    expect([...bank.accounts]).to.deep.equal(["a", "b", "c"].map((name) => [name, untouched]));
  });

  it("completes a snapshot whose keys a refused command has deleted", () => {
    const names = Array.from({ length: 3_000 }, (_, n) => `account ${n}`);
    const bank = bankOf(...names);
    const snapshot = bank.snapshot();
    const first = snapshot.next().value;
    bank.run(() => {
      for (const name of names.toReversed()) bank.accounts.delete(name);
      throw new Refusal("no");
    });
    const copy = restored([first, ...{ [Symbol.iterator]: () => snapshot }].values());
    expect([...copy.accounts.keys()]).to.deep.equal(names);
  });

  it("refuses a command that leaves a value that JSON does not preserve, and names it", () => {
    const circular: unknown[] = [];
    circular.push(circular, circular);
    const values = [
      [new Set([1]), "is an instance of Set"],
      [new Date(0), "is an instance of Date"],
      [new (class Money {})(), "is an instance of Money"],
      [Uint8Array.of(1), "is an instance of Uint8Array"],
      [[1].values(), "is an instance of Array Iterator"],
      [Number.NaN, "is NaN"],
      [1n, "is a bigint"],
      [undefined, "is undefined"],
      [() => 1, "is a function"],
      [/a/.exec("a"), "is an array with named fields"],
      [{ [Symbol.iterator]: 1 }, "is an object with a symbol as a key"],
      [circular, "is circular"],
    ];
    const bank = bankOf("a");
    for (const [value, why] of values) {
      expect(bank.run(() => bank.accounts.set("b", value))).to.include(why);
      expect(bank.run(() => bank.account("a").history.push(value))).to.include('accounts["a"].history[0]');
    }
    expect(bank.run(() => bank.notes.set(undefined, "note"))).to.include("must be a string");
    expect([...bank.accounts]).to.deep.equal([["a", untouched]]);
  });

  it("is what a snapshot restores, whatever objects its commands have shared", () => {
    const bank = bankOf("a");
    const deep = JSON.parse(`${"[".repeat(1_400)}${"]".repeat(1_400)}`);
    bank.run(() => {
      bank.accounts.set("alias", bank.account("a"));
      bank.accounts.set("odd", Object.assign(Object.create(null), { balance: -0, history: undefined }));
      bank.notes.set("deep", deep);
    });
    bank.run(() => bank.account("a").history.push(1));
    expect(bank.account("alias")).to.deep.equal(untouched);
    const copy = restored(bank.snapshot());
    assert.deepStrictEqual([...bank.accounts], [...copy.accounts]);
    expect(copy.notes.size).to.equal(1);
  });

  it("applies a command from before the log's switch as its release did", () => {
    const bank = bankOf("a", "b");
    const legacy = (step: () => void) => bank.run(step, true);
    legacy(() => bank.accounts.set("alias", bank.account("a")));
    legacy(() => {
      bank.account("a").balance -= 500;
      bank.accounts.delete("b");
      throw new Refusal("overdrawn");
    });
    expect(legacy(() => bank.notes.set("team", new Set(["ada"])))).to.equal(undefined);
    expect(bank.account("alias").balance).to.equal(-400);
    expect([...bank.accounts.keys()]).to.deep.equal(["a", "alias", "b"]);

    expect(bank.run(() => bank.notes.get("team").add("bob"))).to.include("Set");
    bank.run(() => bank.notes.set("team", [...bank.notes.get("team")]));
    expect(restored(bank.snapshot()).notes.get("team")).to.deep.equal(["ada"]);
  });

  it("converts what a command before the switch has stored, as a node that restores a snapshot does", () => {
    class Savings {
      balance = 100;
      history = [Number.NaN, undefined];
      opened = new Date(0);
    }
    const replayed = bankOf();
    replayed.run(() => replayed.accounts.set("a", new Savings()), true);
    const restarted = restored(replayed.snapshot());
    for (const bank of [replayed, restarted]) {
      const overdraw = (): void => {
        bank.account("a").balance -= 500;
        throw new Refusal("overdrawn");
      };
      expect(bank.run(overdraw)).to.equal("overdrawn");
      expect(bank.account("a").balance).to.equal(100);
      expect(bank.run(() => bank.account("a").balance++)).to.equal(undefined);
    }
    expect(replayed.account("a")).to.deep.equal(restarted.account("a"));
  });

  it("is not changed by a command, or for an outcome, that JSON would empty", () => {
    const bank = Object.assign(bankOf("a"), { check: (input) => input });
    expect(() => bank.encode({ members: new Set() })).to.throw(
      Refusal,
      "command.members is an instance of Set",
    );
    bank.execute = () => bank.accounts.set("b", untouched).keys();
    const outcome = bank.apply({ index: 2, term: 1, body: bank.encode(null) });
    expect(() => bank.decode(outcome)).to.throw(Refusal, "part of the outcome");
    expect(bank.accounts.has("b")).to.equal(false);
  });

  it("keeps what a command edits in place, with or without a set", () => {
    const bank = bankOf("a", "b");
    bank.run(() => {
      const account = bank.account("a");
      account.balance -= 30;
      bank.accounts.set("a", account);
      account.history.push(-30);
      bank.account("b").balance += 10;
      bank.account("b").balance += 20;
      for (const each of bank.accounts.values()) each.history.push(0);
    });
    expect([...bank.accounts.values()]).to.deep.equal([
      { balance: 70, history: [-30, 0] },
      { balance: 130, history: [0] },
    ]);
  });

  it("discards what a refused command has set", () => {
    const bank = bankOf("a");
    bank.run(() => {
      bank.accounts.set("a", { ...bank.account("a"), balance: -400 });
      throw new Refusal("overdrawn");
    });
    expect(bank.account("a")).to.deep.equal(untouched);
  });

  it("hides in-place edits from a snapshot that began before them", () => {
    for (const isLegacy of [false, true]) {
      const bank = bankOf("a", "b");
      const snapshot = bank.snapshot();
      bank.run(() => bank.account("a").history.push(1), isLegacy);
      bank.run(() => {
        for (const account of bank.accounts.values()) account.history.push(2);
      }, isLegacy);
      expect([...restored(snapshot).accounts.values()]).to.deep.equal([untouched, untouched]);
      expect(bank.account("a").history).to.deep.equal([1, 2]);
    }
  });

  it("has the key order of its snapshot after a refused set and delete", () => {
    const bank = bankOf("a", "b");
    bank.run(() => {
      bank.accounts.set("a", { balance: 0, history: [] }).delete("a");
      throw new Refusal("no");
    });
    expect([...restored(bank.snapshot()).accounts]).to.deep.equal([...bank.accounts]);
  });

  it("can be written again after a snapshot was abandoned", () => {
    const bank = bankOf(...Array.from({ length: 2_000 }, (_, n) => `account ${n}`));
    const abandoned = bank.snapshot();
    abandoned.next();
    abandoned.return?.();
    expect(restored(bank.snapshot()).accounts.size).to.equal(2_000);
  });
});

describe("deepCopy", () => {
  it("copies every JSON value", async () => {
    await fc.assert(
      fc.property(fc.json(), (text) => {
        const value: unknown = JSON.parse(`{"__proto__":${text},"constructor":[${text}]}`);
        expect(JSON.stringify(deepCopy(value))).to.equal(JSON.stringify(value));
      }),
    );
  });

  it("copies collections, bytes and cycles, at any depth", () => {
    const original = { map: new Map([["k", [1]]]), set: new Set([1]), bytes: Buffer.of(1), self: {} };
    original.self = original;
    const copy = deepCopy(original);
    expect(copy.self).to.equal(copy);
    copy.map.get("k")?.push(2);
    copy.set.add(2);
    copy.bytes[0] = 2;
    expect([original.map.get("k"), original.set.size, original.bytes[0]]).to.deep.equal([[1], 1, 1]);
    expect([...deepCopy({ [Symbol.iterator]: () => [1].values() })]).to.deep.equal([1]);
    expect(deepCopy(JSON.parse(`${"[".repeat(50_000)}${"]".repeat(50_000)}`))).to.have.length(1);
  });
});
