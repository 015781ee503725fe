import { type KeyTable, restrict, words } from "../key-table.ts";
import { clientRestrictions, noRacks, ownCertificate } from "./bookkeeper-keys.ts";

export const noRateLimits: string =
  "Write rates are not limited. Limit them in the clients, and admit only known clients with tlsCa.";

/** Keys of `write_proxy.conf` that a write proxy does not honour. */
export const distributedlogKeys: KeyTable = {
  product: "DistributedLog",
  restricted: [
    ...clientRestrictions.map((one) => ({ ...one, keys: one.keys.map((key) => `bkc.${key}`) })),
    restrict(
      "bkc.tlsProviderFactoryClass bkc.tlsKeyStore bkc.tlsTrustStore bkc.tlsCertificatePath",
      ["null"],
      ownCertificate,
    ),
    restrict("bkc.tlsClientAuthentication bkc.tlsHostnameVerificationEnabled", ["false"], ownCertificate),
    restrict("zkAclId", [], "To protect the metadata by ACLs, set zkEnableSecurity=true and zkLoginFile."),
    restrict("bkc.zkEnableSecurity", ["false"], "Set zkEnableSecurity=true and zkLoginFile instead."),
    restrict(
      "digestPw bkc.passwd",
      [],
      "The ledgers of streams have no password. Limit access to the bookies on the network.",
    ),
    restrict("bkRowAwareEnsemblePlacement row-aware-ensemble-placement", ["false"], noRacks),
    restrict("bkEnsemblePlacementDnsResolverClass dnsResolverOverrides", [], noRacks),
    restrict(
      "bkc.zkServers bkc.zkLedgersRootPath bkc.metadataServiceUri",
      [],
      "The namespace's binding says where its ledgers are. Change it with `dlog admin bind`.",
    ),
    restrict(
      "federatedNamespaceEnabled",
      ["false"],
      "Federated namespaces are not implemented. Bind several namespaces with `dlog admin bind`.",
    ),
    restrict(
      "unpartitionedStreamName",
      ["<default>"],
      "The metadata of a stream is always below <default>. Use separate streams instead.",
    ),
    restrict(
      "firstLogsegmentSequenceNumber first-logsegment-sequence-number",
      ["1"],
      "The first log segment of a stream is always number 1. Remove this line.",
    ),
    restrict(
      "streamConfigRouterClass",
      [
        "org.apache.distributedlog.service.config.IdentityConfigRouter",
        "com.twitter.distributedlog.service.config.IdentityConfigRouter",
      ],
      "All streams of a proxy share its settings. Use a separate namespace and proxies for other " +
        "settings.",
    ),
    restrict("bpsHardWriteLimit rpsHardWriteLimit rpsHardServiceLimit", ["-1"], noRateLimits),
    restrict("server_port", ["0"], "Set the port with the variable WP_SERVICE_PORT."),
    restrict("include includeoptional", [], "Other files are not read. Copy their lines into this one."),
  ],
  harmless: words(`
    alertPositionOnTruncated bkc.* bkcNumIOThreads bkcNumWorkerThreads bkcReadTimeoutSeconds
    bkcWriteTimeoutSeconds bkcZKNumRetries bkcZKRequestRateLimit bkcZKRetryMaxBackoffMillis
    bkcZKRetryStartBackoffMillis bkcZKSessionTimeoutSeconds bpsSoftServiceLimit bpsSoftWriteLimit
    bpsStreamAcquireServiceLimit checkLogExistenceBackoffMaxMillis checkLogExistenceBackoffStartMillis
    compressionType createStreamIfNotExists dataLatencyWarnThresholdMs deserializeRecordSetOnReads
    disableRollingOnLogSegmentError dynamicConfigReloadIntervalSec eiInject* enableForceRead
    enableImmediateFlush enableLedgerAllocatorPool enablePerStreamStat enableReadAhead enableRecordCounts
    enableTaskExecutionStats encodeDCIDInVersion encodeRegionIDInVersion failFastOnStreamNotReady
    featureProviderClass federatedCheckExistenceWhenCacheMiss federatedMaxLogsPerSubnamespace
    fileFeatureProviderBaseConfigPath fileFeatureProviderOverlayConfigPath
    firstNumEntriesEachPerLastRecordScan globalOutstandingWriteLimit ignoreTruncationStatus
    isDurableWriteEnabled ledger-metadata-layout ledgerAllocatorPoolCoreSize ledgerAllocatorPoolName
    ledgerAllocatorPoolPath ledgerMetadataLayoutVersion ledgerMetadataSkipMinVersionCheck
    lockOpTimeoutSeconds lockReacquireTimeoutSeconds lockTimeoutSeconds logFlushTimeoutSeconds
    logSegmentCacheEnabled logSegmentCacheMaxSize logSegmentCacheTTLMs logSegmentNameVersion
    logSegmentRollingConcurrency logSegmentSequenceNumberValidationEnabled maxAcquiredPartitionsPerProxy
    maxCachedPartitionsPerProxy maxIdSanityCheck maxNumEntriesPerReadLastRecordScan
    maxPrefetchEntriesPerLogSegment metadataLatencyWarnThresholdMs
    minimumDelayBetweenImmediateFlushMilliSeconds numLockStateThreads numPrefetchEntriesPerLogSegment
    numReadAheadWorkerThreads numResourceReleaseThreads numWorkerThreads output-buffer-size
    outstandingWriteLimitDarkmode periodicFlushFrequencyMilliSeconds periodicKeepAliveMilliSeconds
    perWriterOutstandingWriteLimit positionGapDetectionEnabled readAheadBatchSize ReadAheadBatchSize
    ReadAheadMaxEntries readAheadMaxRecords readAheadNoSuchLedgerExceptionOnReadLACErrorThresholdMillis
    readAheadSkipBrokenEntries readAheadWaitTime ReadAheadWaitTime ReadAheadWaitTimeOnEndOfStream
    readAheadWaitTimeOnEndOfStream readerIdleErrorThresholdMillis readerIdleWarnThresholdMillis
    readLACLongPoll readLACLongPollTimeout recoverLogSegmentsInBackground rpsSoftServiceLimit
    rpsSoftWriteLimit rpsStreamAcquireServiceLimit sanityCheckDelete schedulerShutdownTimeoutMs
    server_dlsn_version server_durable_write_enabled server_enable_perstream_stat
    server_graceful_shutdown_period_ms server_latency_delay server_mode server_region_id
    server_resource_placement_refresh_interval_sec server_service_timeout_ms server_shard
    server_stream_probation_timeout_ms server_threads server_use_hostname_as_allocator_pool_name
    server_writer_close_timeout_ms serviceTimeoutMs stream_partition_converter_class
    streamProbationTimeoutMs taskExecutionWarnTimeMicros timerNumTicks timerTickDuration
    traceReadAheadDeliveryLatency traceReadAheadMetadataChanges useDaemonThread writeLockEnabled
    writerOutputBufferSize zkcNumRetryThreads zkNumRetries zkRequestRateLimit zkRetryMaxBackoffMillis
    zkRetryStartBackoffMillis
  `),
};
