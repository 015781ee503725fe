import { type KeyTable, type Restriction, restrict, words } from "../key-table.ts";

export const noRacks: string =
  "Copies are placed on different hosts, without regard to racks, zones or disk sizes. Remove this " +
  "line, and put each bookie host in its own failure domain.";
export const ownCertificate: string =
  "A server uses one certificate, also as a client. Set tlsCert, tlsKey and tlsCa to PEM files.";
const zookeeperOnly =
  "Ledger metadata is kept in ZooKeeper's protocol only. Remove this line, and set metadataServiceUri.";

/** Keys that BookKeeper's client reads too: in a write proxy's file they begin with `bkc.`. */
export const clientRestrictions: readonly Restriction[] = [
  restrict(
    "ensemblePlacementPolicy",
    [
      "org.apache.bookkeeper.client.RackawareEnsemblePlacementPolicy",
      "org.apache.bookkeeper.client.DefaultEnsemblePlacementPolicy",
    ],
    noRacks,
  ),
  restrict(
    `enforceMinNumRacksPerWriteQuorum enforceMinNumFaultDomainsForWrite enforceStrictZoneawarePlacement
      diskWeightBasedPlacementEnabled repairedPlacementPolicyNotAdheringBookieEnabled enforceDurability
      reppEnableDurabilityEnforcementInReplace`,
    ["false"],
    noRacks,
  ),
  restrict("networkTopologyScriptFileName reppRegionsToWrite reppMinimumRegionsForDurability", [], noRacks),
  restrict("reppDnsResolverClass", ["org.apache.bookkeeper.net.ScriptBasedMapping"], noRacks),
  restrict(
    "bookieAuthProviderFactoryClass clientAuthProviderFactoryClass authorizedRoles",
    ["null"],
    "Bookies have no SASL, Kerberos or plug-ins. Use TLS (tlsCert, tlsKey, tlsCa): a client's role is the OU of " +
      "its certificate.",
  ),
  restrict("clientKeyStore clientTrustStore", ["null"], ownCertificate),
  restrict(
    "nettyMaxFrameSizeBytes",
    ["5253120", "5242880"],
    "The size limit of an entry is fixed. Split larger entries, or limit their size in the writer.",
  ),
];

/** Keys of `bookie.conf` and `bk_server.conf` that a bookie does not honour. */
export const bookkeeperKeys: KeyTable = {
  product: "BookKeeper 4.17",
  restricted: [
    ...clientRestrictions,
    restrict(
      "httpServerTlsEnable",
      ["false"],
      "Beyond loopback, metrics are served with the certificate in tlsCert. Remove this line.",
    ),
    restrict("listeningInterface", [], "Set listenHost to the address of that interface instead."),
    restrict(
      "disableServerSocketBind",
      ["false"],
      "A bookie always listens on a port. Set listenHost=127.0.0.1 to serve this machine only.",
    ),
    restrict(
      "permittedStartupUsers",
      [],
      "The user is not checked. Restrict the permissions of the bookie's directories instead.",
    ),
    restrict(
      "persistBookieStatusEnabled",
      ["false"],
      "Read-only mode is not remembered across restarts. Set forceReadOnlyBookie=true.",
    ),
    restrict("ledgerManagerType", ["hierarchical", "longhierarchical", "flat"], zookeeperOnly),
    restrict(
      "ledgerManagerFactoryClass",
      [
        "org.apache.bookkeeper.meta.HierarchicalLedgerManagerFactory",
        "org.apache.bookkeeper.meta.LongHierarchicalLedgerManagerFactory",
        "org.apache.bookkeeper.meta.FlatLedgerManagerFactory",
      ],
      zookeeperOnly,
    ),
    restrict("metastoreImplClass", [], zookeeperOnly),
    restrict(
      "registrationManagerClass",
      ["org.apache.bookkeeper.discover.ZKRegistrationManager"],
      zookeeperOnly,
    ),
    restrict(
      "extraServerComponents",
      [],
      "Java components, such as the table service, cannot be loaded. Run them on Apache BookKeeper.",
    ),
    restrict("include includeoptional", [], "Other files are not read. Copy their lines into this one."),
  ],
  harmless: words(`
    addEntryQuorumTimeoutSec addEntryTimeoutSec allocatorLeakDetectionPolicy allocatorOutOfMemoryPolicy
    allocatorPoolingConcurrency allocatorPoolingPolicy allowEphemeralPorts allowLoopback
    allowMultipleDirsUnderSameDiskPartition allowShadedLedgerManagerFactoryClass allowStorageExpansion
    auditorAcquireConcurrentOpenLedgerOperationsTimeOutMSec auditorLedgerVerificationPercentage
    auditorMaxNumberOfConcurrentOpenLedgerOperations auditorPeriodicBookieCheckInterval
    auditorPeriodicPlacementPolicyCheckInterval auditorReplicasCheckInterval
    batchReadEnabled bookieAddressResolverEnabled bookieDeathWatchInterval bookieErrorThresholdPerInterval
    bookieFailureHistoryExpirationMSec bookieHealthCheckEnabled bookieHealthCheckIntervalSeconds
    bookieMaxMultipleForWeightBasedPlacement bookieQuarantineRatio bookieQuarantineTimeSeconds
    byteBufAllocatorSizeInitial byteBufAllocatorSizeMax byteBufAllocatorSizeMin
    clientConnectBookieUnavailableLogThrottling clientConnectTimeoutMillis clientKeyStorePasswordPath
    clientKeyStoreType clientReceiveBufferSize clientRole clientSendBufferSize clientSockKeepalive
    clientTcpNoDelay clientTcpUserTimeoutMillis clientTrustStorePasswordPath clientTrustStoreType
    clientWriteBufferHighWaterMark clientWriteBufferLowWaterMark closeChannelOnResponseTimeout
    codahaleStats* compactionMaxOutstandingRequests compactionRate compactionRateByBytes
    compactionRateByEntries dataIntegrityChecking dataIntegrityStampMissingCookies dbStorage_*
    defaultRocksdbConf delayEnsembleChange desiredNumZonesPerWriteQuorum digestType
    disableEnsembleChangeFeatureName diskCheckInterval dlog.*
    enableBookieAddressTracking enableBookieFailureTracking enableBusyWait enableDigestTypeAutodetection
    enableHealthCheck enableLocalTransport enableParallelRecoveryRead enableStatistics
    enableTaskExecutionStats ensemblePlacementPolicyOrderSlowBookies entryFormatterClass
    entryLocationRocksdbConf entryLogFilePreallocationEnabled entrylogMapAccessExpiryTimeInSeconds
    entryLogPerLedgerCounterLimitsMultFactor entryLogPerLedgerEnabled explicitLacInterval
    fileInfoCacheInitialCapacity fileInfoFormatVersionToWrite fileInfoMaxIdleTime
    firstSpeculativeReadLACTimeout firstSpeculativeReadTimeout flushEntrylogBytes forceAllowCompaction
    gcEntryLogMetadataCacheEnabled gcEntryLogMetadataCachePath gcInitialWaitTime
    gcOverreplicatedLedgerMaxConcurrentRequests gcOverreplicatedLedgerWaitTime getBookieInfoIntervalSeconds
    getBookieInfoRetryIntervalSeconds getBookieInfoTimeoutSecs httpServerClass httpServerEnabled
    httpServerHost httpServerKeyStorePassword httpServerKeyStorePath httpServerPort
    httpServerTrustStorePassword httpServerTrustStorePath ignoreExtraServerComponentsStartupFailures
    ignoreLocalNodeInPlacementPolicy inFlightReadEntryNumInLedgerChecker isForceGCAllowWhenNoSpace
    isThrottleByBytes journalAdaptiveGroupWrites journalAlignmentSize journalBufferedEntriesThreshold
    journalBufferedWritesThreshold journalChannelProvider journalFlushWhenQueueEmpty
    journalFormatVersionToWrite journalMaxBackups journalMaxGroupedEntriesToCommit journalMaxGroupWaitMSec
    journalMaxMemorySizeMb journalMaxSizeMB journalPageCacheFlushIntervalMSec journalPreAllocSizeMB
    journalQueueSize journalRemoveFromPageCache journalReuseFiles journalSyncData journalWriteBufferSizeKB
    journalWriteData ledgerIdFormatterClass ledgerManagerFactoryDisableClassCheck ledgerMetadataRocksdbConf
    ledgerMetadataVersion ledgerStorageClass limitStatsLogging localConsistencyCheckOnStartup
    localScrubRateLimit lockReleaseOfFailedLedgerGracePeriod logSizeLimit
    majorCompactionInterval majorCompactionMaxTimeMillis majorCompactionThreshold maxAddsInProgressLimit
    maxBatchReadSize maximumNumberOfActiveEntryLogs maxNumEnsembleChanges
    maxOperationNumbersInSingleRocksdbWriteBatch maxPendingAddRequestsPerThread
    maxPendingReadRequestsPerThread maxReadsInProgressLimit maxSpeculativeReadLACTimeout
    maxSpeculativeReadTimeout metastoreMaxEntriesPerScan minNumRacksPerWriteQuorum minNumZonesPerWriteQuorum
    minorCompactionInterval minorCompactionMaxTimeMillis minorCompactionThreshold
    minUsableSizeForEntryLogCreation minUsableSizeForHighPriorityWrites minUsableSizeForIndexFileCreation
    nettyUsePooledBuffers networkTopologyScriptNumberArgs networkTopologyStabilizePeriodSeconds
    numAddWorkerThreads numChannelsPerBookie numHighPriorityWorkerThreads numIOThreads
    numJournalCallbackThreads numLongPollWorkerThreads numOfMemtableFlushThreads numReadWorkerThreads
    numWorkerThreads openFileLimit opportunisticStriping pageLimit
    pageSize passwd pcbcTimeoutTimerNumTicks pcbcTimeoutTimerTickDurationMs preserveMdcForTaskExecution
    prometheusStats* readBufferSizeBytes readEntryTimeoutSec readOnlyModeEnabled
    readOnlyModeOnAnyDiskFullEnabled readReorderThresholdPendingRequests readTimeout
    readWorkerThreadsThrottlingEnabled recoveryBatchReadEnabled recoveryReadBatchSize
    registrationClientClass reorderReadSequenceEnabled replicationRateByBytes
    reppDisableDurabilityEnforcementFeature reppDisallowBookiePlacementInRegionFeatureName
    reppEnableValidation requestTimerNumTicks requestTimerTickDurationMs rereplicationEntryBatchSize
    rwRereplicateBackoffMs sanityCheckMetricsEnabled serverNumAcceptorThreads serverNumIOThreads
    serverSockKeepalive serverTcpLinger serverTcpNoDelay serverWriteBufferHighWaterMark
    serverWriteBufferLowWaterMark shadedLedgerManagerFactoryClassPrefix skipListArenaChunkSize
    skipListArenaMaxAllocSize skipListSizeLimit skipReplayJournalInvalidRecord sortedLedgerStorageEnabled
    speculativeReadLACTimeoutBackoffMultiplier speculativeReadTimeout
    speculativeReadTimeoutBackoffMultiplier startTLSTimeoutSecs statsExport statsHttpPort statsProviderClass
    stickyReadSEnabled storage.* storageserver.* storeSystemTimeAsLedgerCreationTime
    storeSystemTimeAsLedgerUnderreplicatedMarkTime taskExecutionWarnTimeMicros throttle
    timeoutMonitorIntervalSec timeoutTaskIntervalMillis timeoutTimerNumTicks timeoutTimerTickDurationMs
    tlsCertFilesRefreshDurationSeconds tlsEnabledCipherSuites tlsEnabledProtocols tlsHostnameVerificationEnabled
    tlsKeyStorePasswordPath
    tlsProvider tlsTrustStorePasswordPath
    underreplicatedLedgerRecoveryGracePeriod useHostNameAsBookieID
    useHostnameResolveLocalNodePlacementPolicy useShortHostName useTargetEntryLogSizeForGc
    useTransactionalCompaction useV2WireProtocol verifyMetadataOnGC waitTimeoutOnBackpressureMs
    waitTimeoutOnResponseBackpressureMs writeBufferSizeBytes zkRequestRateLimit zkRetryBackoffMaxMs
    zkRetryBackoffMaxRetries zkRetryBackoffStartMs
  `),
};
