import { normalize, resolve } from "node:path";
import { expect } from "chai";
import { type KeyTable, words } from "#prod/runtime/config/key-table";
import { bookkeeperKeys } from "#prod/runtime/config/keys/bookkeeper-keys";
import { distributedlogKeys } from "#prod/runtime/config/keys/distributedlog-keys";
import {
  rocketmqBrokerKeys,
  rocketmqNameServerKeys,
  rocketmqProxyKeys,
} from "#prod/runtime/config/keys/rocketmq-keys";
import { zookeeperKeys } from "#prod/runtime/config/keys/zookeeper-keys";
import { serviceKeys } from "#prod/runtime/config/service-keys";
import { bookieKeys } from "#prod/servers/bookie/bookie-config";
import { brokerSettingKeys } from "#prod/servers/broker/broker-config";
import { grpcProxyKeys, nameServerKeys } from "#prod/servers/broker/port-config";
import { metadataKeys } from "#prod/servers/metadata/zookeeper-config";
import { proxyKeys } from "#prod/servers/write-proxy/proxy-config";
import { ConfigBench, refusal, type Server } from "../../support/config-bench.ts";

const hour = 3_600_000_000;

interface Expected {
  readonly honoured: readonly string[];
  readonly table: KeyTable;
  /** For each honoured key: a line, and the resulting settings or the text of its error. */
  readonly effects: { readonly [line: string]: object | string };
  /** Written down independently of the table, so that moving one of them to the harmless keys fails. */
  readonly unsafe: string;
  /** Settings of the Apache server's sample files. */
  readonly stock: string;
}

const tls = { "tlsCert=a": "tlsKey", "tlsKey=a": "tlsCert", "tlsCa=a": "tlsCert" };
const cluster = {
  "clusterTls=all": "no certificate",
  "zkLoginFile=/srv/none": "cannot read",
  "zkEnableSecurity=true": "zkLoginFile",
};
const common = { "logLevel=WARNING": { logLevel: "warn" }, "compatibleWith=3": "0.5" };
const http = { "httpPort=9100": { httpPort: 9_100 }, "httpHost=127.0.0.2": { httpHost: "127.0.0.2" } };
const timing = {
  "heartBeatTimeIntervalMs=151": "at most half of electionTimeoutMsMin",
  "electionTimeoutMsMin=500": { "timing.electionTimeoutMin": 500_000 },
  "electionTimeoutMsMax=900": { "timing.electionTimeoutMax": 900_000 },
  "hintDelayMsMax=7": { "timing.hintDelayMax": 7_000 },
  "transferTimeoutMs=70": { "timing.transferTimeout": 70_000 },
  "retransmitTimeoutMs=70": { "timing.retransmitTimeout": 70_000 },
  "reconnectDelayMsMin=70": { "timing.reconnectDelayMin": 70_000 },
  "reconnectDelayMsMax=700": { "timing.reconnectDelayMax": 700_000 },
  "helloIntervalMs=70": { "timing.helloInterval": 70_000 },
};
/** These only take effect with other keys, and are tested with those. */
const dependent = [
  "aclAdminUnrestricted",
  "allowInsecure",
  "tlsClientAuth",
  "secureClientPortAddress",
  "sasl.serverconfig",
  "enforce.auth.schemes",
  "tlsKeyStoreType",
  "tlsTrustStoreType",
];

const servers: { readonly [server in Server]: Expected } = {
  metadata: {
    honoured: metadataKeys,
    table: zookeeperKeys,
    effects: {
      ...common,
      ...http,
      ...timing,
      "dataDir=/srv/a": { dataDir: "/srv/a", dataLogDir: "/srv/a" },
      "dataLogDir=/srv/b": { dataLogDir: "/srv/b" },
      "clientPort=2190": { "listeners[0].address": "127.0.0.1:2190" },
      "clientPortAddress=127.0.0.2": { "listeners[0].address": "127.0.0.2:2181" },
      "secureClientPort=2281": "with tlsCert",
      "tickTime=100": { tickMs: 100 },
      "initLimit=3": { initLimit: 3 },
      "syncLimit=3": { syncLimit: 3 },
      "maxClientCnxns=3": { connectionsPerAddressMax: 3 },
      "maxCnxns=3": { connectionsMax: 3 },
      "minSessionTimeout=300": { sessionTimeoutMsMin: 300 },
      "maxSessionTimeout=5000": { sessionTimeoutMsMax: 5_000 },
      "server.1=127.0.0.1:2888:3888": "myid",
      "standaloneEnabled=false": "would run alone",
      "4lw.commands.whitelist=ruok": { words: new Set(["ruok", "srvr"]) },
      "dynamicConfigFile=/srv/none": "Cannot read it",
      "peerType=observer": "An observer needs server.N lines",
      "jute.maxbuffer=0x200000": { requestBytesMax: 2_097_152 },
      "reconfigEnabled=true": { "warnings.length": 1 },
      "readonlymode.enabled=true": { "warnings.length": 1 },
      "extendedTypesEnabled=TRUE": { extendedTypes: true },
      "DigestAuthenticationProvider.superDigest=a:b": { superDigest: "a:b" },
      "authProvider.1=org.apache.zookeeper.server.auth.X509AuthenticationProvider": "secureClientPort",
      "authProvider.x509=x509": "secureClientPort",
      "authProvider.sasl=sasl": "SASL needs users",
      "java.security.auth.login.config=/srv/none": "cannot read",
      "superUser=a": "SASL is not enabled",
      "superUser.1=a": "SASL is not enabled",
      "X509AuthenticationProvider.superUser=CN=a": "are not enabled",
      "sessionRequireClientSASLAuth=true": "SASL is not enabled",
      "requireClientAuthScheme=digest": { "authentication.required": ["digest"] },
      "enforce.auth.enabled=true": "Set enforce.auth.schemes",
      ...tls,
    },
    unsafe: `dynamicConfigFile=/a peerType=observer group.1=1:2:3 weight.1=2 oraclePath=/a
      sessionRequireClientSASLAuth=true zookeeper.sessionRequireClientSASLAuth=true authProvider.1=a sslQuorum=true
      requireClientAuthScheme=sasl enforce.auth.enabled=true quorum.auth.enableSasl=true ssl.keyStore.location=/a
      ssl.quorum.trustStore.location=/a enforceQuota=true jute.maxbuffer=1000 skipACL=yes db.autocreate=false`,
    stock: `tickTime=2000 initLimit=10 syncLimit=5 clientPort=2181 maxClientCnxns=0 admin.enableServer=false
      adminPort=9990 zookeeper.admin.enableServer=true snapCount=100000 electionAlg=3 leaderServes=yes skipACL=no
      globalOutstandingLimit=1000 autopurge.purgeInterval=1 standaloneEnabled=true metricsProvider.httpPort=7000`,
  },
  bookie: {
    honoured: bookieKeys,
    table: bookkeeperKeys,
    effects: {
      ...common,
      "metadataServiceUri=zk+hierarchical://a:1;b/x/y": { zkServers: "a:1,b:2181", ledgersRoot: "/x/y" },
      "zkServers=a, b:1,": { zkServers: "a:2181,b:1" },
      ...tls,
      ...cluster,
      "tlsRequired=true": "no certificate",
      "tlsClientAuthentication=true": "no certificate",
      "tlsProviderFactoryClass=org.apache.bookkeeper.tls.TLSContextFactory": "Only PEM",
      "tlsKeyStore=/a": "set tlsProviderFactoryClass",
      "tlsTrustStore=/a": "set tlsProviderFactoryClass",
      "tlsCertificatePath=/a": "set tlsProviderFactoryClass",
      "zkTimeout=500": { zkTimeoutMs: 500 },
      "zkLedgersRootPath=/x": { ledgersRoot: "/x" },
      "bookiePort=4000": { port: 4_000 },
      "bookieId=rack1-b": { id: "rack1-b" },
      "openLedgerRereplicationGracePeriod=500": { openLedgerGraceMs: 500 },
      "auditorPeriodicCheckInterval=60": { fullAuditSeconds: 60 },
      "advertisedAddress=127.0.0.2": { advertised: "127.0.0.2", host: "127.0.0.2" },
      "listenHost=127.0.0.2": { advertised: "127.0.0.1", host: "127.0.0.2" },
      "journalDirectory=/srv/a": { journalDirectory: "/srv/a" },
      "journalDirectories=/srv/b": { journalDirectory: "/srv/b" },
      "ledgerDirectories=/srv/c , /srv/d,": { ledgerDirectory: "/srv/c", extraLedgerDirectories: ["/srv/d"] },
      "indexDirectories=/srv/d": "part of the entry logs",
      "codahaleStatsHttpPort=9000": { httpPort: 9_000 },
      "gcWaitTime=500": { collectIntervalMs: 500 },
      "flushInterval=500": { checkpointIntervalMs: 500 },
      "diskUsageThreshold=.5f": { usage: { warn: 0.5, full: 0.5, lowWater: 0.5 } },
      "diskUsageLwmThreshold=0.8": { usage: { warn: 0.9, full: 0.95, lowWater: 0.8 } },
      "diskUsageWarnThreshold=7e-1": { usage: { warn: 0.7, full: 0.95, lowWater: 0.95 } },
      "localScrubInterval=0": { scrubIntervalSeconds: 0 },
      "scrubBytesPerSecond=1000000": { scrubBytesPerSecond: 1_000_000 },
      "forceReadOnlyBookie=True": { readOnly: true },
      "autoRecoveryDaemonEnabled=false": { repairs: false },
      "lostBookieRecoveryDelay=5": { lostAfterSeconds: 5 },
    },
    unsafe: `bookieAuthProviderFactoryClass=a tlsProviderFactoryClass=a tlsClientAuthentication=true clientKeyStore=/a
      authorizedRoles=a zkEnableSecurity=true listeningInterface=eth0 ensemblePlacementPolicy=a.RegionAware
      enforceMinNumRacksPerWriteQuorum=true networkTopologyScriptFileName=/a include=/a
      nettyMaxFrameSizeBytes=1000 permittedStartupUsers=a ledgerDirectories=/a,/a/ metadataServiceUri=etcd://a/b`,
    stock: `bookiePort=3181 httpServerEnabled=false httpServerPort=8080 httpServerClass=a extraServerComponents=
      zkServers=localhost:2181 zkTimeout=10000 zkEnableSecurity=false ledgerManagerType=hierarchical
      indexDirectories=/tmp/data/bk/ledgers gcInitialWaitTime=600000 readOnlyModeEnabled=true allowLoopback=true
      useHostNameAsBookieID=true statsProviderClass=a storageserver.grpc.port=4181 dlog.bkcEnsembleSize=3`,
  },
  proxy: {
    honoured: proxyKeys,
    table: distributedlogKeys,
    effects: {
      ...common,
      ...cluster,
      "ensemble-size=5": { "streams.ensembleSize": 5 },
      "write-quorum-size=2": { "streams.writeQuorumSize": 2 },
      "ack-quorum-size=3": { "streams.ackQuorumSize": 3 },
      "bkcEnsembleSize=5": { "streams.ensembleSize": 5 },
      "bkcWriteQuorumSize=2": { "streams.writeQuorumSize": 2 },
      "bkcAckQuorumSize=3": { "streams.ackQuorumSize": 3 },
      "maxLogSegmentBytes=1000": { "streams.segmentBytesMax": 1_000 },
      "logSegmentRollingMinutes=60": { "streams.segmentSpan": hour },
      "rolling-interval=180": { "streams.segmentSpan": 3 * hour },
      "logSegmentRetentionHours=5": { "streams.retention.span": 5 * hour },
      "retention-size=720": { "streams.retention.span": 720 * hour },
      "explicitTruncationByApp=true": { "streams.retention.truncatedOnly": true },
      "bpsHardServiceLimit=1000": "not limited",
      "logSegmentRetentionBytes=5": { "streams.retention.bytesMax": 5 },
      "expireIdleStreams=false": { "streams.retention.expiresIdle": false },
      "retentionCheckIntervalSeconds=3": { sweepInterval: 3_000_000 },
      "idleStreamTimeoutSeconds=3": { "limits.idleTimeout": 3_000_000 },
      "zkSessionTimeoutSeconds=3": { zkTimeoutMs: 3_000 },
      "listenHost=127.0.0.2": { host: "127.0.0.2" },
      ...tls,
    },
    unsafe: `zkAclId=a digestPw=a bkRowAwareEnsemblePlacement=true bkc.ensemblePlacementPolicy=a.RegionAware
      bkc.tlsProviderFactoryClass=a rpsHardWriteLimit=10 bpsHardWriteLimit=10 federatedNamespaceEnabled=true
      retention-size=4`,
    stock: `zkNumRetries=0 bkc.numChannelsPerBookie=1 bkc.enablePerHostStats=true ledger-metadata-layout=5
      createStreamIfNotExists=true encodeDCIDInVersion=true rolling-interval=120 server_mode=DURABLE
      bkc.ensemblePlacementPolicy=org.apache.bookkeeper.client.RackawareEnsemblePlacementPolicy
      maxLogSegmentBytes=2147483648 perWriterOutstandingWriteLimit=-1 bpsHardServiceLimit=52428800
      bpsStreamAcquireServiceLimit=47185920 maxAcquiredPartitionsPerProxy=-1 compressionType=lz4`,
  },
  broker: {
    honoured: brokerSettingKeys,
    table: rocketmqBrokerKeys,
    effects: {
      ...common,
      ...http,
      ...timing,
      "brokerClusterName=a": { cluster: "a" },
      "brokerName=a": { name: "a" },
      "brokerIP1=127.0.0.2": { host: "127.0.0.2" },
      "bindAddress=127.0.0.2": "listens on brokerIP1",
      "listenPort=4000": { port: 4_000 },
      "namesrvAddr=a:1;b;": { nameServers: ["a:1", "b:9876"] },
      "storePathRootDir=/srv/a": { directory: "/srv/a", commitLog: normalize("/srv/a/commitlog") },
      "storePathCommitLog=/srv/other": "New messages are stored in",
      "storePathDLedgerCommitLog=/srv/other": "New messages are stored in",
      "acceptImportLoss=true": { acceptsImportLoss: true },
      "brokerId=1": "only member",
      "brokerRole=SLAVE": "only member",
      "totalReplicas=3": "1 of 1 members",
      "inSyncReplicas=2": "1 of 1 members",
      "minInSyncReplicas=2": "1 of 1 members",
      "dLegerSelfId=n1": "one of dLegerPeers",
      "dLegerPeers=n0-127.0.0.1:1;": { "peers[0].address": "127.0.0.1:1" },
      "enableDLegerCommitLog=maybe": "true or false",
      "aclEnable=true": "there is no",
      "aclFile=/srv/acl.yml": "Set aclEnable=true",
      "dLegerGroup=a b": "letters",
      "retentionBytes=5000": { retentionBytes: 5_000 },
      "finishedRetentionHours=5": { retentionHours: 5 },
      "fileReservedTime=5": { retentionHours: 5, "operation.expiresUnfinished": true },
      "enablePropertyFilter=true": { "messaging.isPropertyFilterEnabled": true },
      "traceOn=false": { "messaging.isTraceOn": false },
      "traceTopicEnable=true": { "messaging.systemTopics[1]": "RMQ_SYS_TRACE_TOPIC" },
      "msgTraceTopicName=a.b": "the name of a topic",
      "regionId=eu": { "messaging.region": "eu" },
      "autoCreateSubscriptionGroup=false": { "consumers.createsGroups": false },
      "maxUnacknowledgedMessages=5": { "consumers.unacknowledgedMax": 5 },
      "messageDelayLevel=2s 1d": { "consumers.delayLevelsMs[1]": 86_400_000 },
      "timerMaxDelaySec=259200": { delayMsMax: 259_200_000 },
      "rejectTransactionMessage=true": { "messaging.rejectsTransactions": true },
      "transactionTimeOut=5": { "messaging.transactionTimeoutMs": 5 },
      "transactionCheckInterval=5": { "messaging.transactionCheckIntervalMs": 5 },
      "autoCreateTopicEnable=false": { "operation.createsTopics": false },
      "brokerPermission=4": { "operation.permission": 4 },
      "diskSpaceWarningLevelRatio=80": { diskPercentMax: 80 },
      "maxMessageSize=65536": { "messaging.bodyBytesMax": 65_536 },
      "drainSeconds=35": { drainSeconds: 35 },
      "vipChannelEnabled=false": { vipPort: undefined },
      "transactionCheckMax=5": { "messaging.transactionChecksMax": 5 },
      ...tls,
    },
    unsafe: `enableACL=true authenticationEnabled=true authorizationEnabled=true
      messageDelayLevel=400d maxMessageSize=8388608
      enableControllerMode=true haMasterAddress=a:1 tls.server.mode=enforcing brokerRole=SYNC_MASTER useTLS=true`,
    stock: `brokerClusterName=DefaultCluster brokerName=broker-a brokerId=0 deleteWhen=04 fileReservedTime=48
      brokerRole=ASYNC_MASTER flushDiskType=ASYNC_FLUSH aclEnable=false autoCreateTopicEnable=true
      enablePropertyFilter=true traceTopicEnable=true transactionCheckInterval=5000 preferredLeaderId=n0`,
  },
  nameServer: {
    honoured: nameServerKeys,
    table: rocketmqNameServerKeys,
    effects: {
      ...common,
      ...http,
      "listenPort=4000": { port: 4_000 },
      "bindAddress=127.0.0.2": { host: "127.0.0.2" },
      "kvConfigPath=/a/kv.json": { valuesFile: resolve("/a/kv.json") },
      ...tls,
    },
    unsafe: "enableControllerInNamesrv=true tls.server.mode=enforcing enableAllTopicList=false",
    stock: "listenPort=9876 configStorePath=/a serverWorkerThreads=8",
  },
  endpoint: {
    honoured: grpcProxyKeys,
    table: rocketmqProxyKeys,
    effects: {
      ...common,
      ...http,
      "listenPort=4000": { port: 4_000 },
      "aclEnable=true": "there is no",
      "aclFile=/srv/acl.yml": "Set aclEnable=true",
      "enableACL=true": "there is no",
      "maxMessageSize=65536": { bodyBytesMax: 65_536 },
      "grpcServerPort=4001": { port: 4_001 },
      "namesrvAddr=a:1;b:2": { nameServers: ["a:1", "b:2"] },
      "bindAddress=127.0.0.2": { host: "127.0.0.2" },
      ...tls,
    },
    unsafe: "authenticationEnabled=true tlsKeyPath=/a tlsTestModeEnable=false proxyMode=local",
    stock: "rocketMQClusterName=DefaultCluster",
  },
};

const keyOf = (line: string): string => line.split("=")[0] ?? "";
const example = (name: string): string => name.replace(/\*$/, "Example").replace(/\.N$/, ".1");

/** Typical typos: wrong case, a missing letter, two swapped letters, dashes. */
function misspellings(key: string): readonly string[] {
  const all = [
    key.toLowerCase(),
    key.toUpperCase(),
    key.slice(0, 2) + key.slice(3),
    key.slice(0, 2) + key.charAt(3) + key.charAt(2) + key.slice(4),
    key.replace(/[A-Z]+/g, (capitals) => `-${capitals.toLowerCase()}`),
    key.replace(/[.-]/g, "_"),
  ];
  return all.filter((one) => one !== key);
}

for (const [server, { honoured, table, effects, unsafe, stock }] of Object.entries(servers) as [
  Server,
  Expected,
][])
  describe(`each key of ${table.product}, alone in the file of a ${server} server`, function () {
    // Each test writes and loads hundreds of files, which is slow on Windows.
    this.timeout(120_000);
    let bench: ConfigBench;
    before(() => {
      bench = new ConfigBench();
    });
    after(() => bench.dispose());
    const load = (...lines: readonly string[]) => bench.load(server, ...lines);
    const restricted = table.restricted.flatMap((one) => one.keys.map((key) => ({ ...one, name: key })));

    it("has its effect when it is honoured", () => {
      const tested = Object.keys(effects).map(keyOf);
      expect(tested).to.have.members(honoured.filter((key) => !dependent.includes(key)).map(example));
      for (const [line, effect] of Object.entries(effects)) {
        if (typeof effect === "string")
          expect(
            refusal(() => load(line)),
            line,
          ).to.contain(effect);
        else expect(load(line), line).to.deep.nested.include(effect);
      }
    });

    it("is refused with its line and an alternative when it asks for what the server does not do", () => {
      for (const { name, advice } of restricted)
        expect(refusal(() => load("# a comment", `${example(name)}=other`)))
          .to.contain(example(name))
          .and.to.contain(`(${bench.file}:2)`)
          .and.to.contain(advice);
      for (const line of words(unsafe))
        expect(
          refusal(() => load(line)),
          line,
        )
          .to.contain(keyOf(line))
          .and.to.contain(`${bench.file}:1`);
    });

    it("changes nothing and is logged when it is harmless, or asks for what the server does anyway", () => {
      const usual = load();
      const lines = [
        ...table.harmless.map((name) => `${example(name)}=1`),
        ...restricted.flatMap(({ name, accepted }) =>
          ["", ...accepted].map((value) => `${example(name)}=${value.toUpperCase()}`),
        ),
      ];
      for (const line of lines)
        expect(load(line), line).to.deep.equal({
          ...usual,
          warnings: [`these keys have no effect here: ${keyOf(line)}`],
        });
    });

    it("is refused with a suggestion when it is a near miss of an honoured or refused key", () => {
      const names = [
        ...honoured.filter((key) => !serviceKeys.includes(key)),
        ...restricted.map(({ name }) => name).filter((name) => !name.endsWith("*")),
      ];
      for (const name of names)
        for (const typed of misspellings(example(name)))
          expect(
            refusal(() => load(`${typed}=other`)),
            typed,
          ).to.match(/:1\)(; did you mean \S+\?| is not supported)/);
    });

    it("is accepted with the value of the sample files, with one line for all that have no effect", () => {
      const { warnings } = load(...words(stock));
      expect(warnings.filter((one) => one.startsWith("these keys have no effect"))).to.have.length(1);
      expect(warnings.join()).to.not.contain("unknown");
    });

    it("gets a warning of its own when it is unknown", () => {
      const { warnings } = load("ourTeam=storage", "constructor=1", "__proto__=1");
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.match(
        /^ignoring unknown keys .*ourTeam \(line 1\), constructor \(line 2\), __proto__/,
      );
    });
  });
