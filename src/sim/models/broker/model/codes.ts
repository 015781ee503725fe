// The numbers of the wire and log formats. The model has its own copy, so that it detects a change of the broker's.

/** RocketMQ's response codes. */
export const codes = {
  success: 0,
  systemError: 1,
  systemBusy: 2,
  unknownRequest: 3,
  illegalMessage: 13,
  notServing: 14,
  forbidden: 16,
  noTopic: 17,
  pullNotFound: 19,
  pullAgain: 20,
  pullOffsetMoved: 21,
  notFound: 22,
  invalidFilter: 23,
  staleReceipt: 24,
  /** For a pull, the same code has this meaning. */
  noSubscription: 24,
  staleSubscription: 25,
  noGroup: 26,
  groupOffline: 206,
  consumerTimeout: 207,
  illegalOperation: 604,
} as const;

/** The first byte of a log entry. */
export const entryKinds = {
  message: 1,
  topic: 2,
  offsets: 3,
  take: 4,
  receipt: 5,
  deleteTopic: 6,
  trim: 9,
  postpone: 10,
  upgradeToThree: 11,
  upgradeToFour: 12,
  upgradeToFive: 15,
  adoption: 13,
  acknowledgements: 14,
  groups: 16,
  deleteGroup: 17,
  reset: 18,
  discard: 30,
  start: 31,
  peers: 32,
  abort: 20,
  checks: 21,
  locks: 23,
} as const;

/** The values of the field `commitOrRollback`. */
export const decisions = { unknown: "0", commit: "8", rollback: "12" } as const;

/** Bits of a message's `sysFlag`. `prepared` is one value of the two `transaction` bits. */
export const messageFlags = { transaction: 0xc, prepared: 0x4, compression: 0x701 } as const;

/** Bits of a pull's `sysFlag`. */
export const pullFlags = { suspends: 2, includesExpression: 4, usesClassFilter: 8 } as const;

/** Bits of a topic's permission. */
export const permissionBits = { inherit: 1, write: 2, read: 4 } as const;
