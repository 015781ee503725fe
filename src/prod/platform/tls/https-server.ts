import { constants } from "node:crypto";
import type { RequestListener } from "node:http";
import { createServer, type Server, type ServerOptions } from "node:https";
import { latest, sourceOf } from "../process/watched-files.ts";
import type { TlsMaterial } from "./tls-files.ts";

/** The CAs verify clients, if the option `requestCert` is set. */
type Material = Pick<TlsMaterial, "cert" | "key"> & { readonly ca?: string };

const secureOptionsOf = ({ ca, cert, key }: Material): ServerOptions => ({
  ca,
  cert,
  key,
  minVersion: "TLSv1.2",
  // A session ticket would admit a client based on a certificate that was verified long ago.
  secureOptions: constants.SSL_OP_NO_TICKET,
});

/** An HTTPS server that follows its certificate's files. */
export function createHttpsServer(
  material: Material,
  options: ServerOptions,
  serve: RequestListener,
): Server {
  const server = createServer({ ...options, ...secureOptionsOf(latest(material)) }, serve);
  const unwatch = sourceOf(material)?.watch({
    changed: (current) => server.setSecureContext(secureOptionsOf(current)),
  });
  return server.once("close", () => unwatch?.());
}
