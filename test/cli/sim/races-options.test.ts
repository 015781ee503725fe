import { expect } from "chai";
import { repeatCommand } from "#cli/races/races-options";
import { quoted } from "#prod/platform/process/platform";

const repeated = (argv, only?) => repeatCommand(argv, only).replace(/^.*? races /, "");
const typed = (words) => words.map(quoted).join(" ");

describe("the command that repeats a search for races", () => {
  it("names one finding, before the service's arguments", () => {
    expect(repeated(["a.js", "--only", "old", "--", "--only"], "new")).to.equal("a.js --only new -- --only");
  });

  it("masks credentials, and keeps other values", () => {
    const words = (secret) => [
      ...["--env", `JWT_SECRET=${secret}`, `--env=DB=postgres://app:${secret}@db/app`, "--env", "PORT=80"],
      ...["--header", `X-Api-Key: ${secret}`, "--header", "Authorization: Token {token}"],
      ...["--", "--masterKey", secret, `--password=${secret}`],
    ];
    expect(repeated(words("hunter2"))).to.equal(typed(words("***")));
  });
});
