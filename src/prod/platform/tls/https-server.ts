import type { RequestListener } from "node:http";
import { createServer, type Server, type ServerOptions } from "node:https";
import { latest, sourceOf } from "../process/watched-files.ts";
import type { TlsMaterial } from "./tls-files.ts";

type KeyPair = Pick<TlsMaterial, "cert" | "key">;

const secureOptionsOf = ({ cert, key }: KeyPair): ServerOptions => ({ cert, key, minVersion: "TLSv1.2" });

/** An HTTPS server that follows its certificate's files. It asks for no client certificate. */
export function createHttpsServer(pair: KeyPair, options: ServerOptions, serve: RequestListener): Server {
  const server = createServer({ ...options, ...secureOptionsOf(latest(pair)) }, serve);
  const unwatch = sourceOf(pair)?.watch({
    changed: (current) => server.setSecureContext(secureOptionsOf(current)),
  });
  return server.once("close", () => unwatch?.());
}
