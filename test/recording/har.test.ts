import * as fs from "node:fs";
import * as os from "node:os";
import * as path from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { InputError } from "#prod/platform/process/command-fault";
import { parseHar, readHar } from "#simulate/races/recording/har";
import { selectRequests } from "#simulate/races/recording/selection";
import { entry, harText } from "../support/har.ts";

const parse = (entries) => parseHar(Buffer.from(harText(entries)));
const select = (entries, options?) => selectRequests(parse(entries), options);
const lines = ({ recording }) => recording.exchanges.map(({ method, target }) => `${method} ${target}`);
const posted = (postData) => {
  const one = entry("POST /a");
  return parse([{ ...one, request: { ...one.request, postData } }])[0];
};

describe("a HAR file", () => {
  const order = entry("POST /orders", { body: { note: "é" } }, { status: 201, body: { id: 4 } });

  it("is the same with a byte order mark, in UTF-16 and with CRLF", () => {
    const text = `\ufeff${harText([order])}`;
    const utf16 = () => Buffer.from(text, "utf16le");
    for (const bytes of [Buffer.from(text.replaceAll("\n", "\r\n")), utf16(), utf16().swap16()])
      expect(parseHar(bytes)).to.deep.equal(parse([order]));
  });

  it("is sorted by the start of each request", () => {
    const late = entry("GET /late", {}, {}, { startedDateTime: "2026-01-01T10:00:01Z" });
    const early = entry("GET /early", {}, {}, { startedDateTime: "2026-01-01T11:00:00+01:00" });
    expect(parse([late, early]).map(({ entry }) => entry)).to.deep.equal([2, 1]);
  });

  it("loses its pseudo-headers, and has Firefox's joined headers split", () => {
    const headers = { ":path": "/a", "X-A": "1" };
    const [one] = parse([entry("GET /a", { headers }, { headers: { "Set-Cookie": "a=1\nb=2" } })]);
    expect(one.headers).to.deep.equal([["x-a", "1"]]);
    expect(one.reply.headers.map(([, value]) => value)).to.deep.equal(["a=1", "b=2"]);
  });

  it("has bodies in base64 decoded", () => {
    const content = { encoding: "base64", text: btoa('{"id":4}') };
    expect(parse([{ ...order, response: { status: 200, content } }])[0].reply.text).to.equal('{"id":4}');
    expect(posted({ encoding: "base64", text: "/wA=" }).body).to.deep.equal(new Uint8Array([255, 0]));
  });

  it("has a form assembled from its parameters, whether they are escaped or not", async () => {
    for (const value of ["a@b.c", "a%40b.c"]) {
      const form = posted({ mimeType: "application/x-www-form-urlencoded", params: [{ name: "to", value }] });
      expect(form.body).to.equal("to=a%40b.c");
    }
    const params = [
      { name: "title", value: "x" },
      { name: "file", fileName: "a.txt", value: "y" },
    ];
    const { body, headers } = posted({ mimeType: "multipart/form-data", params });
    const form = await new Response(body, { headers: Object.fromEntries(headers) }).formData();
    expect([form.get("title"), await form.get("file").text()]).to.deep.equal(["x", "y"]);
  });

  for (const [name, bytes, message] of [
    ["empty", " ", "It is empty"],
    ["truncated", harText([order]).slice(0, -20), "not valid JSON"],
    ["not JSON", "password=hunter2", "not valid JSON"],
    ["other JSON", "[1]", "no array log.entries"],
    ["compressed", gzipSync("{}"), "It is compressed"],
    ["binary", Buffer.from([0x89, 0x50]), "not UTF-8"],
    ["without a URL", harText([order, null]), "Entry 2 has no absolute request.url"],
  ]) {
    it(`is refused, and not quoted, if it is ${name}`, () => {
      expect(() => parseHar(Buffer.from(bytes)))
        .to.throw(InputError, message)
        .with.property("message")
        .not.include("hunter2");
    });
  }
});

describe("a HAR file as exporters write it", () => {
  const formType = "application/x-www-form-urlencoded";
  const withBody = (one, postData) => ({ ...one, request: { ...one.request, postData } });
  const exported = (name: string, entries: object[]) =>
    Buffer.from(JSON.stringify({ log: { creator: { name }, entries } }));
  const bodies = ({ recording }) =>
    recording.exchanges.map(({ method, target, body }) => `${method} ${target} ${body}`.trim());

  it("has the parameters of a form escaped once, by its length or its exporter", () => {
    for (const [exporter, value, hasLength, body] of [
      ["", "take%20off", true, "a=take%2520off"],
      ["", "take%20off", true, "a=take%20off"],
      ["", "1+1", true, "a=1%2B1"],
      ["", "take off", true, "a=take+off"],
      ["Playwright", "take%20off", false, "a=take%2520off"],
      ["Firefox", "1+1", false, "a=1%2B1"],
      ["WebInspector", "take+off%21", false, "a=take+off%21"],
    ]) {
      const one = entry("POST /a", { headers: hasLength ? { "Content-Length": `${body.length}` } : {} });
      const form = withBody(one, { mimeType: formType, text: "", params: [{ name: "a", value }] });
      expect(parseHar(exported(exporter, [form]))[0].body, `${exporter} ${value}`).to.equal(body);
    }
  });

  it("is not refused for what is skipped, or for a header that the replay does not need", () => {
    const odd = { headers: { "Set-Cookie": "guard=a\u0001b", "bad name": "1", "X-Odd": "\u0000" } };
    const headers = { "POST /a HTTP/1.1": "", Cookie: "guard=a\u0001b; sid=1" };
    const { recording } = select([
      entry("GET https://images.example.net/logo", odd, { ...odd, status: 1_000 }),
      entry("GET http://[invalid/"),
      entry("GET /app.js", odd),
      entry("POST /a", { headers }, odd),
    ]);
    expect(recording.exchanges.map((one) => [one.headers, one.reply.headers])).to.deep.equal([
      [[["cookie", "sid=1"]], []],
    ]);
  });

  it("is refused, and not quoted, for a header that the service needs and that cannot be sent", () => {
    const entries = [entry("POST /a"), entry("POST /b", { headers: { Authorization: "hunter2\u0001" } })];
    expect(() => select(entries))
      .to.throw(InputError, "(entry 2) has invalid request.headers")
      .with.property("message")
      .not.include("hunter2");
    expect(lines(select(entries, { skip: ["/b"] }))).to.deep.equal(["POST /a"]);
  });

  it("has the bodies that Playwright attaches, but no file from elsewhere", () => {
    const root = fs.mkdtempSync(path.join(os.tmpdir(), "quorumlog-har-"));
    const file = path.join(root, "recording/session.har");
    const attached = (_file: string) => {
      const one = withBody(entry("POST /a"), { text: "", params: [], _file });
      fs.writeFileSync(
        file,
        harText([{ ...one, response: { status: 200, content: { size: 8, _file: "out.json" } } }]),
      );
      return selectRequests(readHar(file)).recording.exchanges[0];
    };
    try {
      fs.mkdirSync(path.dirname(file));
      for (const name of ["recording/in.json", "recording/out.json", "other.json"])
        fs.writeFileSync(path.join(root, name), name);
      const { body, reply } = attached("in.json");
      expect([body, reply.text]).to.deep.equal(["recording/in.json", "recording/out.json"]);
      for (const name of ["missing.json", "../other.json", path.join(root, "other.json")])
        expect(() => attached(name), name).to.throw(InputError, 'content: "embed"');
    } finally {
      fs.rmSync(root, { recursive: true });
    }
  });

  describe("by Safari", () => {
    const at = (startedDateTime: string) => ({ startedDateTime });
    const redirect = (line: string, status: number) =>
      entry(
        line,
        { headers: { "Content-Length": line.startsWith("POST") ? "3" : "0" } },
        { status },
        at("1970-01-01T00:00:04Z"),
      );
    const target = (line: string) =>
      withBody(entry(line, {}, {}, at("2026-01-01T10:00:04Z")), { text: "a=1" });
    const selected = (...entries: object[]) =>
      selectRequests(parseHar(exported("WebKit Web Inspector", [entry("GET /"), ...entries])));

    it("has the body and the date of a redirected form restored", () => {
      expect(
        bodies(selected(redirect("POST /a", 303), redirect("GET /b", 302), target("GET /c"))),
      ).to.deep.equal(["GET /", "POST /a a=1", "GET /b", "GET /c"]);
      expect(bodies(selected(redirect("POST /a", 307), target("POST /b")))).to.deep.equal([
        "GET /",
        "POST /a a=1",
        "POST /b a=1",
      ]);
      expect(bodies(selected(redirect("POST /a", 303), target("GET https://pay.example/")))).to.deep.equal([
        "GET /",
        "POST /a a=1",
      ]);
    });

    it("is refused if it omits that form, whereas a proxy may record a GET with a body", () => {
      expect(() => selected(target("GET /c"))).to.throw(
        InputError,
        "redirected form, which Safari has not exported",
      );
      expect(bodies(select([target("GET /c")]))).to.deep.equal(["GET /c a=1"]);
    });
  });
});

describe("the requests of a recording", () => {
  it("are those that the service answered, and the others are counted", () => {
    const selection = select([
      entry("GET /", {}, { headers: { "Content-Type": "text/html" } }),
      entry("GET /app", {}, {}, { _resourceType: "script" }),
      entry("GET /logo", {}, { headers: { "Content-Type": "image/png" } }),
      entry("GET /favicon.ico", {}, { status: 404 }),
      entry("GET /packages/chart.js", {}, { body: {} }, { _resourceType: "fetch" }),
      entry("GET /me", {}, {}, { _fromCache: "disk" }),
      entry("GET /me", {}, {}, { _fetchType: "Memory Cache" }),
      entry("OPTIONS /orders", {}, { status: 204 }),
      entry("POST /orders", {}, { status: 0 }),
      entry("POST /orders", {}, { status: 303 }),
      entry("GET ws://localhost:3000/live", {}, { status: 101 }),
      entry("GET /feed", {}, { headers: { "Content-Type": "text/event-stream" } }),
      entry("POST https://metrics.example.com/collect"),
      entry("GET data:image/png;base64,AA"),
    ]);
    expect(lines(selection)).to.deep.equal(["GET /", "GET /packages/chart.js", "POST /orders"]);
    expect(selection.skipped).to.deep.equal({
      asset: 3,
      cached: 2,
      preflight: 1,
      failed: 1,
      stream: 2,
      otherSite: 2,
    });
  });

  it("go to the page's own site that receives writes, or to the one that is named", () => {
    const page = entry("GET https://www.shop.example/");
    const [api, tracker] = [entry("POST https://api.shop.example/a"), entry("POST https://t.ads.example/b")];
    expect(lines(select([page, tracker, tracker, api]))).to.deep.equal(["POST /a"]);
    const both = [page, api, entry("POST https://auth.shop.example/c")];
    expect(() => select(both)).to.throw(
      InputError,
      "--site: https://api.shop.example, https://auth.shop.example",
    );
    expect(lines(select(both, { site: "auth.shop.example" }))).to.deep.equal(["POST /c"]);
    expect(() => select(both, { site: "shop.example" })).to.throw(InputError, "no request to that site");
  });

  it("exclude the routes that are skipped", () => {
    const all = ["GET /", "GET /app/a?b", "POST /app/a", "POST /ping"].map((line) => entry(line));
    expect(lines(select(all, { skip: ["GET /app/*", "/ping"] }))).to.deep.equal(["GET /", "POST /app/a"]);
    expect(() => select(all, { skip: ["/*"] })).to.throw(InputError, "excludes all");
  });

  it("are refused if there are none or too many, or if a body is missing", () => {
    expect(() => select([])).to.throw(InputError, "no request that a service answered");
    expect(() => select(Array(501).fill(entry("GET /")))).to.throw(InputError, "the limit is 500");
    const upload = entry("POST /files", { headers: { "Content-Length": "9" } });
    expect(() => select([upload])).to.throw(
      InputError,
      "POST /files (entry 1) has a body that was not exported",
    );
  });
});
