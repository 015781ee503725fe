import { once } from "node:events";
import * as fs from "node:fs";
import * as net from "node:net";
import { expect } from "chai";
import { requireAccess } from "#core/ledger/admin/access";
import {
  bookieProtocol,
  decodeResponse,
  encodeOutgoingRequest,
  type OutgoingRequest,
} from "#core/ledger/protocol/frames";
import { readAccess } from "#prod/clients/common/cluster-access";
import type { ClusterOptions } from "#prod/clients/common/cluster-options";
import { bookieNetwork } from "#prod/clients/ledgers/bookie-network";
import { LedgerClient } from "#prod/clients/ledgers/ledger-client";
import { LedgerTools } from "#prod/maintenance/ledgers/ledger-tools";
import { splitAddress } from "#prod/platform/process/address";
import { Turns } from "#prod/platform/process/turn";
import { framed } from "#prod/platform/wire/start-tls";
import { Authority } from "../../support/authority.ts";
import { ConfigBench, refusal } from "../../support/config-bench.ts";
import { SecureCluster } from "../../support/secure-cluster.ts";

const info: OutgoingRequest = { type: "bookie-info" };

/** Resolves with the status of the response, or with why the client gave up. */
function ask(address: string, options: ClusterOptions, request: OutgoingRequest = info): Promise<string> {
  return new Promise((resolve) => {
    const wire = bookieNetwork(new Turns(), readAccess(options), resolve).connect(address, bookieProtocol, {
      opened: () => undefined,
      frame: (frame) => {
        resolve(decodeResponse(frame).status);
        wire.close();
      },
      drained: () => undefined,
      closed: resolve,
    });
    wire.send(encodeOutgoingRequest(request, 1n));
  });
}

describe("bookies with TLS", () => {
  let cluster: SecureCluster;
  before(async () => {
    cluster = new SecureCluster();
    await cluster.metadata();
    await cluster.format();
  });
  after(() => cluster.stop());
  const secured = (): readonly string[] => [`zkServers=${cluster.secure}`, ...cluster.tlsLines("bookie")];

  describe("one that requires it", () => {
    let bookie: string;
    before(async () => {
      bookie = await cluster.bookie("a", ...secured());
    });

    it("serves no plaintext, and no client without a valid certificate", async () => {
      const { ca } = cluster.tls("");
      const foreign = new Authority();
      const { certificate: cert, key } = foreign.client("admin");
      expect(await ask(bookie, {})).to.equal("EUA");
      expect(await ask(bookie, { tls: { ca } })).to.equal("EUA");
      expect(
        await ask(bookie, { tls: { ca: fs.readFileSync(ca, "utf8") + foreign.certificate, cert, key } }),
      ).to.equal("EUA");
      expect(await ask(bookie, { tls: cluster.tls("client-read") })).to.equal("EOK");
      expect(cluster.log.join()).to.contain("requires TLS, but the connection is plaintext");
    });

    it("lets the role read neither add nor fence", async () => {
      const keys = { ledgerId: 900n, masterKey: new Uint8Array(20) };
      const fence: OutgoingRequest = { type: "read", ...keys, entryId: -1, flag: "FENCE_LEDGER" };
      const body = new Uint8Array(40);
      const writes: OutgoingRequest[] = [
        fence,
        { type: "add", ...keys, entryId: 0, body },
        { type: "write-lac", ...keys, lac: 0, body },
      ];
      for (const request of writes)
        expect(await ask(bookie, { tls: cluster.tls("client-read") }, request)).to.equal("EUA");
      expect(await ask(bookie, { tls: cluster.tls("client-append") }, fence)).to.equal("ENOENTRY");
    });

    it("is reported as not-authorised by a client that it or the metadata server denies", async () => {
      const single = { ensembleSize: 1 };
      const writer = new LedgerClient({ zkServers: cluster.secure, tls: cluster.tls("client-append") });
      const tls = cluster.tls("client-read");
      const reader = new LedgerClient({ zkServers: cluster.plain, tls, clusterTls: "bookies" });
      const secureReader = new LedgerClient({ zkServers: cluster.secure, tls });
      const plain = new LedgerClient({ zkServers: cluster.plain });
      const expectDenied = async (call: Promise<unknown>, text: RegExp): Promise<void> => {
        const fault = await call.catch((error) => error);
        expect(fault).to.include({ code: "not-authorised" });
        expect((fault as Error).message).to.match(text);
      };
      try {
        const [open, closed] = [await writer.create(single), await writer.create(single)];
        await closed.append("one");
        await closed.close();
        await expectDenied((await reader.create(single)).append("one"), /to write ledger .* role append/);
        await expectDenied(plain.open(open.ledgerId, { recover: false }), /to read ledger .* role read/);
        await expectDenied((await plain.open(closed.ledgerId)).get(0), /to read ledger .* role read/);
        const settings = { zkServers: cluster.plain, zkTimeoutMs: 4_000, ledgersRoot: "/ledgers" };
        const check = LedgerTools.use(settings, (tools) => tools.run(requireAccess(tools.context)));
        await expectDenied(check, /denied permission to read: it requires TLS/);
        await expectDenied(secureReader.create(single), /^access to \/ledgers\S* was denied/);
        await expectDenied(reader.open(open.ledgerId), /to fence ledger .* role append/);
      } finally {
        await Promise.all([writer, reader, secureReader, plain].map((client) => client.close()));
      }
    });

    it("disconnects a client that sends a request together with START_TLS, and answers neither", async () => {
      const socket = net.connect(splitAddress(bookie)).on("error", () => undefined);
      socket.write(
        Buffer.concat(
          [{ type: "start-tls" } as const, info].map((one) => framed(encodeOutgoingRequest(one, 1n))),
        ),
      );
      await once(socket.resume(), "close");
      expect(socket.bytesRead).to.equal(0);
    });

    it("is not trusted under another name or CA", async () => {
      expect(
        await ask(bookie.replace("127.0.0.1", "localhost"), { tls: cluster.tls("client-read") }),
      ).to.contain("identity check");
      expect(await ask(bookie, { tls: { ca: new Authority().certificate } })).to.contain(
        "not signed by a CA",
      );
    });
  });

  it("a client with TLS sends no request to a bookie without it, or after a response with more plaintext", async () => {
    const tls = cluster.tls("client-read");
    expect(await ask(await cluster.bookie("a"), { tls })).to.contain("refuses to start TLS");
    const request = bookieProtocol.upgrade.request();
    const accepted = framed(bookieProtocol.upgrade.accept(request));
    const server = net.createServer((socket) => {
      socket.once("data", () => socket.write(Buffer.concat([accepted, accepted])));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const connection = once(server, "connection");
    const answer = ask(`127.0.0.1:${(server.address() as net.AddressInfo).port}`, { tls });
    const [socket] = await connection;
    await once(socket, "close");
    server.close();
    expect(await answer).to.contain("refuses to start TLS");
    expect(socket.bytesRead).to.equal(framed(request).length);
  });

  it("@slow is enabled by rolling restarts while a ledger is written, and then refills a new disk over TLS", async function () {
    this.timeout(120_000);
    const names = ["a", "b", "c"];
    for (const name of names) await cluster.bookie(name);
    const plain = new LedgerClient({ zkServers: cluster.plain });
    const secure = new LedgerClient({ zkServers: cluster.secure, tls: cluster.tls("client-append") });
    try {
      const roll = async (client: LedgerClient, ...lines: string[]): Promise<bigint> => {
        const ledger = await client.create();
        for (const name of names) {
          await Promise.all([cluster.bookie(name, ...lines), ledger.append("during")]);
          await ledger.append("after");
        }
        await ledger.close();
        return ledger.ledgerId;
      };
      const ids = [
        await roll(plain, ...cluster.tlsLines("bookie"), "tlsRequired=false", "clusterTls=none"),
        await roll(plain, ...secured(), "tlsRequired=false"),
        await roll(secure, ...secured()),
      ];
      for (const ledgerId of ids) expect((await secure.open(ledgerId)).lastAddConfirmed).to.equal(5);
      const whole = await secure.create({ ackQuorumSize: 3 });
      await whole.append("on every bookie");
      await whole.close();
      await cluster.stopServer("c");
      fs.rmSync(`${cluster.root}/c`, { recursive: true });
      const bookie = await cluster.bookie("c", ...secured());
      const read: OutgoingRequest = { type: "read", ledgerId: whole.ledgerId, entryId: 0 };
      while ((await ask(bookie, { tls: cluster.tls("client-read") }, read)) !== "EOK")
        await new Promise((resolve) => setTimeout(resolve, 100));
    } finally {
      await Promise.all([plain.close(), secure.close()]);
    }
  });

  describe("configuration", () => {
    let bench: ConfigBench;
    before(() => {
      bench = new ConfigBench();
    });
    after(() => bench.dispose());

    it("honours BookKeeper's keys for PEM files, and explains how to convert other stores", () => {
      const { ca, cert, key } = cluster.tls("bookie");
      const provider = "tlsProviderFactoryClass=org.apache.bookkeeper.tls.TLSContextFactory";
      const stores = [provider, `tlsKeyStore=${key}`, `tlsCertificatePath=${cert}`, `tlsTrustStore=${ca}`];
      const pem = [...stores, "tlsKeyStoreType=PEM", "tlsTrustStoreType=pem"];
      expect(bench.load("bookie", ...pem, "tlsClientAuthentication=true").tls).to.deep.equal(
        bench.load("bookie", ...cluster.tlsLines("bookie")).tls,
      );
      expect(bench.load("bookie", ...pem).tls.clientAuth).to.equal(false);
      expect(refusal(() => bench.load("bookie", ...stores))).to.contain("openssl pkcs12");
    });

    it("accepts plaintext beyond loopback only with allowInsecure", () => {
      const lines = [...cluster.tlsLines("bookie"), "listenHost=0.0.0.0"];
      expect(refusal(() => bench.load("bookie", ...lines))).to.equal("accepted");
      expect(refusal(() => bench.load("bookie", ...lines, "tlsRequired=false"))).to.contain("allowInsecure");
    });

    it("keeps the metadata and bookie connections of a write proxy with a certificate as they were", () => {
      expect(bench.load("proxy", ...cluster.tlsLines("bookie")).access.clusterTls).to.equal("all");
    });
  });
});
