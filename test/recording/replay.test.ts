import { once } from "node:events";
import * as http from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { parseHar } from "#simulate/races/recording/har";
import { replay } from "#simulate/races/recording/replay";
import { selectRequests } from "#simulate/races/recording/selection";
import { entry, harText, textOf } from "../support/har.ts";

/** Each step has a request, its recorded response and the live one. @returns the requests that arrived. */
async function replayed(steps, headers = []) {
  const received = [];
  const server = http.createServer(async (request, response) => {
    const [, , recorded = {}, live = recorded] = steps[received.length];
    received.push({ url: request.url, headers: request.headers, body: await text(request) });
    response.writeHead(live.status ?? 200, textOf(live).headers).end(textOf(live).text);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const entries = steps.map(([line, request, recorded]) => entry(line, request, recorded));
  const { recording } = selectRequests(parseHar(Buffer.from(harText(entries))));
  const url = `http://127.0.0.1:${server.address().port}`;
  await replay({ recording, url, headers }, async () => undefined).finally(() => server.close());
  return received;
}

const last = async (steps, headers?) => (await replayed(steps, headers)).at(-1);
const failure = (steps) =>
  replayed(steps).then(
    () => "",
    ({ message }) => message,
  );
const returns = (line, recorded, live) => [line, {}, { body: recorded }, { body: live }];
const page = (body) => ({ headers: { "Content-Type": "text/html" }, body });
const form = (body) => ({ headers: { "Content-Type": "application/x-www-form-urlencoded" }, body });
const setting = (cookie) => ({ headers: { "Set-Cookie": cookie } });

describe("a replayed recording", () => {
  it("carries a token into paths, queries, headers and bodies, and escapes it for each", async () => {
    const [was, is] = ["old/7+Qx=", "new/9+Zk="];
    const escaped = encodeURIComponent(was);
    const request = { headers: { Authorization: `Bearer ${was}` }, body: { text: `see ${was}.`, [was]: 1 } };
    const { url, headers, body } = await last([
      returns("POST /links", { secret: was }, { secret: is }),
      [`PUT /links/${escaped}?t=${escaped}&q=a+b`, request],
    ]);
    expect(url).to.equal("/links/new%2F9%2BZk%3D?t=new%2F9%2BZk%3D&q=a+b");
    expect([headers.authorization, JSON.parse(body)]).to.deep.equal([
      `Bearer ${is}`,
      { text: `see ${is}.`, [is]: 1 },
    ]);
  });

  it("replaces a small id where it is one, and no quantity, page or other id", async () => {
    const body = {
      orderId: 3,
      order_ids: [3],
      order: { id: "3" },
      quantity: 3,
      productId: 3,
      note: "3 of 3",
    };
    const sent = await last([
      returns("GET /products", [{ id: 3, stock: 3 }], [{ id: 3, stock: 9 }]),
      returns("POST /orders", { data: { id: 3 } }, { data: { id: 41 } }),
      ["POST /orders/3/products/3?page=3&order=3&pageNumber=3", { body }],
    ]);
    expect(sent.url).to.equal("/orders/41/products/3?page=3&order=41&pageNumber=3");
    expect(JSON.parse(sent.body)).to.deep.equal({
      ...body,
      orderId: 41,
      order_ids: [41],
      order: { id: "41" },
    });
  });

  it("keeps equal ids of different tables apart, and versions from ids", async () => {
    const { url, body } = await last([
      returns("POST /users", { id: 1 }, { id: 5 }),
      returns("POST /categories", { id: 1, version: 1 }, { id: 8, version: 2 }),
      ["PUT /categories/1", { body: { userId: 1, version: 1 } }],
    ]);
    expect([url, body]).to.deep.equal(["/categories/8", '{"userId":5,"version":2}']);
  });

  it("follows an id under another name, but not into another collection", async () => {
    const sent = await replayed([
      returns("POST /checkout", { id: 17 }, { id: 1 }),
      returns("POST /users", { id: 20 }, { id: 2 }),
      ["POST /orders/17/pay", { body: { payerId: 20 } }],
      ["POST /products/20/like"],
    ]);
    expect([sent[2].url, sent[2].body, sent[3].url]).to.deep.equal([
      "/orders/1/pay",
      '{"payerId":2}',
      "/products/20/like",
    ]);
  });

  it("pairs the items of lists by their content, and keeps ids above 2^53 exact", async () => {
    const { url, body } = await last([
      returns(
        "GET /tags",
        [
          { id: 7, name: "old" },
          { id: 9, name: "red" },
        ],
        [{ id: 1, name: "red" }],
      ),
      returns("POST /posts", '{"id":9007199254740993}', '{"id":9007199254740995}'),
      ["PUT /tags/9", { body: '{ "post" : 9007199254740993, "price": 1.50 }' }],
    ]);
    expect([url, body]).to.deep.equal(["/tags/1", '{ "post" : 9007199254740995, "price": 1.50 }']);
  });

  it("follows a Location header and an ETag", async () => {
    const created = (id, tag) => ({ status: 303, headers: { Location: `/notes/${id}`, ETag: tag } });
    const { url, headers } = await last([
      ["POST /notes", {}, created(12, '"4"'), created(1, '"1"')],
      ["PUT /notes/12", { headers: { "If-Match": '"4"', Referer: "http://localhost:3000/notes/12" } }],
    ]);
    expect([url, headers["if-match"], headers.referer]).to.deep.equal([
      "/notes/1",
      '"1"',
      "http://localhost:3000/notes/1",
    ]);
    expect(headers.host).to.equal("localhost:3000");
  });

  it("takes hidden fields, meta tags and form actions from a page", async () => {
    const html = (id, nonce, key) =>
      page(
        `<meta content='${key}' name=api-key><form action="/carts/${id}/pay"><input type="hidden" name="nonce" value="${nonce}">`,
      );
    const part = (nonce) =>
      `--b\r\nContent-Disposition: form-data; name="nonce"\r\n\r\n${nonce}\r\n--b--\r\n`;
    const [, posted, uploaded] = await replayed([
      ["GET /cart", {}, html(6, "a1&#43;old", "k1old"), html(2, "b2&amp;new", "k2new")],
      ["POST /carts/6/pay", form("nonce=a1%2Bold&count=6")],
      [
        "POST /files",
        {
          headers: { "Content-Type": "multipart/form-data; boundary=b", "X-Key": "k1old" },
          body: part("a1+old"),
        },
      ],
    ]);
    expect([posted.url, posted.body]).to.deep.equal(["/carts/2/pay", "nonce=b2%26new&count=6"]);
    expect([uploaded.headers["x-key"], uploaded.body]).to.deep.equal(["k2new", part("b2&new")]);
  });

  it("sends each user's own cookie, and none where the recording has none", async () => {
    const sent = await replayed([
      ["POST /login", {}, setting("sid=a; Path=/"), setting("sid=x; Path=/")],
      ["POST /login", {}, setting("sid=b"), setting("sid=y")],
      ["GET /me", { headers: { Cookie: "theme=dark; sid=a" } }],
      ["GET /me", { headers: { Cookie: "sid=b" } }],
    ]);
    expect(sent.map(({ headers }) => headers.cookie)).to.deep.equal([
      undefined,
      undefined,
      "theme=dark; sid=x",
      "sid=y",
    ]);
  });

  it("restores the cookies, the CSRF token and the bearer token of a sanitized export", async () => {
    const sent = await replayed([
      [
        "POST /login",
        {},
        { body: { token: "old12" } },
        { ...setting("XSRF-TOKEN=n%3D"), body: { token: "new34" } },
      ],
      ["POST /invitations", { headers: { "X-XSRF-TOKEN": "o=" } }, { body: { token: "old56" } }],
      ["POST /logout", {}, {}, setting("XSRF-TOKEN=; Max-Age=0")],
      ["GET /public"],
    ]);
    expect(sent[1].headers).to.include({
      cookie: "XSRF-TOKEN=n%3D",
      "x-xsrf-token": "n=",
      authorization: "Bearer new34",
    });
    expect([sent[2].headers.authorization, sent[3].headers.cookie]).to.deep.equal([
      "Bearer new34",
      undefined,
    ]);
  });

  it("takes a CSRF token from a page whose body was not exported", async () => {
    const steps = [
      ["GET /new", {}, page(""), page('<input name="_csrf" value="new">')],
      ["POST /notes", form("_csrf=old")],
    ];
    expect((await last(steps)).body).to.equal("_csrf=new");
  });

  it("adds a header once the value that it names has been returned", async () => {
    const steps = [returns("POST /login", { user: { token: "a" } }, { user: { token: "b" } }), ["GET /me"]];
    const sent = await replayed(steps, [["authorization", "Token {token}"]]);
    expect(sent.map(({ headers }) => headers.authorization)).to.deep.equal([undefined, "Token b"]);
  });

  it("requests a body that the browser had cached", async () => {
    const { headers } = await last([
      ["GET /a", { headers: { "If-None-Match": '"1"' } }, { status: 304 }, {}],
    ]);
    expect(headers).not.to.have.property("if-none-match");
  });

  it("fails at a different status, and names the request without its credentials", async () => {
    const live = { status: 403, body: { error: "hunter2 is wrong" } };
    const message = await failure([
      ["GET /"],
      ["POST /reset/4f9a8c7e6b5d4f9a8c7e?key=k3y", { body: { password: "hunter2" } }, {}, live],
    ]);
    expect(message).to.include(
      "POST /reset/*** (entry 2) returned status 403 (*** is wrong), but the recording has 200.",
    );
    expect(message).not.to.match(/hunter2|k3y|4f9a/);
  });

  it("fails at a redirect to the login page that the recording does not have", async () => {
    const to = (path) => ({ status: 302, headers: { Location: path } });
    expect(await failure([["POST /notes", {}, to("/notes/1"), to("/login")]])).to.include(
      "redirected to /login",
    );
  });
});
