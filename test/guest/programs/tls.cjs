// Prints what clients and servers observe of TLS. The arguments are a self-signed certificate and its key.
const { once } = require("node:events");
const http = require("node:http");
const http2 = require("node:http2");
const https = require("node:https");
const net = require("node:net");
const { Duplex } = require("node:stream");
const { text } = require("node:stream/consumers");
const tls = require("node:tls");

const [cert, key] = process.argv.slice(2);
const identity = { cert, key };
process.env.NODE_TLS_REJECT_UNAUTHORIZED = "0";
process.removeAllListeners("warning");
const host = "127.0.0.1";

async function listen(server) {
  await once(server.listen(0, host), "listening");
  return { host, port: server.address().port };
}
const errorCode = async (emitter, event = "error") => (await once(emitter, event))[0].code;
const echo = (socket) => socket.pipe(socket);

const cases = {
  async handshake() {
    const SNICallback = (_, done) => setTimeout(done, 5, null, tls.createSecureContext(identity));
    const server = tls.createServer({ SNICallback, ALPNProtocols: ["b", "a"] }, (socket) =>
      socket.end(`${socket.servername} ${socket.alpnProtocol} ${socket.authorized} ${socket.remoteAddress}`),
    );
    const socket = tls.connect({
      ...(await listen(server)),
      servername: "a.test",
      ALPNProtocols: ["a", "b"],
    });
    await once(socket, "secureConnect");
    const certificate = [socket.getPeerCertificate().fingerprint, socket.getPeerX509Certificate().subject];
    return [socket.encrypted, socket.getProtocol(), socket.alpnProtocol, certificate, await text(socket)];
  },
  async largeWriteBeforeHandshake() {
    const socket = tls.connect(await listen(tls.createServer({ ...identity, allowHalfOpen: true }, echo)));
    return (await text(socket.end("x".repeat(2_000_000)))).length;
  },
  async httpsAndFetch() {
    const server = https.createServer(identity, (request, response) => request.pipe(response));
    const url = `https://${host}:${(await listen(server)).port}/`;
    const post = async () => {
      const request = https.request(url, { method: "POST" }).end("posted");
      return [await text((await once(request, "response"))[0]), request.reusedSocket];
    };
    const fetched = async () => (await fetch(url, { method: "PUT", body: "fetched" })).text();
    return [await post(), await fetched(), await post()];
  },
  async http2WithFallback() {
    const server = http2.createSecureServer(
      { ...identity, allowHTTP1: true },
      ({ httpVersion, socket }, response) =>
        response.end(`${httpVersion} ${socket.encrypted} ${socket instanceof tls.TLSSocket}`),
    );
    const url = `https://${host}:${(await listen(server)).port}/`;
    const session = http2.connect(url);
    const fallback = await text((await once(https.get(url), "response"))[0]);
    return [await text(session.request()), session.alpnProtocol, session.encrypted, fallback];
  },
  async startTls() {
    const server = net.createServer((plain) =>
      plain.once("data", () => {
        plain.write("go ahead");
        new tls.TLSSocket(plain, { isServer: true, ...identity }).end("upgraded");
      }),
    );
    const socket = net.connect(await listen(server));
    socket.write("STARTTLS");
    return [String(await once(socket, "data")), await text(tls.connect({ socket }))];
  },
  async overDuplex() {
    const plain = net.connect(await listen(tls.createServer(identity, echo)));
    const socket = new Duplex({ read() {}, write: (chunk, _, done) => plain.write(chunk, done) });
    plain.on("data", (chunk) => socket.push(chunk));
    const secure = tls.connect({ socket });
    secure.write("!");
    return String(await once(secure, "data"));
  },
  async clientCertificate() {
    const server = tls.createServer({ ...identity, requestCert: true, rejectUnauthorized: false }, (socket) =>
      socket.end(`${socket.getPeerCertificate().subject?.CN}`),
    );
    const address = await listen(server);
    return [await text(tls.connect({ ...address, ...identity })), await text(tls.connect(address))];
  },
  async missingClientCertificate() {
    const server = tls.createServer({ ...identity, ca: cert, requestCert: true });
    return Promise.all([errorCode(server, "tlsClientError"), errorCode(tls.connect(await listen(server)))]);
  },
  async noCommonProtocol() {
    const address = await listen(tls.createServer({ ...identity, ALPNProtocols: ["a"] }));
    return errorCode(tls.connect({ ...address, ALPNProtocols: ["b"] }));
  },
  async plainClientAtTlsPort() {
    const server = https.createServer(identity);
    return Promise.all([errorCode(server, "tlsClientError"), errorCode(http.get(await listen(server)))]);
  },
  async tlsClientAtPlainPort() {
    const address = await listen(http.createServer());
    // The rest of the code depends on the version of OpenSSL.
    return [(await errorCode(tls.connect(address))).slice(0, 7), await errorCode(https.get(address))];
  },
  async interruptedHandshake() {
    const closing = await listen(net.createServer((socket) => socket.resume().end()));
    const waiting = tls.createServer({ ...identity, handshakeTimeout: 20 });
    net.connect(await listen(waiting));
    return Promise.all([errorCode(tls.connect(closing)), errorCode(waiting, "tlsClientError")]);
  },
};

void (async () => {
  for (const [name, run] of Object.entries(cases)) console.log(name, JSON.stringify(await run()));
  process.exit();
})();
