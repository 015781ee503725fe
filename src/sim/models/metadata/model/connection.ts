import { ByteReader, sameBytes } from "../../../../core/base/bytes.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import type { MetadataLimits } from "../../../../core/metadata/limits.ts";
import { allows, digests, type Identity, may, passwords, userBytes, withUser } from "./acls.ts";
import { configPath, type ModelConfig } from "./config.ts";
import { type Field, readBytes, readInt, readLong, sizeOf } from "./fields.ts";
import { read } from "./reads.ts";
import {
  adminOps,
  codes,
  eventXid,
  type Request,
  type Sasl,
  writeOps,
  znodeName,
  znodesOf,
} from "./requests.ts";
import type { ConnectCommand, ModelCommand, ModelState, Step } from "./state.ts";
import { ModelWatches } from "./watches.ts";
import { aclEntries, setsHardQuota } from "./writes.ts";
import { events, type Result, type Trigger } from "./znodes.ts";

/** What a client's certificate allows. */
export type Access = "read" | "append" | "admin";

/** What the model of a connection needs from its server. */
export interface ServerView {
  readonly state: ModelState;
  readonly config: ModelConfig;
  readonly limits: MetadataLimits;
  readonly hasTtl: boolean;
  readonly wallMs: number;
  /** Which of `sasl` and `x509` it enables, and of which schemes a client must have an identity. */
  readonly authentication: { readonly schemes: readonly string[]; readonly required: readonly string[] };
  /** Whether its group has the format that these schemes need. */
  readonly isUpgraded: boolean;
  /** Draws the random bytes that the server will get for its next challenge. */
  drawNonce(): Uint8Array;
  now(): Micros;
  /** Called after each response, which may have set watches. */
  limitWatches(): void;
}

export interface ExpectedFrame {
  readonly what: string;
  readonly about: readonly string[];
  readonly fields: readonly Field[];
  readonly bytes: number;
  readonly since: Micros;
}

interface Reply {
  readonly result: Result;
  /** By default, that of the server's state. */
  readonly zxid?: number;
  readonly isLast?: boolean;
}

interface Call {
  readonly xid: number;
  readonly request: Request;
  readonly bytes: number;
  readonly since: Micros;
  readonly identities: readonly Identity[];
  /** A command that must be applied first, or the reply. Undefined for a read. */
  outcome: ModelCommand | Reply | undefined;
}

/** A connect request. For a new session, the server chooses the id and the password. */
export type Handshake = Omit<ConnectCommand, "origin">;

/** The model of one client connection: from its requests and the applied entries, the frames that it must be sent. */
export class ModelConnection {
  readonly watches: ModelWatches = new ModelWatches();
  /** Requests without a response, and frames that have not been sent; oldest first. */
  readonly calls: Call[] = [];
  readonly unsent: ExpectedFrame[] = [];
  phase: "new" | "connecting" | "open" | "closing" = "new";
  /** 0 until the connection has a session. */
  session = 0n;
  timeoutMs = 0;
  handshake: Handshake | undefined;
  /** Why the server must close the connection now. */
  mustClose: string | undefined;
  /** The server must close the connection after the unsent frames. */
  closesAfterSending = false;
  private readonly server: ServerView;
  private readonly access: Access;
  private identities: readonly Identity[];
  private challenge: Uint8Array | undefined;
  private hasReadOnlyFlag = false;
  private attachment = 0;
  private sequence = 0;

  constructor(server: ServerView, host: string, access: Access, subject?: string) {
    this.server = server;
    this.access = access;
    this.identities = [{ scheme: "ip", id: host }];
    if (subject !== undefined && server.authentication.schemes.includes("x509"))
      this.add({ scheme: "x509", id: subject });
  }

  connect(frame: Uint8Array): void {
    const { limits, state } = this.server;
    this.phase = "connecting";
    try {
      const r = new ByteReader(frame, 4);
      const [lastZxid, requestedMs, session, password] = [readLong(r), readInt(r), readLong(r), readBytes(r)];
      const timeout = Math.max(
        limits.sessionTimeoutMin,
        Math.min(limits.sessionTimeoutMax, requestedMs * millisecond),
      );
      const resumes = session !== 0n;
      this.hasReadOnlyFlag = r.remaining > 0;
      if (!resumes && state.sessions.size >= limits.sessionsMax)
        this.mustClose = "the session limit is reached";
      else
        this.handshake = {
          kind: "connect",
          resumes,
          session,
          lastZxid,
          password: password ?? new Uint8Array(0),
          timeoutMs: timeout / millisecond,
        };
    } catch {
      this.mustClose = "its connect request is malformed";
    }
  }

  /** @returns the command that the server must append to the log for this request, if any. */
  request(xid: number, request: Request, bytes: number): ModelCommand | undefined {
    const { identities } = this;
    const outcome = this.admit(request);
    this.calls.push({ xid, request, bytes, since: this.server.now(), identities, outcome });
    this.respond();
    return outcome !== undefined && "kind" in outcome ? outcome : undefined;
  }

  private admit(request: Request): Call["outcome"] {
    const { op } = request;
    const { limits, wallMs, hasTtl, authentication, isUpgraded } = this.server;
    const { required } = authentication;
    const isAdmitted = required.length === 0 || required.some((scheme) => this.has(scheme));
    if (!isAdmitted && op !== "auth" && op !== "sasl") return this.refuse(codes.authRequired, 0);
    if (adminOps.has(op) ? this.access !== "admin" : writeOps.has(op) && this.access === "read")
      return { result: codes.noAuth };
    if (op === "unknown") return this.refuse(codes.unimplemented, -1);
    if (op === "sasl") return this.logIn(request);
    if (op === "auth")
      return request.isTruncated === true
        ? this.refuse(codes.authFailed, 0)
        : this.authenticate(request.scheme, request.credentials);
    if (op === "sync" && request.isTruncated !== true) return { kind: "sync" };
    if (!writeOps.has(op) && !adminOps.has(op) && op !== "closeSession") return undefined;
    const { session, attachment, identities } = this;
    if (setsHardQuota(request)) return { result: codes.unimplemented };
    if (!isUpgraded && authentication.schemes.length > 0 && this.needsUpgrade(request)) {
      this.mustClose = "an older server would apply its write differently";
      return undefined;
    }
    if (
      aclEntries(request).filter(({ scheme }) => scheme === "auth").length * userBytes(identities) >
      limits.expandedAclBytesMax
    )
      return { result: codes.invalidAcl };
    if (op === "closeSession") this.phase = "closing";
    this.sequence += 1;
    return {
      kind: "write",
      request,
      session,
      attachment,
      sequence: this.sequence,
      identities,
      schemes: isUpgraded ? authentication.schemes : [],
      timeMs: wallMs,
      hasTtl,
    };
  }

  private refuse(err: number, zxid: number): Reply {
    this.phase = "closing";
    return { result: err, zxid, isLast: true };
  }

  private has(scheme: string): boolean {
    return this.identities.some((identity) => identity.scheme === scheme);
  }

  private needsUpgrade(request: Request): boolean {
    const isNew = (scheme: string): boolean =>
      ["sasl", "x509"].some((one) => scheme === one || (scheme === "auth" && this.has(one)));
    return aclEntries(request).some(({ scheme }) => isNew(scheme));
  }

  /** @returns false if the connection would have too many identities. */
  private add(user: Identity): boolean {
    const { identitiesMax, identityBytesMax } = this.server.limits;
    const identities = withUser(this.identities, user);
    const fits = identities.length <= identitiesMax && userBytes(identities) <= identityBytesMax;
    if (fits) this.identities = identities;
    return fits;
  }

  private authenticate(scheme: string, credentials: string): Reply {
    const succeeds =
      scheme === "digest"
        ? this.add({ scheme, id: digests.get(credentials) ?? "" })
        : ["ip", "x509"].includes(scheme) && this.has(scheme);
    return succeeds ? { result: [], zxid: 0 } : this.refuse(codes.authFailed, 0);
  }

  private logIn({ response }: Sasl): Reply {
    const { schemes, required } = this.server.authentication;
    const reply = (token: Uint8Array | null): Reply => ({ result: [["token", "bytes", token]], zxid: 0 });
    if (!schemes.includes("sasl")) return reply(null);
    const { challenge } = this;
    this.challenge = undefined;
    if (challenge === undefined || response === undefined) {
      const nonce = Array.from(this.server.drawNonce(), (byte) => (256 + byte).toString(16).slice(1)).join(
        "",
      );
      this.challenge = utf8(
        `realm="zk-sasl-md5",nonce="${nonce}",qop="auth",charset=utf-8,algorithm=md5-sess`,
      );
      return reply(this.challenge);
    }
    const isRight =
      sameBytes(response.challenge, challenge) && passwords.get(response.user) === response.password;
    if (isRight && this.add({ scheme: "sasl", id: response.user })) return reply(response.expected);
    return this.refuse(required.includes("sasl") ? codes.authRequired : codes.authFailed, 0);
  }

  /** The first half of an entry, for every connection of the server: its events, and the sessions that it affects. */
  observe({ triggers, ended, command, connected }: Step): void {
    if (this.session === 0n || this.mustClose !== undefined) return;
    for (const trigger of triggers)
      if (this.watches.fire(trigger) && allows(trigger.acl, may.read, this.identities)) this.notify(trigger);
    if (ended.includes(this.session) && !this.awaits(command)) this.mustClose = "its session has ended";
    if (command.kind === "connect" && command.session === this.session && connected === "attached")
      this.mustClose = "its session has moved to another connection";
  }

  configChanged(): void {
    const acl = this.server.state.znodes.get(configPath)?.acl ?? [];
    const trigger: Trigger = { type: "dataChanged", path: configPath, acl };
    if (this.mustClose === undefined && this.watches.fire(trigger) && allows(acl, may.read, this.identities))
      this.notify(trigger);
  }

  awaits(command: ModelCommand): boolean {
    return this.calls.some(({ outcome }) => outcome === command);
  }

  /** The second half, for the connection that requested the entry. */
  complete(step: Step): void {
    const { command, result, after } = step;
    if (this.mustClose !== undefined) return;
    if (command.kind === "connect") return this.attach(command, step);
    const call = this.calls.find(({ outcome }) => outcome === command);
    if (call === undefined) return;
    if (command.kind === "sync") call.outcome = undefined;
    else if (result === undefined) this.mustClose = "one of its writes was ignored";
    else call.outcome = { result, zxid: after.zxid, isLast: call.request.op === "closeSession" };
    this.respond();
  }

  private attach({ session, password }: ConnectCommand, { connected, after }: Step): void {
    if (connected === "taken") return;
    if (connected === "ahead") {
      this.mustClose = "its client has seen a later zxid";
      return;
    }
    const isAttached = connected === "attached";
    const timeoutMs = after.sessions.get(session)?.timeoutMs ?? 0;
    this.expect(
      "the connect response",
      [],
      [
        ["protocolVersion", "int", 0],
        ["timeOut", "int", isAttached ? timeoutMs : 0],
        ["sessionId", "long", isAttached ? session : 0],
        ["passwd", "bytes", isAttached ? password : new Uint8Array(16)],
        ...(this.hasReadOnlyFlag ? [["readOnly", "byte", 0] as const] : []),
      ],
    );
    this.closesAfterSending = !isAttached;
    if (!isAttached) return;
    this.phase = "open";
    this.session = session;
    this.timeoutMs = timeoutMs;
    this.attachment = after.index;
  }

  /** Responses are in request order. A read sees the state when the requests before it are complete. */
  private respond(): void {
    for (let call = this.calls[0]; call !== undefined && this.mustClose === undefined; call = this.calls[0]) {
      const { xid, request, outcome } = call;
      if (outcome !== undefined && "kind" in outcome) return;
      this.calls.shift();
      const { result, zxid = this.server.state.zxid, isLast }: Reply = outcome ?? { result: this.read(call) };
      const afterError: Field[] = request.op === "sasl" ? [["token", "bytes", null]] : [];
      const isError = typeof result === "number";
      const header = replyHeader(xid, zxid, isError ? result : codes.ok);
      this.expect(`the response to ${request.op}`, znodesOf(request), [
        ...header,
        ...(isError ? afterError : result),
      ]);
      this.closesAfterSending ||= isLast === true;
      this.server.limitWatches();
    }
  }

  private read({ request, identities }: Call): Result {
    const { session, watches, server } = this;
    const { responseBytesMax } = server.limits;
    const notify = (event: Omit<Trigger, "acl">): void => this.notify(event);
    return read(request, {
      znodes: server.state.znodes,
      config: server.config,
      session,
      identities,
      watches,
      responseBytesMax,
      notify,
    });
  }

  private notify({ type, path, zxid = -1 }: Omit<Trigger, "acl">): void {
    const event: Field[] = [
      ["event type", "int", events[type]],
      ["state", "int", 3],
      ["path", "text", path],
    ];
    this.expect(`a ${type} event`, [znodeName(path)], [...replyHeader(eventXid, zxid, codes.ok), ...event]);
  }

  private expect(what: string, about: readonly string[], fields: readonly Field[]): void {
    this.unsent.push({ what, about, fields, bytes: sizeOf(fields), since: this.server.now() });
  }
}

function replyHeader(xid: number, zxid: number, err: number): Field[] {
  return [
    ["xid", "int", xid],
    ["zxid", "long", zxid],
    ["error code", "int", err],
  ];
}
