import type { IncomingMessage, ServerResponse } from "node:http";
import type { Server } from "node:net";

export type StandInHandler = (request: Request, state: unknown) => unknown;

export interface StandInCall {
  readonly method: string;
  readonly url: string;
  readonly body: string;
  readonly idempotencyKey: string | undefined;
}

/** Serves a handler over both HTTP and HTTPS on each port. It runs `inRealm`. */
export function serveStandIn(
  handler: StandInHandler,
  state: unknown,
  ports: readonly number[],
  onCall: (call: StandInCall) => void,
): void {
  const respond = async (
    incoming: IncomingMessage,
    body: Buffer,
    outgoing: ServerResponse,
  ): Promise<void> => {
    const { method = "GET", url = "/", socket } = incoming;
    const origin = `${"encrypted" in socket ? "https" : "http"}://${incoming.headers.host}`;
    const request = new Request(url.startsWith("/") ? origin + url : url, {
      method,
      headers: incoming.headers as Record<string, string>,
      body: method === "GET" || method === "HEAD" ? null : body,
    });
    onCall({
      method,
      url,
      body: body.toString(),
      idempotencyKey: incoming.headers["idempotency-key"]?.toString(),
    });
    const result = await handler(request, state);
    let response: Response;
    if (result instanceof Response) response = result;
    else if (result === undefined) response = new Response(null, { status: 204 });
    else response = typeof result === "string" ? new Response(result) : Response.json(result);
    if (response.type === "error") return void socket.destroy();
    outgoing.writeHead(response.status, [...response.headers].flat());
    for await (const chunk of response.body ?? []) outgoing.write(chunk);
    outgoing.end();
  };
  // The handler sees only complete requests, so a caller's crash cannot make it throw.
  const onRequest = (incoming: IncomingMessage, outgoing: ServerResponse): void => {
    const chunks: Buffer[] = [];
    incoming.on("data", (chunk) => chunks.push(chunk));
    incoming.on("end", () => respond(incoming, Buffer.concat(chunks), outgoing));
  };
  const plain: Server = process.getBuiltinModule("http").createServer(onRequest);
  const secure: Server = process.getBuiltinModule("https").createServer(onRequest);
  const tlsHandshake = 0x16;
  for (const port of ports) {
    const listener = process.getBuiltinModule("net").createServer((socket) => {
      socket.on("error", () => socket.destroy());
      socket.once("data", (first) => {
        socket.pause().unshift(first);
        if (first[0] === tlsHandshake) secure.emit("connection", socket);
        else plain.emit("connection", socket.resume());
      });
    });
    listener.listen(port);
  }
}
