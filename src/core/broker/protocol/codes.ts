/** The supported request codes of the remoting protocol. */
export const requests = {
  sendMessage: 10,
  pullMessage: 11,
  queryMessage: 12,
  queryConsumerOffset: 14,
  updateConsumerOffset: 15,
  createTopic: 17,
  createTopics: 18,
  getAllTopicConfig: 21,
  updateBrokerConfig: 25,
  getBrokerConfig: 26,
  getBrokerRuntimeInfo: 28,
  searchOffsetByTime: 29,
  getMaxOffset: 30,
  getMinOffset: 31,
  getEarliestStoreTime: 32,
  viewMessageById: 33,
  heartBeat: 34,
  unregisterClient: 35,
  /** A consumer failed to process a message. It is redelivered later, or goes to the dead-letter queue. */
  sendMessageBack: 36,
  endTransaction: 37,
  getConsumerListByGroup: 38,
  checkTransaction: 39,
  notifyConsumerIdsChanged: 40,
  lockQueues: 41,
  unlockQueues: 42,
  checkFilter: 46,
  putValue: 100,
  getValue: 101,
  deleteValue: 102,
  registerBroker: 103,
  unregisterBroker: 104,
  getRouteOfTopic: 105,
  getClusterInfo: 106,
  createConsumerGroup: 200,
  getAllConsumerGroups: 201,
  getTopicStats: 202,
  getConsumerConnections: 203,
  getProducerConnections: 204,
  wipeWritePermission: 205,
  getAllTopics: 206,
  deleteConsumerGroup: 207,
  getConsumeStats: 208,
  deleteTopicInBroker: 215,
  deleteTopicInNameService: 216,
  getValues: 219,
  resetClientOffset: 220,
  resetOffset: 222,
  getTopicsByCluster: 224,
  createConsumerGroups: 225,
  getGroupsOfTopic: 300,
  getSystemTopicsOfNameServer: 304,
  getSystemTopicsOfBroker: 305,
  cleanExpiredQueues: 306,
  getConsumerRunningInfo: 307,
  consumeDirectly: 309,
  sendMessageV2: 310,
  getUnitTopics: 311,
  getUnitSubscribedTopics: 312,
  getUnitSubscribedOtherTopics: 313,
  cloneOffsets: 314,
  viewStatistics: 315,
  cleanUnusedTopics: 316,
  getAllConsumeStats: 317,
  updateNameServerConfig: 318,
  getNameServerConfig: 319,
  sendBatch: 320,
  queryConsumeQueue: 321,
  sendReply: 324,
  sendReplyV2: 325,
  pushReply: 326,
  addWritePermission: 327,
  getAllProducers: 328,
  deleteExpiredLog: 329,
  getTopicsOfGroup: 343,
  getSubscription: 345,
  getTopicConfig: 351,
  getConsumerGroup: 352,
  litePullMessage: 361,
  popMessage: 200_050,
  ackMessage: 200_051,
  changeInvisibleTime: 200_053,
  /** Not RocketMQ's: the proxy fetches the half messages that its producers must decide. */
  pollTransactionChecks: 290_039,
  /** Not RocketMQ's: ends a waiting pop. With `isLost`, it also returns the messages that the pop has taken. */
  withdrawPop: 290_040,
  /** Not RocketMQ's: the proxy fetches the messages that a push consumer was processing when its last proxy stopped. */
  listParkedLeases: 290_045,
  /** Not RocketMQ's: makes a popped dead letter available to its group again. */
  replayDeadLetter: 290_050,
  /** Not RocketMQ's: how many messages of each group and topic are waiting, in flight, retrying and dead. */
  getGroupCounts: 290_051,
  /** Not RocketMQ's: acknowledges several messages in one entry. */
  ackMessages: 290_052,
  /** Not RocketMQ's: replays or discards the dead letter at an offset. */
  resolveDeadLetter: 290_060,
  /** Not RocketMQ's: whether the messages at some offsets are still dead letters. */
  getDeadLetterStates: 290_061,
  /** Not RocketMQ's: the popped messages that wait for another attempt, with their errors. */
  listRetries: 290_062,
  /** Not RocketMQ's: lets a group without progress start at a time. */
  startGroup: 290_063,
  /** Not RocketMQ's: a name server stops waiting for a broker group that is down. */
  forgetBrokerGroup: 290_064,
  /**
   * Not RocketMQ's: as `sendBatch`, but each message goes to the queue of its own message group. It has its own code,
   * because a broker that ignored a field would put all into one queue, and so break their order.
   */
  sendKeyedBatch: 290_065,
} as const;

export const responseCodes = {
  success: 0,
  systemError: 1,
  /** The broker is overloaded, and has stored nothing. */
  systemBusy: 2,
  unknownRequest: 3,
  illegalMessage: 13,
  notServing: 14,
  forbidden: 16,
  noTopic: 17,
  pullNotFound: 19,
  /** The messages that were scanned did not match the filter, but there are more. */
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

/** The template for topics that are created automatically when a producer first writes to them. */
export const defaultTopic = "TBW102";
/** Apache's brokers refuse a `createTopic` request without these fields. */
export const fixedTopicFields = { defaultTopic: "TBW102", topicFilterType: "SINGLE_TAG" } as const;
/** Among the attributes of a `createTopic` request: change the queues even if that reorders messages. */
export const forceAttribute = "+force=true";
export const defaultTraceTopic = "RMQ_SYS_TRACE_TOPIC";
export const retryTopicOf = (group: string): string => `%RETRY%${group}`;
export const deadLetterTopicOf = (group: string): string => `%DLQ%${group}`;
/** Tools read messages under these names. They need not be created, and no message waits for them. */
export const isBuiltInGroup = (group: string): boolean =>
  group === "" || group === "TOOLS_CONSUMER" || group.startsWith("CID_RMQ_SYS_");
export const topicNameRule: RegExp = /^[%|a-zA-Z0-9_-]{1,127}$/;
/** A group name is valid if the name of its retry topic is. */
export const isGroupName = (group: string): boolean =>
  group !== "" && topicNameRule.test(retryTopicOf(group));

/** Permissions of a topic's queues. */
export const permissions = { inherit: 1, write: 2, read: 4 } as const;

/**
 * Bits of a message's `sysFlag`: compression and its codec, the transaction state, and whether the addresses
 * are IPv6.
 */
export const sysFlags = {
  compressed: 0x1,
  transaction: 0xc,
  prepared: 0x4,
  committed: 0x8,
  rolledBack: 0xc,
  bornHostV6: 0x10,
  storeHostV6: 0x20,
  compression: 0x700,
} as const;

/** Names of RocketMQ's system properties. */
export const propertyNames = {
  uniqueId: "UNIQ_KEY",
  keys: "KEYS",
  tag: "TAGS",
  /** Messages with the same value are delivered in order. */
  messageGroup: "__SHARDINGKEY",
  /** Of a gRPC producer: its host, and the W3C trace context of the send. */
  bornHost: "__BORNHOST",
  traceContext: "TRACE_CONTEXT",
  delayLevel: "DELAY",
  deliverAtMs: "TIMER_DELIVER_MS",
  delayS: "TIMER_DELAY_SEC",
  delayMs: "TIMER_DELAY_MS",
  transaction: "TRAN_MSG",
  producerGroup: "PGROUP",
  checkAfterS: "CHECK_IMMUNITY_TIME_IN_SECONDS",
  /** On a retried message: its original topic and id. */
  retryTopic: "RETRY_TOPIC",
  originId: "ORIGIN_MESSAGE_ID",
  /** Not RocketMQ's: on a dead letter, its `Failure` as JSON. */
  failure: "QUORUMLOG_FAILURE",
  /**
   * On a message that waits in a RocketMQ system topic: its destination and, for timer messages, its due
   * time.
   */
  realTopic: "REAL_TOPIC",
  realQueue: "REAL_QID",
  dueAtMs: "TIMER_OUT_MS",
} as const;

const systemPropertyNames: ReadonlySet<string> = new Set([
  ...Object.values(propertyNames),
  "WAIT",
  "MSG_REGION",
  "TRACE_ON",
  "CLUSTER",
]);
/** Whether a property is one of RocketMQ's, and not the application's. */
export const isSystemProperty = (name: string): boolean => systemPropertyNames.has(name);
