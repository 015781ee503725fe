import { expect } from "chai";
import * as fc from "fast-check";
import { dataCell } from "#operate/console/browse/cells";
import { liveTail } from "#operate/console/browse/live-tail";
import { pageOf } from "#operate/console/browse/pages";
import { Gate } from "#operate/console/gate";
import { trafficBetween } from "#operate/console/history";
import { clientsMax, failuresMax, LoginLimit } from "#operate/console/login-limit";
import { style } from "#operate/console/style";
import { serverAt, snapshotOf } from "../inspect/snapshots.ts";

describe("the console's gate", () => {
  const open = new Gate({ https: undefined, users: undefined });
  const status = (
    headers: object,
    { gate = open, method = "GET", isPage = false, address = "10.0.0.1", root = gate.root } = {},
  ): number =>
    gate.refusal(method, { host: "127.0.0.1:8090", ...headers }, isPage ? root : `${root}api/live`, address)
      ?.status ?? 200;

  it("answers only to loopback names", () => {
    for (const host of ["localhost", "LOCALHOST:9", "127.0.0.1:8090", "[::1]:8090"])
      expect(status({ host }), host).to.equal(200);
    for (const host of [
      undefined,
      "",
      "a.example",
      "localhost.a.example",
      "127.0.0.1.a.example:80",
      "a.example@localhost",
    ])
      expect(status({ host }), host).to.equal(403);
  });

  it("answers other sites only with the start page, and accepts only GET", () => {
    expect(status({ origin: "http://127.0.0.1:8090", "sec-fetch-site": "same-origin" })).to.equal(200);
    for (const origin of ["null", "http://127.0.0.1:8091", "https://127.0.0.1:8090", "http://a.example"])
      expect(status({ origin }), origin).to.equal(403);
    for (const site of ["cross-site", "same-site"]) expect(status({ "sec-fetch-site": site })).to.equal(403);
    expect(status({ "sec-fetch-site": "cross-site" }, { isPage: true })).to.equal(200);
    expect(status({}, { method: "POST" })).to.equal(405);
  });

  it("requires a random token in every path if it holds credentials and has no users", () => {
    const [gate, other] = [1, 2].map(() => new Gate({ holdsCredentials: true }));
    expect(gate.root).to.match(/^\/[\da-f]{48}\/$/);
    for (const isPage of [true, false]) {
      for (const root of ["/", "", other.root, gate.root.slice(0, -2), `/${gate.root}`])
        expect(status({}, { gate, isPage, root }), root).to.equal(403);
      expect(status({}, { gate, isPage })).to.equal(200);
    }
    expect(new Gate({ holdsCredentials: true, users: new Map() }).root).to.equal("/");
  });

  it("requires the password of a user, if there are users", () => {
    const gate = new Gate({
      https: undefined,
      users: new Map([
        ["a", "ä:1"],
        ["b", "2"],
      ]),
    });
    const login = (text: string): number =>
      status({ authorization: `Basic ${Buffer.from(text).toString("base64")}` }, { gate });
    expect(["a:ä:1", "b:2", "a:2", "b:", ":", ""].map(login)).to.deep.equal([200, 200, 401, 401, 401, 401]);
    expect(status({}, { gate, isPage: true })).to.equal(401);
  });

  it("refuses even the right password from an address that has tried ten wrong ones", () => {
    const gate = new Gate({ users: new Map([["a", "right"]]) });
    const login = (password: unknown, address?: string): number =>
      status({ authorization: `Basic ${btoa(`a:${password}`)}` }, { gate, address });
    for (let n = 0; n < 30; n++) expect([login("outdated"), status({}, { gate })]).to.deep.equal([401, 401]);
    for (let n = 1; n < failuresMax; n++) expect([login("right"), login(n)]).to.deep.equal([200, 401]);
    expect([login("right"), login("wrong"), login("right", "10.0.0.2")]).to.deep.equal([429, 429, 200]);
  });

  it("limits an IPv6 network as one client, for a minute, and remembers a bounded number of clients", () => {
    const limit = new LoginLimit();
    for (let n = 0; n < failuresMax; n++) limit.failed(`fd00::${n}:1`, `${n}`, 0);
    expect(["fd00::1:2:3:4", "fd00:0:0:1::1"].map((from) => limit.waitSeconds(from, 500))).to.deep.equal([
      60, 0,
    ]);
    for (let n = 0; n < clientsMax + failuresMax; n++) limit.failed(`fd01:${n}::1`, `${n}`, 1_000);
    expect(limit.waitSeconds("10.0.0.1", 2_000)).to.equal(59);
    expect(["fd00::1", "10.0.0.1"].map((from) => limit.waitSeconds(from, 61_000))).to.deep.equal([0, 0]);
  });
});

describe("the console's pages", () => {
  it("reach every item of a list once by the step Next", async () => {
    await fc.assert(
      fc.property(fc.nat(260), (length) => {
        const all = Array.from({ length }, (_, at) => at);
        const seen: number[] = [];
        for (let link = { view: "list", query: {} }; link !== undefined;) {
          const { items, paging } = pageOf(link, all);
          seen.push(...items);
          link = paging.steps.find(({ text }) => text === "Next").link;
        }
        expect(seen).to.deep.equal(all);
      }),
    );
  });

  it("show any bytes as bounded text without control characters", async () => {
    const bytes = fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      // `fc.string({ unit: "binary" })` takes seconds to construct.
      fc.array(fc.nat(0x10ffff)).map((points) => Buffer.from(String.fromCodePoint(...points))),
    );
    await fc.assert(
      fc.property(bytes, (data) => void expect(dataCell(data).text).to.match(/^[^\p{Cc}\u202e]{0,6200}$/u)),
    );
    expect(dataCell(Buffer.from(`a${"ä".repeat(600)}`)).text).to.equal(`a${"ä".repeat(79)}…`);
    expect(dataCell(Uint8Array.of(255, 0)).text).to.equal("hex: ff00");
    expect(dataCell(new Uint8Array(9_000).fill(255)).text).to.have.length.below(100);
  });

  it("skip to the end of a burst in a live tail, and say so @slow", async () => {
    const source = {
      latest: async (after) =>
        after === undefined
          ? { rows: [[0], [1]], isAfterGap: true, cursor: "2" }
          : { rows: [[after], [499]], isAfterGap: true, cursor: "500" },
      *follow(after) {
        for (let n = Number(after); ; n++) yield { rows: [[n]], isAfterGap: false, cursor: `${n + 1}` };
      },
    };
    const seen: unknown[] = [];
    for await (const { rows, isAfterGap } of liveTail({ query: {} }, source)) {
      seen.push(...(isAfterGap ? ["skipped"] : []), ...rows.flat());
      if (seen.includes(499)) break;
    }
    expect(seen.slice(0, 3)).to.deep.equal([0, 1, 2]);
    expect(seen.slice(-4)).to.deep.equal([101, "skipped", "102", 499]);
  });

  it("have a contrast of 4.5 or more in every badge", () => {
    const luminance = (rgb: number[]): number => {
      const [r, g, b] = rgb.map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4));
      return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
    };
    const coloursOf = (name: string): number[][] =>
      [...style.matchAll(new RegExp(`--${name}: #(\\w+)`, "g"))].map(([, hex]) =>
        [...Buffer.from(hex.length === 3 ? hex.replace(/./g, "$&$&") : hex, "hex")].map((byte) => byte / 255),
      );
    const tint = Number(/\.health \{[^}]*currentColor (\d+)%/.exec(style)[1]) / 100;
    for (const tone of ["good", "warn", "bad"])
      for (const scheme of [0, 1]) {
        const [text, card] = [coloursOf(tone)[scheme], coloursOf("card")[scheme]];
        const ratio = luminance(text) / luminance(card.map((c, at) => c * (1 - tint) + text[at] * tint));
        expect(Math.max(ratio, 1 / ratio), `${tone} ${scheme}`).to.be.at.least(4.5);
      }
  });

  it("count no traffic for a server across its restart", () => {
    const at = (...totals: [string, number][]) =>
      snapshotOf({
        brokerProxies: totals.map(([instance, operations]) =>
          serverAt("broker-proxy", "a:1", { instance, traffic: { operations, timed: 0, seconds: 0 } }),
        ),
      });
    expect(
      trafficBetween(at(["a", 5], ["b", 5]), at(["a", 8], ["c", 90]), "broker-proxy")?.operations,
    ).to.equal(3);
  });
});
