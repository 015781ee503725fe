import { inspect } from "node:util";
import { expect } from "chai";
import * as fc from "fast-check";
import { formatValue } from "#simulate/guest/databases/statement-log";
import { Secrets } from "#simulate/guest/races/secrets";
import { oneLine } from "#simulate/guest/races/shown-steps";

const part = (name: string, value: string): string =>
  `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`;

const requests: Record<string, (password: string) => object> = {
  JSON: (password) => ({ body: JSON.stringify({ user: "ada", password }) }),
  "nested JSON": (password) => ({ body: JSON.stringify({ users: [{ password: { new: [password] } }] }) }),
  "a list of names and values": (password) => ({
    body: JSON.stringify([{ name: "password", value: password }]),
  }),
  "JSON in a form": (password) => ({
    body: `${new URLSearchParams({ data: JSON.stringify({ password }) })}`,
  }),
  GraphQL: (password) => ({
    body: JSON.stringify({ query: `{ login(password: ${JSON.stringify(password)}) }` }),
  }),
  "a form": (password) => ({ body: `${new URLSearchParams({ a: "1", "user[password]": password })}` }),
  "a query": (password) => ({ path: `/login?userPin=${encodeURIComponent(password)}&a=1`, body: "" }),
  "a multipart body": (password) => ({
    body: `${part("user", "ada")}${part("password", password)}--b--\r\n`,
  }),
  "Basic authentication": (password) => ({
    headers: [["Authorization", `Basic ${Buffer.from(`ada:${password}`).toString("base64")}`]],
    body: "",
  }),
};

/** Words of the letters Q and Z, which nothing else in these tests has, with signs between them. */
const passwords = fc
  .array(fc.tuple(fc.stringMatching(/^[QZ]{3,9}$/), fc.constantFrom(..." &'\"\\`=,;)%+<\n\té😀", "  ")), {
    minLength: 1,
    maxLength: 20,
  })
  .map((words) => words.flat().join(""));

describe("the masking of credentials", () => {
  for (const [format, request] of Object.entries(requests))
    it(`hides a whole password from ${format}, however a report quotes or truncates it`, async () => {
      await fc.assert(
        fc.property(passwords, fc.integer({ min: 20, max: 120 }), (password, charsMax) => {
          const secrets = new Secrets();
          secrets.learn(request(password));
          const shown = [
            `insert into users values ($1) [${formatValue(password)}]`,
            formatValue(JSON.stringify([password])),
            `SET key ${JSON.stringify(password)}`,
            `select login('${password.replaceAll("'", "''")}')`,
            `GET /check?q=${encodeURIComponent(password)}`,
            `the service logs ${password}`,
          ];
          // Fewer than three characters before a cut are not recognized.
          for (const text of [...shown, ...shown.map((line) => oneLine(line, charsMax))])
            expect(secrets.masked(text)).not.to.match(/[QZ](?![QZ]?…)/);
        }),
      );
    });

  it("hides the whole value of a field that it has not seen in a request, even if that is cut off", () => {
    const password = 'my "purple" & giraffe\'s';
    for (const [text, expected] of [
      [JSON.stringify({ password, n: 1 }), '{"password":"***","n":1}'],
      [JSON.stringify(JSON.stringify({ password, n: 1 })), '"{\\"password\\":\\"***\\",\\"n\\":1}"'],
      [inspect({ password, n: 1 }), "{ password: `***`, n: 1 }"],
      ["set password = 'it''s a secret' where id = 1", "set password = '***' where id = 1"],
      ['{"pin":123456,"tokens":100}', '{"pin":***,"tokens":100}'],
      ["<password>my purple</password>", "<password>***</password>"],
      ["postgres://app:hunter2@db/app", "postgres://app:***@db/app"],
      ["token=it's&n=1", "token=***&n=1"],
      ['{"password":"my purple gir…', '{"password":"***'],
      ["user: ada\ndb_password: my, purple\nport: 1", "user: ada\ndb_password: ***\nport: 1"],
      ["password:hunter2", "password:***"],
      ["{ userPin: 1234, n: 1 }", "{ userPin: ***, n: 1 }"],
      ["sent Authorization: Bearer a.b", "sent Authorization: ***"],
      ['{"log":"api-key: k1","n":1}', '{"log":"api-key: ***","n":1}'],
      ["user%5Bpassword%5D=ab&n=1", "user%5Bpassword%5D=***&n=1"],
    ])
      expect(new Secrets().masked(text)).to.equal(expected);
  });

  it("hides an unquoted value of a request where it recurs", () => {
    const secrets = new Secrets();
    secrets.learn({ body: "user: ada\r\npassword: my purple giraffe\r\n" });
    expect(secrets.masked("['ada', 'my purple giraffe']")).to.equal("['ada', '***']");
  });

  it("hides a nested value of one or two characters, and a nested number", () => {
    for (const value of ["Q", "QZ", 7, 7777])
      for (const fields of [
        { password: { new: value } },
        { passwords: [value, value] },
        [{ name: "password", value }],
      ]) {
        const body = JSON.stringify(fields);
        const secrets = new Secrets();
        secrets.learn({ body });
        for (const text of [body, JSON.stringify(body), inspect(fields), `${new URLSearchParams({ body })}`])
          expect(secrets.masked(text)).not.to.match(/Q|(?<!%)7/);
        expect(secrets.masked("QZ x Q, id=7 limit 7")).to.equal("QZ x Q, id=7 limit 7");
      }
  });

  it("keeps what only resembles an unquoted field", () => {
    for (const text of [
      "POST /reset-password: users.email",
      "sessions: 2 rows, shipping: express",
      "{ tokens: 100, token: null, session: { id: 1 } }",
      "GET session:42",
    ])
      expect(new Secrets().masked(text)).to.equal(text);
  });

  it("keeps placeholders, counters and the words of a statement", () => {
    const secrets = new Secrets();
    secrets.learn({ body: '{"password":"password","shipping":"express","session":{"state":"active"}}' });
    const kept = "update users set password=$1, tokens=5, state='active', shipping='express'";
    expect(secrets.masked(`${kept} ['password']`)).to.equal(`${kept} ['***']`);
  });
});
