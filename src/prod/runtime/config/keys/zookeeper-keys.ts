import { type KeyTable, restrict, words } from "../key-table.ts";

const pemFiles =
  "TLS is configured with PEM files: set tlsCert, tlsKey and tlsCa instead. They protect " +
  "secureClientPort and the connections between servers.";

/** Keys of `zoo.cfg` that a metadata server does not honour. */
export const zookeeperKeys: KeyTable = {
  product: "ZooKeeper 3.9",
  propertyPrefix: "zookeeper.",
  javaVariables: ["SERVER_JVMFLAGS", "JVMFLAGS"],
  systemProperties: ["jute.maxbuffer", "readonlymode.enabled", "reconfigEnabled"],
  restricted: [
    restrict(
      "group.* weight.* oraclePath",
      [],
      "Weights, groups and oracles are not implemented: a quorum is always a majority of the participants. " +
        "Remove this line, and make a server that should not vote an observer.",
    ),
    restrict(
      "ensembleAuthName",
      [],
      "Clients cannot ask for an ensemble by name. Give each ensemble its own CA (tlsCa).",
    ),
    restrict(
      "quorum.auth.enableSasl quorum.auth.learnerRequireSasl quorum.auth.serverRequireSasl",
      ["false"],
      "Servers authenticate each other with certificates, not with SASL or Kerberos. Set tlsCert, tlsKey and tlsCa.",
    ),
    restrict(
      "authProvider.*",
      [],
      "Name this key authProvider.1, authProvider.sasl or authProvider.x509. Plug-ins cannot be loaded.",
    ),
    restrict(
      "letAnySaslUserDoX SASLAuthenticationProvider.superPassword",
      [],
      "List each SASL user in the JAAS file (java.security.auth.login.config), and in the ACLs that apply to it.",
    ),
    restrict("sslQuorum portUnification client.portUnification", ["false"], pemFiles),
    restrict("ssl.*", [], pemFiles),
    restrict(
      "skipACL",
      ["no", "false"],
      "ACLs are always checked. For an administrator, set DigestAuthenticationProvider.superDigest.",
    ),
    restrict(
      "DigestAuthenticationProvider.enabled",
      ["true"],
      "Digest authentication cannot be disabled. Limit access with client certificates " +
        "(secureClientPort).",
    ),
    restrict(
      "DigestAuthenticationProvider.digestAlg",
      ["SHA1", "SHA-1"],
      "Digests in ACLs use SHA-1 only. Generate them again with SHA-1.",
    ),
    restrict(
      "enforceQuota",
      ["false"],
      "Quotas are not enforced. Give each tenant that needs a limit its own ensemble.",
    ),
    restrict(
      "connection_throttle_tokens",
      ["0"],
      "The rate of new connections is not limited. Limit their number with maxClientCnxns and maxCnxns.",
    ),
    restrict(
      "datadir.autocreate db.autocreate",
      ["true"],
      "The server creates its data when it finds none. Check that the volume is mounted before you " +
        "start it.",
    ),
    restrict(
      "znode.container.maxNeverUsedIntervalMs",
      ["0"],
      "A container that never had a child is kept. Use nodes with a TTL (extendedTypesEnabled=true).",
    ),
  ],
  harmless: words(`
    admin.* adminPort allowSaslFailedClients audit.enable audit.impl.class autopurge.purgeInterval
    autopurge.snapRetainCount bitHashCacheSize client.certReload clientPortListenBacklog clientTcpKeepAlive
    closeSessionTxn.enabled cnxTimeout commitLogCount commitProcessor.* connection_throttle_*
    connectToLearnerMasterLimit digest.enabled electionAlg electionPortBindRetry emulate353TTLNodes
    enableEagerACLCheck fastleader.* fips-mode flushDelay follower.* forceSnapshotSync forceSync
    forward_learner_requests_to_commit_processor_disabled fsync.warningthresholdms globalOutstandingLimit
    intBufferStartingSizeBytes IPAuthenticationProvider.usexforwardedfor jaasLoginRenew jmx.log4j.disable
    jute.maxbuffer.extrasize jvm.pause.* kerberos.* largeRequestMaxBytes largeRequestThreshold leader.*
    leaderConnectDelayDuringRetryMs leaderServes learner.* localSessionsEnabled
    localSessionsUpgradingEnabled maxBatchSize maxGetChildrenResponseCacheSize maxInProcessingDeadWatchers
    maxResponseCacheSize maxWriteQueuePollTime messageTracker.* metricsProvider.* multiAddress.* netty.*
    nio.* observer.* observerMaster.sizeLimit observerMasterPort pathStats.* preAllocSize
    quorum.auth.kerberos.servicePrincipal quorum.auth.learner.saslLoginContext
    quorum.auth.server.saslLoginContext quorum.cnxn.threads.size quorumCnxnTimeoutMs quorumListenOnAllIPs
    request_stale_connection_check request_stale_latency_check
    request_throttle_drop_stale request_throttle_max_requests request_throttle_stall_time
    request_throttler.shutdownTimeout serializeLastProcessedZxid.enabled serverCnxnFactory
    snapCount snapshot.compression.method snapshot.trust.empty snapshotSizeFactor snapSizeLimitInKb
    sslQuorumReloadCertFiles syncEnabled tcpKeepAlive throttled_op_wait_time traceFile txnLogSizeLimitInKb
    version watcherCleanIntervalInSeconds watcherCleanThreadsNum watcherCleanThreshold watchManagerName
    znode.container.checkIntervalMs znode.container.maxPerMinute
  `),
};
