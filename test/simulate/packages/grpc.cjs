// As a host, a gRPC server with a unary and a streaming call. It exports the client.
const grpc = require("@grpc/grpc-js");

const serialize = (value) => Buffer.from(JSON.stringify(value));
const method = (path, responseStream) => ({
  path,
  requestStream: false,
  responseStream,
  requestSerialize: serialize,
  responseSerialize: serialize,
  requestDeserialize: JSON.parse,
  responseDeserialize: JSON.parse,
});
const service = { double: method("/test/double", false), count: method("/test/count", true) };
// With a certificate, both sides use TLS and present it.
const [cert, key] = [process.env.CERT, process.env.KEY].map((pem) => pem && Buffer.from(pem));

if (process.argv[2] === "serve") {
  const server = new grpc.Server();
  server.addService(service, {
    double: ({ request }, respond) => setTimeout(respond, Math.random() * 20, null, 2 * request),
    count(call) {
      for (let n = 1; n <= call.request; n++) call.write(n);
      call.end();
    },
  });
  const credentials = cert
    ? grpc.ServerCredentials.createSsl(cert, [{ cert_chain: cert, private_key: key }], true)
    : grpc.ServerCredentials.createInsecure();
  server.bindAsync("0.0.0.0:50051", credentials, () => {});
}

module.exports = async (sim) => {
  const Client = grpc.makeGenericClientConstructor(service);
  const credentials = cert ? grpc.credentials.createSsl(cert, key, cert) : grpc.credentials.createInsecure();
  const client = new Client("a:50051", credentials, {
    "grpc.keepalive_time_ms": 1_000,
  });
  const result = { acknowledged: 0, lost: [] };
  for (let n = 1; sim.faulty; n++, await sim.sleep(100)) {
    const deadline = Date.now() + 500;
    const doubled = await new Promise((resolve) =>
      client.double(n, { deadline }, (_, value) => resolve(value)),
    );
    const counted = await client
      .count(3, { deadline })
      .toArray()
      .catch(() => undefined);
    if (doubled === undefined || counted === undefined) continue;
    result.acknowledged += 1;
    if (doubled !== 2 * n || String(counted) !== "1,2,3") result.lost.push(n);
  }
  return result;
};
