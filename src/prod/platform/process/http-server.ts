import type { RequestListener, Server, ServerOptions } from "node:http";

/**
 * `createServer` of `node:http`. An `import` of that module evaluates all its lazy exports. They include
 * `WebSocket`, which loads the whole implementation of `fetch` and takes about 4 MiB.
 */
export function createHttpServer(options: ServerOptions, serve: RequestListener): Server {
  return process.getBuiltinModule("node:http").createServer(options, serve);
}
