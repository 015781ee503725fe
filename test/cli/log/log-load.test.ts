import { Readable } from "node:stream";
import { expect } from "chai";
import { printedEntries } from "#cli/log/log-load";

async function load(text: string): Promise<string[]> {
  const entries: string[] = [];
  for await (const body of printedEntries(Readable.from([Buffer.from(text)]))) entries.push(String(body));
  return entries;
}

describe("the input of `log load`", () => {
  it("may have blank lines and byte order marks, as exports that were joined do", async () => {
    const joined = '\n{"data":"a"}\r\n\r\n \t\n\ufeff{"data":" b "}\n{"data":""}\n\n';
    expect(await load(joined)).to.deep.equal(["a", " b ", ""]);
  });

  it("is refused with the number of the line, blank ones included", async () => {
    expect(await load('{"data":"a"}\n\nother\n').catch(String)).to.contain("line 3 is not an entry");
  });
});
