// Prints which certificates are trusted. The arguments are the PEM texts as JSON, and for how long to keep running.
const { once } = require("node:events");
const tls = require("node:tls");

const { root, foreign, intermediate, direct, indirect, selfSigned } = JSON.parse(process.argv[2]);
setTimeout(() => {}, Number(process.argv[3] ?? 0));
const verdictOf = (socket) => socket.authorized || socket.authorizationError;

/** @returns the client's verdict on the server, and the server's on the client. */
async function connect(serverOptions, clientOptions) {
  const server = tls.createServer({ ...serverOptions, rejectUnauthorized: false }, (socket) =>
    socket.end(`${verdictOf(socket)}`),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const socket = tls.connect({ host: "127.0.0.1", port: server.address().port, ...clientOptions });
  const result = await once(socket, "data").then(
    ([answer]) => [verdictOf(socket), `${answer}`],
    ({ code }) => code,
  );
  socket.destroy();
  server.close();
  return result;
}

const withChain = { ...indirect, cert: indirect.cert + intermediate };
const mutual = { ...direct, ca: root, requestCert: true };
const cases = {
  trusted: [direct, { ca: [foreign, root] }],
  forgottenCa: [direct, {}],
  wrongCa: [{ ...direct, ca: root }, { ca: foreign }],
  notEnforced: [direct, { rejectUnauthorized: false }],
  selfSigned: [selfSigned, {}],
  chain: [withChain, { ca: root }],
  chainFromCas: [{ ...indirect, ca: intermediate }, { ca: root }],
  forgottenChain: [indirect, { ca: root }],
  chainOfWrongCa: [withChain, { ca: foreign }],
  trustedClient: [mutual, { ...withChain, ca: root }],
  foreignClient: [mutual, { ...selfSigned, ca: root }],
};

void (async () => {
  for (const [name, options] of Object.entries(cases))
    console.log(name, JSON.stringify(await connect(...options)));
  tls.setDefaultCACertificates([root]);
  console.log("defaultCa", JSON.stringify(await connect(direct, {})));
})();
