import { mebibyte } from "../base/units.ts";
import type { WireProtocol } from "../io/wire.ts";
import { defaultMetadataLimits } from "./limits.ts";

/** The constants of ZooKeeper's protocol. Source: observed on 3.8.0 and 3.9.3. */

export const operations = {
  create: 1,
  delete: 2,
  exists: 3,
  getData: 4,
  setData: 5,
  getACL: 6,
  setACL: 7,
  getChildren: 8,
  sync: 9,
  ping: 11,
  getChildren2: 12,
  check: 13,
  multi: 14,
  create2: 15,
  reconfig: 16,
  checkWatches: 17,
  removeWatches: 18,
  createContainer: 19,
  createTTL: 21,
  multiRead: 22,
  auth: 100,
  setWatches: 101,
  sasl: 102,
  getEphemerals: 103,
  getAllChildrenNumber: 104,
  setWatches2: 105,
  addWatch: 106,
  whoAmI: 107,
  closeSession: -11,
  error: -1,
} as const;

export type OperationName = keyof typeof operations;

export const errors = {
  ok: 0,
  /** The server failed to handle the request. */
  systemError: -1,
  /** The result of the operations that follow the failed one in a multi. */
  runtimeInconsistency: -2,
  marshalling: -5,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  invalidAcl: -114,
  authFailed: -115,
  noWatcher: -121,
  reconfigDisabled: -123,
  /** The server requires a login, and the client has none. */
  authRequired: -124,
} as const;

export type ErrorName = keyof typeof errors;
/** A code of `errors`. */
export type ErrorCode = (typeof errors)[ErrorName];

export const permissions = { read: 1, write: 2, create: 4, delete: 8, admin: 16, all: 31 } as const;

export const createFlags = {
  persistent: 0,
  ephemeral: 1,
  persistentSequential: 2,
  ephemeralSequential: 3,
  container: 4,
  /** These two are valid only with createTTL. */
  persistentTtl: 5,
  persistentSequentialTtl: 6,
} as const;

export const eventTypes = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const;
export type EventType = (typeof eventTypes)[keyof typeof eventTypes];
/** The only state that a server sends. */
export const syncConnected = 3;

export const reservedXids = { event: -1, ping: -2, auth: -4 } as const;

/** The commands that a client can send instead of a first frame. */
export const fourLetterWords: readonly string[] =
  "ruok isro srvr stat mntr conf envi cons dump wchs wchc wchp dirs srst crst".split(" ");

/** Our own word, for `quorumlog status`. Like `srvr`, it is always enabled. */
export const reportWord = "qlst";

export const zookeeperProtocol: WireProtocol = {
  name: "zookeeper",
  frameBytesMax: defaultMetadataLimits.requestBytesMax,
  firstFrameBytesMax: 1_024,
  // A long list of children, or data plus its Stat, can exceed the limit for requests.
  answerBytesMax: 64 * mebibyte,
  words: [...fourLetterWords, reportWord],
};
