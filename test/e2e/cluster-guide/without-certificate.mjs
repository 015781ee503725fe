// Usage: without-certificate.mjs CERTS HOST...
// Sends one request to each port of a secure stream cluster: in plaintext, over TLS without a certificate, and, to show
// that the request itself is valid, with a certificate. Prints the results of each host as a line of JSON.
import * as fs from "node:fs";
import { bookieProtocol, decodeResponse, encodeOutgoingRequest } from "#core/ledger/protocol/frames";
import { zookeeperProtocol } from "#core/metadata/codes";
import { GrpcProxies } from "#prod/clients/streams/grpc-proxies";
import { LogClient } from "#prod/index";
import { Turns } from "#prod/platform/process/turn";
import { contextOf } from "#prod/platform/tls/tls-context";
import { WireTcp } from "#prod/platform/wire/wire-tcp";

const [directory, ...hosts] = process.argv.slice(2);
const pem = (name) => fs.readFileSync(`${directory}/${name}.pem`, "utf8");
const turns = new Turns();

/** Resolves with the first response, or undefined if the server closes the connection. */
const exchange = (address, protocol, material, request) =>
  new Promise((resolve) => {
    const wire = new WireTcp({ turns, tls: material && { material } }).connect(address, protocol, {
      opened: () => wire.send(request),
      frame: resolve,
      drained: () => undefined,
      closed: () => resolve(undefined),
    });
  });

const ports = {
  "metadata server": async (host, _, material) => {
    // A connect request for a new session.
    const response = await exchange(`${host}:2281`, zookeeperProtocol, material, new Uint8Array(28));
    return response === undefined ? "no session" : "served";
  },
  "metadata peer": (host, id, tls) =>
    new LogClient({ peers: `zk${id}-${host}:2888`, group: "metadata", ...(tls && { tls }) }).get(0).then(
      () => "served",
      ({ code }) => (code === "not-authorised" ? code : "served"),
    ),
  bookie: async (host, _, material) => {
    const request = encodeOutgoingRequest({ type: "bookie-info" }, 1n);
    return decodeResponse(await exchange(`${host}:3181`, bookieProtocol, material, request)).status;
  },
  "write proxy": (host, _, material) =>
    new Promise((resolve) => {
      const link = new GrpcProxies(turns, material && contextOf(material)).dial(`${host}:4181`, {
        opened: () => link.send({ id: 1, attempt: 0, stream: "orders", payload: Uint8Array.of(1) }),
        answered: (_id, outcome) => resolve(outcome.fault?.code ?? "served"),
        lost: resolve,
      });
    }),
};

for (const [at, host] of hosts.entries()) {
  const results = {};
  for (const [name, request] of Object.entries(ports)) {
    const holder = name === "metadata peer" ? "zk1" : "client-writer";
    const clients = [
      undefined,
      { ca: pem("ca") },
      { ca: pem("ca"), cert: pem(holder), key: pem(`${holder}-key`) },
    ];
    results[name] = await Promise.all(clients.map((material) => request(host, at + 1, material)));
  }
  fs.writeSync(1, `${JSON.stringify(results)}\n`);
}
process.exit(0);
