import { once } from "node:events";
import * as net from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { expect } from "chai";
import { dialProxy } from "#prod/clients/streams/grpc-proxy-link";
import { streamsService } from "#prod/clients/streams/proxy-messages";
import { Turns } from "#prod/platform/process/turn";
import { contextOf } from "#prod/platform/tls/tls-context";
import { streamsMethods, type WriteCall } from "#prod/servers/write-proxy/proxy-calls";
import { freePort } from "../../../support/free-ports.ts";
import { Authority } from "../../support/authority.ts";

describe("a connection to a write proxy", () => {
  const redirect = (call: WriteCall) =>
    call.on("data", ([{ id }]) => call.write([{ id, outcome: { owner: "other" } }]));

  /** Pings the proxy, and sends one record. */
  async function converse(service: object, methods: object): Promise<unknown[]> {
    const server = new Server();
    server.addService(service, methods);
    const port = await promisify(server.bindAsync.bind(server))(
      "127.0.0.1:0",
      ServerCredentials.createInsecure(),
    );
    const seen: unknown[] = [];
    await new Promise<void>((resolve) => {
      const send = () =>
        link.send({ id: 1, attempt: 0, stream: "s", txid: undefined, payload: new Uint8Array(0) });
      const end = (event: unknown) => {
        seen.push(event);
        link.close();
        resolve();
      };
      const events = {
        opened: () => link.ping(send),
        answered: (_id: number, outcome: object) => end(outcome),
        lost: (lost: string) => end({ lost }),
        refused: (refused: string) => end({ refused }),
      };
      const link = dialProxy(`127.0.0.1:${port}`, events, { turns: new Turns(), tls: undefined }, "ours");
    });
    server.forceShutdown();
    return seen;
  }

  it("opens once the proxy has confirmed deduplication", async () => {
    expect(
      await converse(
        streamsService,
        streamsMethods(() => "ours", redirect),
      ),
    ).to.deep.equal([{ owner: "other" }]);
  });

  it("sends nothing to a proxy that cannot deduplicate, and says how to upgrade", async () => {
    const [{ lost }] = await converse({ Write: streamsService.Write }, { Write: redirect });
    expect(lost).to.match(/old version.*stop all servers/);
  });

  it("does not open to another namespace", async () => {
    expect(
      await converse(
        streamsService,
        streamsMethods(() => "theirs", redirect),
      ),
    ).to.deep.equal([{ refused: "it serves another namespace" }]);
  });

  it("ignores an HTTP proxy in the environment", async () => {
    const saved = process.env;
    process.env = { grpc_proxy: `http://127.0.0.1:${await freePort()}` };
    try {
      const seen = await converse(
        streamsService,
        streamsMethods(() => "ours", redirect),
      );
      expect(seen.at(-1)).to.deep.equal({ owner: "other" });
    } finally {
      process.env = saved;
    }
  });

  it("does not connect after it is closed", async () => {
    const accepted: net.Socket[] = [];
    const server = net.createServer((socket) => accepted.push(socket)).listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = `127.0.0.1:${server.address().port}`;
    dialProxy(address, { lost: expect.fail }, { turns: new Turns(), tls: undefined }).close();
    await pause(300);
    for (const socket of accepted) socket.destroy();
    server.close();
    expect(accepted).to.have.lengthOf(0);
  });

  for (const host of ["127.0.0.1", "localhost"])
    it(`closes its socket if the proxy at ${host} never completes the TLS handshake`, async () => {
      const server = net.createServer().listen(0, "127.0.0.1");
      await once(server, "listening");
      const link = dialProxy(
        `${host}:${server.address().port}`,
        { lost: expect.fail },
        { turns: new Turns(), tls: contextOf(new Authority().material()) },
      );
      const [socket] = await once(server, "connection");
      try {
        await once(socket, "data");
        link.close();
        await once(socket, "close", { signal: AbortSignal.timeout(5_000) });
      } finally {
        socket.destroy();
        server.close();
      }
    });
});
