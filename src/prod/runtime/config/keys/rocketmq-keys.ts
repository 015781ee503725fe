import { type KeyTable, type Restriction, restrict, words } from "../key-table.ts";

const noAcl2 =
  "ACL 2.0 is not supported. Set aclEnable=true on the brokers, and list the accounts in plain_acl.yml.";
const pemFiles = "TLS is configured with PEM files: set tlsCert, tlsKey and tlsCa instead.";
export const raftOnly: string =
  "Brokers replicate as a Raft group only. List the members in dLegerPeers, and set dLegerSelfId.";
const noDiskLimit =
  "Disk use does not delete messages. Set fileReservedTime, retentionBytes and diskSpaceWarningLevelRatio.";
const fixedLimits = "This limit is fixed. Remove this line, and set a lower limit in the producers.";
const product = "RocketMQ 5.3";
const javaVariables = ["JAVA_OPT", "JAVA_OPT_EXT"];

const accessRestrictions: readonly Restriction[] = [
  restrict("authenticationEnabled authorizationEnabled migrateAuthFromV1Enabled", ["false"], noAcl2),
  restrict("rocketmq.acl.plain.file", [], "Set aclFile in the configuration file instead."),
  restrict("initAuthenticationUser innerClientAuthenticationCredentials", [], noAcl2),
  restrict("useTLS tls.enable", ["false"], pemFiles),
  restrict("tls.server.mode", ["disabled", "permissive"], pemFiles),
  restrict("tls.*", [], pemFiles),
  restrict("socksProxyConfig", ["{}"], "Connections to other servers are direct. Remove this line."),
];

/** Network tuning, metrics, and details of authentication that mean nothing while it is disabled. */
const sharedHarmless = words(`
  aclCacheExpiredSecond aclCacheMaxNum aclCacheRefreshSecond authConfigPath authenticationMetadataProvider
  authenticationProvider authenticationStrategy authenticationWhitelist authorizationMetadataProvider
  authorizationProvider authorizationStrategy authorizationWhitelist channelNotActiveInterval
  clientAsyncSemaphoreValue clientCallbackExecutorThreads clientChannelMaxIdleTimeSeconds
  clientCloseSocketIfTimeout clientOnewaySemaphoreValue clientPooledByteBufAllocatorEnable
  clientSocketRcvBufSize clientSocketSndBufSize clientWorkerThreads clusterName configBlackList configName
  connectTimeoutMillis disableCallbackExecutor disableNettyWorkerGroup enableReconnectForGoAway
  enableShutdownGracefully enableTransparentRetry isScanAvailableNameSrv maxReconnectIntervalTimeSeconds
  metric* rocketmqHome serverAsyncSemaphoreValue serverCallbackExecutorThreads
  serverChannelMaxIdleTimeSeconds serverNettyWorkerGroupEnable serverOnewaySemaphoreValue
  serverPooledByteBufAllocatorEnable serverSelectorThreads serverSocketBacklog serverSocketRcvBufSize
  serverSocketSndBufSize serverWorkerThreads shutdownWaitTimeSeconds
  statefulAuthenticationCacheExpiredSecond statefulAuthenticationCacheMaxNum
  statefulAuthorizationCacheExpiredSecond statefulAuthorizationCacheMaxNum useEpollNativeSelector
  userCacheExpiredSecond userCacheMaxNum userCacheRefreshSecond writeBufferHighWaterMark
  writeBufferLowWaterMark
`);

/** Keys of `broker.conf` that a broker does not honour. */
export const rocketmqBrokerKeys: KeyTable = {
  product,
  javaVariables,
  restricted: [
    ...accessRestrictions,
    restrict("enableACL", ["false"], "This key is the proxy's. Set aclEnable instead."),
    restrict(
      "rejectPullConsumerEnable",
      ["false"],
      "Pull consumers are always served. Admit only known clients with tlsCa.",
    ),
    restrict(
      "startAcceptSendRequestTimeStamp",
      ["0"],
      "A broker accepts messages as soon as it leads. Start it at that time instead.",
    ),
    restrict("maxTopicLength", ["127"], "The length limit of a topic's name is fixed. Remove this line."),
    restrict("diskSpaceCleanForciblyRatio", ["85"], noDiskLimit),
    restrict(
      "enableControllerMode enableSlaveActingMaster enableRemoteEscape asyncLearner duplicationEnable",
      ["false"],
      raftOnly,
    ),
    restrict("controllerAddr haMasterAddress", [], raftOnly),
    restrict(
      "allAckInSyncStateSet",
      ["false"],
      "A message is acknowledged once a majority of dLegerPeers has synced it. Add members for more " +
        "copies.",
    ),
    restrict(
      "fetchNamesrvAddrByAddressServer fetchNameSrvAddrByDnsLookup",
      ["false"],
      "Name servers are not discovered. List them in namesrvAddr.",
    ),
    restrict(
      "messageStorePlugIn readOnlyCommitLogStorePaths tiered* objectStore*",
      [],
      "All messages are stored below storePathRootDir. Remove this line, and size that volume for " +
        "the retention time.",
    ),
  ],
  harmless: sharedHarmless.concat(
    words(`
      abortFile accessMessageInMemoryHotRatio accessMessageInMemoryMaxRatio accountStatsEnable
      accountStatsPrintZeroValues ackMessageThreadPoolNums ackThreadPoolQueueCapacity
      adminBrokerThreadPoolNums adminBrokerThreadPoolQueueCapacity asyncSendEnable autoDeleteUnusedStats
      autoMessageVersionOnTopicLen batchDispatchRequestThreadPoolNums batchWriteKvCqSize
      bitMapLengthConsumeQueueExt broadcastOffsetExpireMaxSecond broadcastOffsetExpireSecond
      brokerConfigPath brokerElectionPriority brokerFastFailureEnable brokerHeartbeatInterval brokerIP2
      brokerNotActiveTimeoutMillis brokerTopicEnable cgColdReadThreshold channelExpiredTimeout
      checkCRCOnRecover checkSyncStateSetPeriod cleanFileForciblyEnable cleanOfflineBrokerInterval
      cleanResourceInterval cleanRocksDBDirtyCQIntervalMin cleanSwapedMapInterval
      clientManagerThreadPoolQueueCapacity clientManageThreadPoolNums clusterTopicEnable
      coldCtrStrategyEnable coldDataFlowControlEnable coldDataScanEnable commercialBaseCount
      commercialSizePerMsg commitCommitLogLeastPages commitCommitLogThoroughInterval commitIntervalCommitLog
      commitLogForceSwapMapInterval commitLogSwapMapInterval commitLogSwapMapReserveFileNum
      compactionCqMappedFileSize compactionMappedFileSize compactionScheduleInternal compactionThreadNum
      compatibleWithOldNameSrv compressedRegister consumerFallbehindThreshold
      consumerManagerThreadPoolQueueCapacity consumerManageThreadPoolNums consumerOffsetUpdateVersionStep
      controllerHeartBeatTimeoutMills correctLogicMinOffsetForceInterval correctLogicMinOffsetSleepInterval
      dataReadAheadEnable debugLockEnable defaultMessageRequestMode defaultPopShareQueueNum
      defaultQueryMaxNum defaultTopicQueueNums delayOffsetUpdateVersionStep deleteCommitLogFilesInterval
      deleteConsumeQueueFilesInterval deleteFileBatchMax deleteWhen destroyMapedFileIntervalForcibly
      disableConsumeIfConsumerReadSlowly disappearTimeAfterStart diskFallRecorded diskMaxUsedSpaceRatio
      dispatchCqCacheNum dispatchCqThreads dispatchFromSenderThread enableAsyncReput
      enableAutoInSyncReplicas enableBatchPush enableBroadcastOffsetStore
      enableBuildConsumeQueueConcurrently enableCalcFilterBitMap enableCleanExpiredOffset enableCompaction
      enableConsumeQueueExt enabledAppendPropCRC enableDetailStat enableLmq enableMixedMessageType
      enableMultiDispatch enableNetWorkFlowControl enableNotifyAfterPopOrderLockRelease enablePopBatchAck
      enablePopBufferMerge enablePopLog enablePopMessageThreshold enableRetryTopicV2
      enableRocksDBLog enableScheduleAsyncDeliver enableScheduleMessageStats enableSingleTopicRegister
      enableSkipLongAwaitingAck enableSplitRegistration endTransactionPoolQueueCapacity
      endTransactionThreadPoolNums estimateAccumulation expectConsumerNumUseFilter
      fastFailIfNoBufferInStorePool fetchControllerAddrByDnsLookup fetchNamesrvAddrInterval
      filterDataCleanTimeSpan filterSupportRetry flushCommitLogLeastPages flushCommitLogThoroughInterval
      flushCommitLogTimed flushConsumeQueueLeastPages flushConsumeQueueThoroughInterval
      flushConsumerOffsetHistoryInterval flushConsumerOffsetInterval flushDelayOffsetInterval flushDiskType
      flushIntervalCommitLog flushIntervalConsumeQueue flushLeastPagesWhenWarmMapedFile forceRegister
      forceVerifyPropCRC forwardTimeout globalColdReadThreshold haFlowControlEnable haHousekeepingInterval
      haListenPort haMaxGapNotInSync haMaxTimeSlaveNotCatchup haSendHeartbeatInterval haTransferBatchSize
      heartbeatThreadPoolNums heartbeatThreadPoolQueueCapacity highSpeedMode initPopOffsetByCheckMsgInMem
      isBrokerContainer isInBrokerContainer isolateLogEnable litePullMessageEnable
      litePullMessageThreadPoolNums litePullThreadPoolQueueCapacity loadBalancePollNameServerInterval
      loadBalanceProcessorThreadPoolNums loadBalanceThreadPoolQueueCapacity lockInStrictMode
      logicalDiskSpaceCleanForciblyThreshold logicQueueForceSwapMapInterval logicQueueSwapMapInterval
      logicQueueSwapMapReserveFileNum longPollingEnable mapedFileSizeCommitLog mapedFileSizeConsumeQueue
      mappedFileSizeCommitLog mappedFileSizeConsumeQueue mappedFileSizeConsumeQueueExt
      mappedFileSizeTimerLog mappedFileSwapEnable mapperFileSizeBatchConsumeQueue maxAsyncPutMessageRequests
      maxBatchDeleteFilesNum maxChecksumRange maxConsumeQueueScan maxErrorRateOfBloomFilter
      maxFilterMessageSize maxHashSlotNum maxHaTransferByteInSecond maxIndexNum maxLmqConsumeQueueNum
      maxMsgsNumBatch maxOffsetMapSize maxPopPollingSize maxRecoveryCommitlogFiles maxSlaveResendLength
      maxTransferBytesOnMessageInDisk maxTransferBytesOnMessageInMemory maxTransferCountOnMessageInDisk
      maxTransferCountOnMessageInMemory memTableFlushIntervalMs messageIndexEnable messageIndexSafe
      notifyConsumerIdsChangedEnable offsetCheckInSlave osPageCacheBusyTimeOutMills
      popCkMaxBufferSize popCkOffsetMaxQueueSize popCkStayBufferTime popCkStayBufferTimeOut
      popFromRetryProbability popInflightMessageThreshold popPollingMapSize popPollingSize
      popResponseReturnActualRetryTopic preferredLeaderId processReplyMessageThreadPoolNums
      pullBatchMaxMessageCount pullMessageThreadPoolNums pullThreadPoolQueueCapacity
      putConsumeQueueDataByFileChannel putMessageFutureThreadPoolNums putMessageTimeout
      putMsgIndexHightWater putThreadPoolQueueCapacity queryMessageThreadPoolNums
      queryThreadPoolQueueCapacity readUnCommitted realTimeNotifyConsumerChange realTimePersistRocksDBConfig
      recheckReputOffsetFromCq recoverConcurrently recoverThreadPoolNums redeleteHangedFileInterval
      registerBrokerTimeoutMills registerNameServerPeriod replicasPerDiskPartition
      replyThreadPoolQueueCapacity retrieveMessageFromPopRetryTopicV1 reviveAckWaitMs reviveInterval
      reviveMaxSlow reviveQueueNum reviveScanTime rocksdbCQDoubleWriteEnable sampleCountThreshold
      sampleSteps scheduleAsyncDeliverMaxPendingLimit scheduleAsyncDeliverMaxResendNum2Blocked
      searchBcqByCacheEnable sendHeartbeatTimeoutMillis sendMessageThreadPoolNums
      sendThreadPoolQueueCapacity serverLoadBalancerEnable
      shortPollingTimeMills skipPreOnline skipWhenCKRePutReachMaxTimes slaveReadEnable slaveTimeout
      splitRegistrationSize statRocksDBCQIntervalSec storeCheckpoint storePathBrokerIdentity
      storePathConsumeQueue storePathEpochFile storePathIndex storeReplyMessageEnable storeType
      subscriptionExpiredTimeout syncBrokerMemberGroupPeriod syncBrokerMetadataPeriod
      syncControllerMetadataPeriod syncFlushTimeout syncFromLastFile syncMasterFlushOffsetWhenStartup
      timerCheckMetricsWhen timerColdDataCheckIntervalMs timerCongestNumEachSlot timerEnableCheckMetrics
      timerEnableDisruptor timerFlushIntervalMs timerGetMessageThreadNum timerInterceptDelayLevel
      timerMetricSmallThreshold timerPrecisionMs timerProgressLogIntervalMs timerPutMessageThreadNum
      timerRollWindowSlot timerSkipUnknownError timerStopDequeue timerStopEnqueue timerWarmEnable
      timerWheelEnable topicQueueLockNum
      transactionMetricFlushInterval transactionOpBatchInterval transactionOpMsgMaxSize
      transferMetadataJsonToRocksdb transferMsgByHeap transferOffsetJsonToRocksdb
      transientStorePoolEnable transientStorePoolSize travelCqFileNumWhenGetMessage
      updateNameServerAddrPeriod usePIDColdCtrStrategy useReentrantLockWhenPutMessage
      useServerSideResetOffset useStaticSubscription validateSystemTopicWhenUpdateTopic
      waitTimeMillsInAckQueue waitTimeMillsInAdminBrokerQueue waitTimeMillsInHeartbeatQueue
      waitTimeMillsInLitePullQueue waitTimeMillsInPullQueue waitTimeMillsInSendQueue
      waitTimeMillsInTransactionQueue wakeCommitWhenPutMessage wakeFlushWhenPutMessage warmMapedFileEnable
    `),
  ),
};

/** Keys that a name server does not honour. */
export const rocketmqNameServerKeys: KeyTable = {
  product,
  javaVariables,
  restricted: [
    ...accessRestrictions,
    restrict(
      "aclEnable enableACL",
      ["false"],
      "A name server has no accounts. Set aclEnable on the brokers, and admit only known clients with tlsCa.",
    ),
    restrict("enableControllerInNamesrv", ["false"], raftOnly),
    restrict(
      "enableAllTopicList enableTopicList",
      ["true"],
      "Every client may list topics. Admit only known clients with tlsCa.",
    ),
    restrict(
      "orderMessageEnable",
      ["false"],
      "Routes carry no configuration of ordered topics. Send ordered messages with a message group.",
    ),
  ],
  harmless: sharedHarmless.concat(
    words(`
      clientRequestThreadPoolNums clientRequestThreadPoolQueueCapacity clusterTest configStorePath
      controllerDLegerGroup controllerDLegerPeers controllerDLegerSelfId
      controllerRequestThreadPoolQueueCapacity controllerStorePath controllerThreadPoolNums controllerType
      defaultThreadPoolNums defaultThreadPoolQueueCapacity deleteTopicWithBrokerRegistration
      electMasterMaxRetryCount enableElectUncleanMaster isProcessReadEvent jRaft* jraftConfig
      mappedFileSize needWaitForService notifyBrokerRoleChanged notifyMinBrokerIdChanged productEnvName
      returnOrderTopicConfigToBroker scanInactiveMasterInterval scanNotActiveBrokerInterval
      supportActingMaster unRegisterBrokerQueueCapacity waitSecondsForService
    `),
  ),
};

/** Keys of `rmq-proxy.json` that the proxy does not honour. */
export const rocketmqProxyKeys: KeyTable = {
  product,
  javaVariables,
  isJson: true,
  restricted: [
    ...accessRestrictions,
    restrict("tlsTestModeEnable", ["true"], pemFiles),
    restrict("tlsKeyPath tlsCertPath tlsKeyPassword", [], pemFiles),
    restrict("proxyMode", ["cluster"], "The proxy does not contain a broker. Start one with mqbroker."),
    restrict("namesrvDomain", [], "Name servers are not discovered. List them in namesrvAddr."),
    restrict("grpcMaxInboundMessageSize", ["136314880"], fixedLimits),
    restrict("maxUserPropertySize", ["16384"], fixedLimits),
    restrict("userPropertyMaxNum", ["128"], fixedLimits),
    restrict("maxMessageGroupSize", ["64"], fixedLimits),
    restrict("maxDelayTimeMills", ["86400000", "259200000"], fixedLimits),
  ],
  harmless: sharedHarmless.concat(
    words(`
      aclCache* brokerConfigPath channelExpiredInSeconds channelExpiredTimeout consumerProcessorThreadPool*
      contextExpiredInSeconds defaultInvisibleTimeMills detectInterval detectTimeout enableBatchAck
      enableAclRpcHookForClusterMode
      enableGrpcEpoll enableMessageBodyEmptyCheck enablePrintJstack enableProxyAutoRenew
      enableRemotingLocalProxyGrpc enableTopicMessageTypeCheck grpc* heartbeatSyncer*
      invisibleTimeMillisWhenClear localProxyConnectTimeoutMs localServeAddr lockTimeoutMsInHandleGroup
      longPollingReserveTimeInMillis maxInvisibleTimeMills maxRenewRetryTimes maxTransactionRecoverySecond
      metadataThreadPool* minInvisibleTimeMillsForRecv namesrvDomainSubgroup printJstackInMillis
      printThreadPoolStatusInMillis producerProcessorThreadPool* proxyClusterName proxyName regionId
      remoting* renew* rocketMQClusterName rocketmqMQClientNum sendLatencyEnable startDetectorEnable
      subscriptionGroupConfigCache* tlsCertWatchIntervalMs topicConfigCache* topicRouteService* traceOn
      transaction* useDelayLevel useEndpointPortFromRequest userCache*
    `),
  ),
};
