/** The handle under `tls.TLSSocket`. OpenSSL cannot be seeded, so nothing is encrypted, and only issuers are verified. */
import { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";
import type { Guest } from "../guest.ts";
import { errno, realBinding } from "../internals.ts";
import { lastRead, type Request, StreamHandle, writeTo } from "../net/stream-handle.ts";
import { clientName } from "../run/timeline.ts";
import {
  type Alert,
  decodeProtocols,
  decodeRecord,
  encodeProtocols,
  encodeRecord,
  type HandshakeMessage,
} from "./handshake.ts";
import { chainOf, defaultAuthorities, distrust, whyUntrusted } from "./issuers.ts";
import type { SecureContext } from "./secure-context.ts";

const { parseX509 } = realBinding<{ parseX509(bytes: Uint8Array): object }>("crypto");
const cipher = "TLS_AES_256_GCM_SHA384";
const noBytes: Uint8Array = new Uint8Array(0);

export class TlsHandle extends StreamHandle {
  // Node's JavaScript sets these.
  declare readonly _parentWrap: { readonly stream: Duplex };
  declare readonly sni_context: SecureContext | undefined;
  declare readonly onhandshakedone: () => void;
  declare readonly onerror: (error: Error) => void;
  declare readonly oncertcb: (hello: { servername: string }) => void;
  /** @returns the offset of the chosen protocol in the list. */
  declare readonly ALPNCallback: ((list: Buffer) => number | undefined) | undefined;
  readonly #guest: Guest;
  /** For TLS over a `Duplex`, this is a native handle with the same methods. */
  readonly #parent: StreamHandle;
  readonly #isServer: boolean;
  #context: SecureContext;
  #expected: Exclude<HandshakeMessage["type"], "alert"> | "data-or-alert" | "data" | "nothing";
  #received = noBytes;
  /** A write or a shutdown that waits for the handshake. */
  #held: ((status: number) => void) | undefined;
  #servername: string | false = false;
  #protocols: readonly string[] = [];
  #protocol: string | false = false;
  #peerCertificate: string | undefined;
  #peerIssuers: readonly string[] | undefined;
  #clientCertificate: "unwanted" | "optional" | "required" = "unwanted";
  #selectsContext = false;

  constructor(guest: Guest, parent: StreamHandle, context: SecureContext, isServer: boolean) {
    super();
    this.#guest = guest;
    this.#parent = parent;
    this.#context = context;
    this.#isServer = isServer;
    this.#expected = isServer ? "client-hello" : "server-hello";
    parent.onread = (buffer) => {
      const read = lastRead(buffer);
      if (typeof read !== "number") this.receive(read);
      else if (this.#expected !== "nothing") this.emitStatus(read);
      return undefined;
    };
  }

  get writeQueueSize(): number {
    return this.#parent.writeQueueSize;
  }

  start(): void {
    this.#send({ type: "client-hello", servername: this.#servername, protocols: this.#protocols });
  }

  receive(bytes: Uint8Array): void {
    let rest = this.#received.length === 0 ? bytes : Buffer.concat([this.#received, bytes]);
    while (rest.length > 0 && this.#expected !== "nothing") {
      const record = this.#expected === "data" ? "not-tls" : decodeRecord(rest);
      if (record === "incomplete") break;
      if (record !== "not-tls") {
        ({ rest } = record);
        this.#onMessage(record.message);
      } else if (this.#isEstablished) {
        this.#expected = "data";
        rest = this.emitBytes(rest) ?? noBytes;
      } else this.#onPlainTraffic(rest);
    }
    this.#received = rest;
  }

  /** The server has chosen its certificate. */
  certCbDone(): void {
    this.#context = this.sni_context ?? this.#context;
    const { certificate = "", issuers } = this.#context;
    const wantsCertificate = this.#clientCertificate !== "unwanted";
    this.#send({ type: "server-hello", protocol: this.#protocol, certificate, issuers, wantsCertificate });
  }

  write(request: Request | null, bytes: Uint8Array): unknown {
    this.bytesWritten += bytes.length;
    if (this.#isEstablished) return this.#parent.writeBuffer(request, bytes);
    return this.blockedWrite(request, bytes, (done) => {
      this.#held = (status) => (status === 0 ? writeTo(this.#parent, bytes, done) : done(status));
    });
  }

  shutdown(request: Request): number {
    if (this.#isEstablished) return this.#parent.shutdown(request);
    this.#held = (status) => (status === 0 ? this.#parent.shutdown(request) : request.oncomplete?.(status));
    return 0;
  }

  destroySSL(): void {
    this.#expected = "nothing";
    this.#release(errno("ECANCELED"));
  }

  readStart(): number {
    return this.#parent.readStart();
  }

  readStop(): number {
    return this.#parent.readStop();
  }

  getAsyncId(): number {
    return this.#parent.getAsyncId();
  }

  setVerifyMode(isRequested: boolean, isRequired: boolean): void {
    if (isRequested) this.#clientCertificate = isRequired ? "required" : "optional";
  }

  enableCertCb(): void {
    this.#selectsContext = true;
  }

  setKeyCert(context: SecureContext): void {
    this.#context = context;
  }

  setServername(name: string): void {
    this.#servername = name;
  }

  getServername(): string | false {
    return this.#servername;
  }

  setALPNProtocols(list: Uint8Array): void {
    this.#protocols = decodeProtocols(list);
  }

  getALPNNegotiatedProtocol(): string | false {
    return this.#protocol;
  }

  hasPeerCertificate(): boolean {
    return this.#peerCertificate !== undefined;
  }

  verifyError(): Error | null {
    if (this.#peerCertificate === undefined)
      return this.#error("UNABLE_TO_GET_ISSUER_CERT", "unable to get issuer certificate");
    const { timeline, name } = this.#guest.host;
    const { authorities, hasDefaultAuthorities, isOpaque } = this.#context;
    // A placeholder has no issuer, and the test's client is not deployed.
    if (this.#peerCertificate === "" || name === clientName) return null;
    timeline.hasCertificates = true;
    if (this.#peerIssuers === undefined || isOpaque) return null;
    const code = whyUntrusted(chainOf(decode(this.#peerCertificate), this.#peerIssuers.map(decode)), [
      ...authorities,
      ...(hasDefaultAuthorities ? defaultAuthorities(this.#guest) : []),
    ]);
    if (code === undefined) return null;
    if (this.#clientCertificate === "required")
      timeline.notConnected(name, `does not trust the certificate of ${this.#peerName}: ${distrust[code]}`);
    return this.#error(code, distrust[code]);
  }

  getPeerCertificate(): object {
    return this.#describe(this.#peerCertificate);
  }

  getCertificate(): object {
    return this.#describe(this.#context.certificate);
  }

  getPeerX509Certificate(): object | undefined {
    return nativeCertificate(this.#peerCertificate);
  }

  getX509Certificate(): object | undefined {
    return nativeCertificate(this.#context.certificate);
  }

  getProtocol(): string {
    return "TLSv1.3";
  }

  getCipher(): object {
    return this.#guest.realm.adopt({ name: cipher, standardName: cipher, version: this.getProtocol() });
  }

  getEphemeralKeyInfo(): object | null {
    return this.#isServer ? null : new this.#guest.realm.Object();
  }

  isSessionReused(): boolean {
    return false;
  }

  /** TLS 1.3 has no renegotiation. */
  renegotiate(): never {
    throw this.#error("ERR_SSL_WRONG_SSL_VERSION", "wrong ssl version");
  }

  exportKeyingMaterial(): never {
    return this.#guest.refuse("TLS keying material");
  }

  enablePskCallback(): never {
    return this.#guest.refuse("TLS with pre-shared keys");
  }

  get #isEstablished(): boolean {
    return this.#expected === "data" || this.#expected === "data-or-alert";
  }

  get #peerName(): string {
    return this.#isServer ? "a client" : this.#servername || "the server";
  }

  #onMessage(message: HandshakeMessage): void {
    if (message.type === "alert") return this.#fail(message.alert);
    if (message.type !== this.#expected) return this.#fail("UNEXPECTED_MESSAGE");
    if (message.type === "client-hello") return this.#onClientHello(message.servername, message.protocols);
    this.#peerCertificate = message.certificate;
    this.#peerIssuers = message.issuers;
    this.#expected = "data";
    if (message.type === "server-hello") {
      const certificate = message.wantsCertificate ? this.#context.certificate : undefined;
      // As in TLS 1.3, the client learns only after its handshake that the server insists on a certificate.
      if (message.wantsCertificate && certificate === undefined) this.#expected = "data-or-alert";
      this.#protocol = message.protocol;
      this.#send({ type: "finished", certificate, issuers: certificate ? this.#context.issuers : undefined });
    } else if (message.certificate === undefined && this.#clientCertificate === "required")
      return this.#fail("PEER_DID_NOT_RETURN_A_CERTIFICATE", "TLSV13_ALERT_CERTIFICATE_REQUIRED");
    this.onhandshakedone();
    this.#release(0);
  }

  #onClientHello(servername: string | false, offered: readonly string[]): void {
    this.#servername = servername;
    this.#expected = "finished";
    if (offered.length > 0 && (this.#protocols.length > 0 || this.ALPNCallback !== undefined)) {
      const list = encodeProtocols(offered);
      const [chosen] =
        this.ALPNCallback === undefined
          ? this.#protocols.filter((name) => offered.includes(name))
          : decodeProtocols(list.subarray(this.ALPNCallback(list) ?? list.length));
      if (chosen === undefined)
        return this.#fail("NO_APPLICATION_PROTOCOL", "TLSV1_ALERT_NO_APPLICATION_PROTOCOL");
      this.#protocol = chosen;
    }
    if (this.#selectsContext) this.oncertcb({ servername: servername || "" });
    else this.certCbDone();
  }

  #onPlainTraffic(bytes: Uint8Array): void {
    const { timeline, name } = this.#guest.host;
    timeline.notConnected(name, `expects TLS, but ${this.#peerName} does not use it on this connection`);
    const isHttp =
      this.#isServer && /^(GET |POST|HEAD|PUT )/.test(String.fromCharCode(...bytes.subarray(0, 4)));
    this.#fail(isHttp ? "HTTP_REQUEST" : "WRONG_VERSION_NUMBER");
  }

  /** @param reason as OpenSSL names it. @param alert notifies the peer. */
  #fail(reason: string, alert?: Alert): void {
    if (alert !== undefined) this.#send({ type: "alert", alert });
    const error = this.#error(
      `ERR_SSL_${reason}`,
      `SSL routines: ${reason.toLowerCase().replaceAll("_", " ")}`,
    );
    // After the handshake, the socket stays open until the peer closes it.
    if (alert !== undefined || !this.#isEstablished) this.#expected = "nothing";
    this.#release(errno("EPROTO"));
    this.onerror(error);
  }

  #release(status: number): void {
    const held = this.#held;
    this.#held = undefined;
    held?.(status);
  }

  #send(message: HandshakeMessage): void {
    const record = encodeRecord(message);
    // A native handle takes only one write at a time, but its stream has a queue.
    if (this.#parent instanceof StreamHandle) this.#parent.write({}, record);
    else this._parentWrap.stream.write(record);
  }

  #error(code: string, message: string): Error {
    return Object.assign(new this.#guest.realm.Error(message), { code });
  }

  #describe(certificate: string | undefined): object {
    const fields = certificate ? decode(certificate).toLegacyObject() : {};
    return this.#guest.realm.adopt(fields);
  }
}

function decode(certificate: string): X509Certificate {
  return new X509Certificate(Buffer.from(certificate, "base64"));
}

function nativeCertificate(certificate: string | undefined): object | undefined {
  return certificate ? parseX509(Buffer.from(certificate, "base64")) : undefined;
}

// There are no sessions, tickets, OCSP responses or secrets.
for (const name of [
  ...["enableALPNCb", "enableKeylogCallback", "enableSessionCallbacks", "enableTrace", "getFinished"],
  ...["getPeerFinished", "getProviderType", "getSession", "getSharedSigalgs", "getTLSTicket", "requestOCSP"],
  ...["setMaxSendFragment", "setSession", "writesIssuedByPrevListenerDone"],
])
  Object.defineProperty(TlsHandle.prototype, name, { value: () => undefined });
