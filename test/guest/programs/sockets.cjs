// Prints what a program can observe of TCP, Unix sockets, HTTP/1 and HTTP/2 on its own machine.
const dns = require("node:dns/promises");
const { once } = require("node:events");
const http = require("node:http");
const http2 = require("node:http2");
const net = require("node:net");
const { buffer, text } = require("node:stream/consumers");

const { log } = console;
const host = "127.0.0.1";
const codeOf = (promise) => promise.then(String, (error) => error.cause?.code ?? error.code ?? error.name);
const close = (server) => new Promise((done) => server.close(done));

async function listen(server) {
  await once(server.listen(0, host), "listening");
  return server.address().port;
}

async function tcp() {
  const server = net.createServer({ allowHalfOpen: true });
  const port = await listen(server);
  const pair = async (options) => {
    const client = net.connect({ port, host, ...options });
    const [[accepted]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
    return [client, accepted];
  };

  let [client, accepted] = await pair();
  log(accepted.remotePort === client.localPort, accepted.remoteAddress, client.remoteFamily);
  const sent = Buffer.alloc(20e6, "abc");
  log("write", client.write(sent));
  client.end();
  const chunks = [];
  await once(
    accepted.on("data", (chunk) => chunks.push(chunk)),
    "end",
  );
  accepted.end("after the end");
  log(Buffer.concat(chunks).equals(sent), await text(client), client.bytesWritten, client.bytesRead);

  [client, accepted] = await pair();
  accepted.resetAndDestroy();
  log("reset", await codeOf(buffer(client)));

  [client, accepted] = await pair();
  await once(client.setTimeout(10), "timeout");
  accepted.destroy();
  log("closed", await text(client.setTimeout(0)));

  let received = "";
  const callback = (length, into) => {
    received += into.toString("utf8", 0, length);
  };
  [client, accepted] = await pair({ onread: { buffer: Buffer.alloc(3), callback } });
  accepted.end("own buffer").resume();
  await once(client, "close");
  log(received);

  log(await codeOf(listenOn(port)));
  await close(server);
  log(await codeOf(once(net.connect(port, host), "connect")), await dns.lookup("localhost", 4));
}

const listenOn = (port) => once(net.createServer().listen(port, host), "listening");

async function unix() {
  const server = net.createServer((socket) => socket.end("over a file")).listen("socket");
  await once(server, "listening");
  log(server.address(), await text(net.connect("socket")));
  await close(server);
  log(await codeOf(text(net.connect("socket"))));
}

async function http1() {
  const timeouts = { headersTimeout: 300, requestTimeout: 20_000, connectionsCheckingInterval: 50 };
  const server = http.createServer(timeouts, (request, response) => {
    if (request.url === "/echo") request.pipe(response);
    else if (request.url === "/destroy") request.destroy();
    else if (request.url === "/throw") throw new Error("in a handler");
  });
  const port = await listen(server);
  const url = `http://${host}:${port}`;
  log((await (await fetch(`${url}/echo`, { method: "POST", body: "x".repeat(3e6) })).text()).length);
  log(await codeOf(fetch(`${url}/destroy`)), await codeOf(fetch(url, { signal: AbortSignal.timeout(20) })));
  const [response] = await once(http.request(`${url}/echo`, { method: "PUT" }).end("put"), "response");
  log(response.statusCode, await text(response));
  const slow = net.connect(port, host);
  slow.write("GET / HTTP/1.1\r\n");
  log((await text(slow)).split("\r\n")[0]);
  http.get(`${url}/throw`).on("error", () => {});
  log(await new Promise((done) => process.once("uncaughtException", (error) => done(error.message))));
  server.closeAllConnections();
  await close(server);
}

async function h2() {
  const server = http2.createServer((request, response) => {
    response.setHeader("from", request.socket.remoteAddress);
    request.pipe(response);
  });
  const port = await listen(server);
  const session = http2.connect(`http://${host}:${port}`);
  await once(session, "connect");
  const stream = session.request({ ":method": "POST" }).end("y".repeat(300_000));
  const [headers] = await once(stream, "response");
  log(headers.from, session.socket.remotePort === port, (await text(stream)).length);
  log(await new Promise((done) => session.ping((error) => done(error))));
  await close(session);
  await close(server);
  const refused = http2.connect(`http://${host}:${port}`);
  log(await codeOf(once(refused, "connect")));
}

void tcp().then(unix).then(http1).then(h2);
