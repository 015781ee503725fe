import { expect } from "chai";
import { Postponement } from "#simulate/guest/races/postponement";

describe("Postponement", () => {
  const dueAt = Date.parse("2023-11-28T22:15:00.123Z");
  const week = 7 * 86_400_000;
  const postponement = new Postponement([dueAt, dueAt - 123]);

  it("moves a due time in PostgreSQL's text, and leaves other times alone", () => {
    const row = (date: string) => `(1,"${date} 22:15:00.123456+00","2023-11-28 22:15:01.5+00")`;
    expect(postponement.inText(row("2023-11-28"))).to.equal(row("2023-12-05"));
  });

  it("moves milliseconds and seconds since 1970", () => {
    const row = (at: number) => JSON.stringify({ ms: at, seconds: (at - 123) / 1_000, bytes: 1_700_000_000 });
    expect(postponement.inText(row(dueAt))).to.equal(row(dueAt + week));
  });

  it("keeps the counter in the score of a delayed job", () => {
    expect(postponement.inNumber(dueAt * 0x1000 + 7)).to.equal((dueAt + week) * 0x1000 + 7);
    expect(postponement.inNumber(7)).to.equal(7);
  });
});
