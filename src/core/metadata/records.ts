import { boolean, buffer, bufferView, type Field, int, long, record, ustring, vector } from "./jute.ts";

/** The records of ZooKeeper's client protocol. Fields have their jute names and are in wire order. */

export interface ConnectRequest {
  readonly protocolVersion: number;
  readonly lastZxidSeen: bigint;
  readonly timeOut: number;
  readonly sessionId: bigint;
  readonly passwd: Uint8Array | null;
}

/** A `readOnly` flag follows this record, but old clients omit it. */
export const connectRequest: Field<ConnectRequest> = record<ConnectRequest>({
  protocolVersion: int,
  lastZxidSeen: long,
  timeOut: int,
  sessionId: long,
  passwd: buffer,
});

export interface ConnectResponse {
  readonly protocolVersion: number;
  readonly timeOut: number;
  readonly sessionId: bigint;
  readonly passwd: Uint8Array | null;
}

export const connectResponse: Field<ConnectResponse> = record<ConnectResponse>({
  protocolVersion: int,
  timeOut: int,
  sessionId: long,
  passwd: buffer,
});

export interface RequestHeader {
  readonly xid: number;
  readonly type: number;
}

export const requestHeader: Field<RequestHeader> = record<RequestHeader>({ xid: int, type: int });

export interface ReplyHeader {
  readonly xid: number;
  readonly zxid: bigint;
  readonly err: number;
}

export const replyHeader: Field<ReplyHeader> = record<ReplyHeader>({ xid: int, zxid: long, err: int });

export interface MultiHeader {
  readonly type: number;
  readonly done: boolean;
  readonly err: number;
}

export const multiHeader: Field<MultiHeader> = record<MultiHeader>({ type: int, done: boolean, err: int });
export const multiEnd: MultiHeader = { type: -1, done: true, err: -1 };

export interface Id {
  readonly scheme: string | null;
  readonly id: string | null;
}

export const id: Field<Id> = record<Id>({ scheme: ustring, id: ustring });

export interface Acl {
  readonly perms: number;
  readonly id: Id;
}

export const aclVector: Field<readonly Acl[] | null> = vector(record<Acl>({ perms: int, id }), 12);

export interface Stat {
  readonly czxid: bigint;
  readonly mzxid: bigint;
  readonly ctime: bigint;
  readonly mtime: bigint;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly ephemeralOwner: bigint;
  readonly dataLength: number;
  readonly numChildren: number;
  readonly pzxid: bigint;
}

export const stat: Field<Stat> = record<Stat>({
  czxid: long,
  mzxid: long,
  ctime: long,
  mtime: long,
  version: int,
  cversion: int,
  aversion: int,
  ephemeralOwner: long,
  dataLength: int,
  numChildren: int,
  pzxid: long,
});

export interface CreateRequest {
  readonly path: string | null;
  readonly data: Uint8Array | null;
  readonly acl: readonly Acl[] | null;
  readonly flags: number;
}

/** For create, create2 and createContainer. */
export const createRequest: Field<CreateRequest> = record<CreateRequest>({
  path: ustring,
  data: bufferView,
  acl: aclVector,
  flags: int,
});

/** For createTTL: adds the time to live of a childless znode, in milliseconds. */
export interface CreateTtlRequest extends CreateRequest {
  readonly ttl: bigint;
}

export const createTtlRequest: Field<CreateTtlRequest> = record<CreateTtlRequest>({
  path: ustring,
  data: bufferView,
  acl: aclVector,
  flags: int,
  ttl: long,
});

export interface PathVersion {
  readonly path: string | null;
  readonly version: number;
}

/** For delete and check. */
export const pathVersion: Field<PathVersion> = record<PathVersion>({ path: ustring, version: int });

export interface SetDataRequest {
  readonly path: string | null;
  readonly data: Uint8Array | null;
  readonly version: number;
}

export const setDataRequest: Field<SetDataRequest> = record<SetDataRequest>({
  path: ustring,
  data: bufferView,
  version: int,
});

export interface SetAclRequest {
  readonly path: string | null;
  readonly acl: readonly Acl[] | null;
  readonly version: number;
}

export const setAclRequest: Field<SetAclRequest> = record<SetAclRequest>({
  path: ustring,
  acl: aclVector,
  version: int,
});

export interface PathWatch {
  readonly path: string | null;
  readonly watch: boolean;
}

/** For exists, getData, getChildren and getChildren2. */
export const pathWatch: Field<PathWatch> = record<PathWatch>({ path: ustring, watch: boolean });

export interface PathType {
  readonly path: string | null;
  readonly type: number;
}

/** For checkWatches, removeWatches and addWatch. In addWatch, `type` is the mode. */
export const pathType: Field<PathType> = record<PathType>({ path: ustring, type: int });

export interface AuthPacket {
  readonly type: number;
  readonly scheme: string | null;
  readonly auth: Uint8Array | null;
}

export const authPacket: Field<AuthPacket> = record<AuthPacket>({ type: int, scheme: ustring, auth: buffer });

export const paths: Field<readonly (string | null)[] | null> = vector(ustring);

export interface SetWatches {
  readonly relativeZxid: bigint;
  readonly dataWatches: readonly (string | null)[] | null;
  readonly existWatches: readonly (string | null)[] | null;
  readonly childWatches: readonly (string | null)[] | null;
}

export const setWatches: Field<SetWatches> = record<SetWatches>({
  relativeZxid: long,
  dataWatches: paths,
  existWatches: paths,
  childWatches: paths,
});

export interface WatcherEvent {
  readonly type: number;
  readonly state: number;
  readonly path: string | null;
}

export const watcherEvent: Field<WatcherEvent> = record<WatcherEvent>({
  type: int,
  state: int,
  path: ustring,
});

export interface ClientInfo {
  readonly authScheme: string | null;
  readonly user: string | null;
}

export const clientInfos: Field<readonly ClientInfo[] | null> = vector(
  record<ClientInfo>({ authScheme: ustring, user: ustring }),
  8,
);
