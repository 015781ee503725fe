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

  run(step: () => void): void {
    this.step = () => void step();
    this.apply({ index: 1, term: 1, body: this.encode(null) });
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

  it("keeps the identity of objects between commands, on which the logs of earlier releases may depend", () => {
    const bank = bankOf("a");
    bank.run(() => bank.accounts.set("alias", bank.account("a")));
    bank.run(() => {
      if (bank.account("a") === bank.account("alias")) bank.account("a").balance = 1;
    });
    expect(bank.account("alias").balance).to.equal(1);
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
    const bank = bankOf("a", "b");
    const snapshot = bank.snapshot();
    bank.run(() => bank.account("a").history.push(1));
    bank.run(() => {
      for (const account of bank.accounts.values()) account.history.push(2);
    });
    expect([...restored(snapshot).accounts.values()]).to.deep.equal([untouched, untouched]);
    expect(bank.account("a").history).to.deep.equal([1, 2]);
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
