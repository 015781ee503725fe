import { type Micros, mebibyte, second } from "../../../core/base/units.ts";
import { defaultStreamConfig, type StreamConfig } from "../../../core/stream/stream-ports.ts";
import { defaultWriteProxyLimits, type WriteProxyLimits } from "../../../core/stream/write-proxy.ts";
import type { ClusterAccess } from "../../clients/common/cluster-access.ts";
import type { ServerTls } from "../../platform/tls/tls-files.ts";
import { readApacheConfig } from "../../runtime/config/apache-config.ts";
import { clusterRules, readClusterAccess } from "../../runtime/config/cluster-settings.ts";
import type { Environment } from "../../runtime/config/environment.ts";
import { checkClientAuth } from "../../runtime/config/exposure.ts";
import { misspeltVariables } from "../../runtime/config/key-table.ts";
import { distributedlogKeys, noRateLimits } from "../../runtime/config/keys/distributedlog-keys.ts";
import { anyText, hostName, trueOrFalse, wholeNumber } from "../../runtime/config/rules.ts";
import { holdRules, logRules } from "../../runtime/config/service-keys.ts";
import { refuseForeignStorageKeys } from "../../runtime/config/storage-keys.ts";
import { readServerTls, servingOn, tlsRules } from "../../runtime/config/tls-settings.ts";

/**
 * The settings of a write proxy's configuration file. Its namespace, ports and shard come from the command
 * line.
 */
export interface ProxySettings {
  readonly streams: StreamConfig;
  readonly limits: WriteProxyLimits;
  readonly sweepInterval: Micros;
  readonly host: string;
  readonly tls: ServerTls | undefined;
  /** For its connections to metadata servers and bookies. */
  readonly access: ClusterAccess;
  readonly zkTimeoutMs: number;
  readonly logLevel: string;
  readonly warnings: readonly string[];
}

const { ensembleSize, writeQuorumSize, ackQuorumSize, segmentBytesMax, segmentSpan } = defaultStreamConfig;
const minute = 60 * second;

/** The default of earlier releases. */
const formerRetentionHours = 72;
/** `bpsHardServiceLimit` in DistributedLog's own sample file, where it protects the host from overload. */
const sampleRateLimit = "52428800";
/** 0 and -1 roll by size alone. */
const rollingMinutes = wholeNumber(-1, 1_000_000, segmentSpan / minute);
/** 0 and -1 keep segments forever. */
const retentionHours = wholeNumber(-1, 1_000_000, 0);

/** The DistributedLog keys that we support, plus quorumlog's own. */
const rules = {
  "ensemble-size": wholeNumber(1, 255, ensembleSize),
  "write-quorum-size": wholeNumber(1, 255, writeQuorumSize),
  "ack-quorum-size": wholeNumber(1, 255, ackQuorumSize),
  bkcEnsembleSize: wholeNumber(1, 255, ensembleSize),
  bkcWriteQuorumSize: wholeNumber(1, 255, writeQuorumSize),
  bkcAckQuorumSize: wholeNumber(1, 255, ackQuorumSize),
  maxLogSegmentBytes: wholeNumber(1, 64 * 1_024 * mebibyte, segmentBytesMax),
  logSegmentRollingMinutes: rollingMinutes,
  "rolling-interval": rollingMinutes,
  logSegmentRetentionHours: retentionHours,
  "retention-size": retentionHours,
  logSegmentRetentionBytes: wholeNumber(0, Number.MAX_SAFE_INTEGER, 0),
  expireIdleStreams: trueOrFalse(true),
  retentionCheckIntervalSeconds: wholeNumber(1, 86_400, 600),
  bpsHardServiceLimit: anyText("-1"),
  explicitTruncationByApp: trueOrFalse(false),
  zkSessionTimeoutSeconds: wholeNumber(1, 600, 10),
  idleStreamTimeoutSeconds: wholeNumber(0, 1_000_000, (defaultWriteProxyLimits.idleTimeout ?? 0) / second),
  listenHost: hostName("127.0.0.1"),
  ...tlsRules,
  ...clusterRules,
  ...logRules,
  ...holdRules,
};

/** The keys that a write proxy honours. */
export const proxyKeys: readonly string[] = Object.keys(rules);

const variables = ["WP_NAMESPACE", "WP_CONF_FILE", "WP_SERVICE_PORT", "WP_STATS_PORT", "WP_SHARD_ID"];

/** @throws LogError bad-configuration, with one line per problem. */
export function loadProxySettings(file: string, environment: Environment = process.env): ProxySettings {
  const config = readApacheConfig(file, rules, distributedlogKeys, environment);
  // A misspelt variable would leave the proxy with the default namespace, or the default file's retention.
  config.problems.push(...misspeltVariables(environment, variables, /^wp/i));
  const retentionKey = config.either("logSegmentRetentionHours", "retention-size");
  const hours = config.get(retentionKey);
  const truncatedOnly = config.get("explicitTruncationByApp");
  // Earlier releases ignored this key and kept 72 hours, and DistributedLog's sample file says 4. An upgrade must not delete data.
  if (retentionKey === "retention-size" && hours > 0 && hours < formerRetentionHours && !truncatedOnly)
    config.refuse(
      retentionKey,
      `That would delete segments that earlier releases kept for ${formerRetentionHours} hours. ` +
        `Replace it with logSegmentRetentionHours=${hours} or logSegmentRetentionHours=${formerRetentionHours}`,
    );
  const bytesMax = config.get("logSegmentRetentionBytes") || undefined;
  if (bytesMax !== undefined && truncatedOnly)
    config.refuse(
      "logSegmentRetentionBytes",
      "With explicitTruncationByApp, only truncation deletes records. Remove one of the two",
    );
  const expiresIdle = config.get("expireIdleStreams");
  const span = hours > 0 ? hours * 60 * minute : undefined;
  // A record ages only once its segment is completed, so a quiet stream must not keep one open for longer than that.
  const openSpanMax = expiresIdle && !truncatedOnly ? span : undefined;
  const sweepInterval = config.get("retentionCheckIntervalSeconds") * second;
  const minutes = config.get(config.either("logSegmentRollingMinutes", "rolling-interval"));
  const rateLimit = config.get("bpsHardServiceLimit");
  if (rateLimit === sampleRateLimit) config.warn(`bpsHardServiceLimit has no effect. ${noRateLimits}`);
  else if (rateLimit !== "-1") config.refuse("bpsHardServiceLimit", noRateLimits);
  const streams: StreamConfig = {
    ...defaultStreamConfig,
    ensembleSize: config.get(config.either("bkcEnsembleSize", "ensemble-size")),
    writeQuorumSize: config.get(config.either("bkcWriteQuorumSize", "write-quorum-size")),
    ackQuorumSize: config.get(config.either("bkcAckQuorumSize", "ack-quorum-size")),
    segmentBytesMax: config.get("maxLogSegmentBytes"),
    segmentSpan: Math.min(
      (minutes > 0 ? minutes : 1_000_000) * minute,
      openSpanMax ?? Number.POSITIVE_INFINITY,
    ),
    retention: {
      span,
      truncatedOnly,
      ...(bytesMax && { bytesMax }),
      expiresIdle,
    },
  };
  if (streams.ensembleSize < streams.writeQuorumSize || streams.writeQuorumSize < streams.ackQuorumSize)
    config.problem(
      `${file}: the ensemble size is ${streams.ensembleSize}, the write quorum ${streams.writeQuorumSize} and the ack quorum ${streams.ackQuorumSize}; ` +
        "allowed: ensemble size >= write quorum >= ack quorum",
    );
  const host = config.get("listenHost");
  const dials = config.get("clusterTls") !== "none";
  const tls = readServerTls(config, servingOn([{ key: "listenHost", host }], undefined, dials));
  checkClientAuth(config, { key: "listenHost", host }, tls);
  const access = readClusterAccess(config, tls);
  const zkTimeoutMs = config.get("zkSessionTimeoutSeconds") * 1_000;
  const logLevel = config.get("logLevel");
  const idleSeconds = config.get("idleStreamTimeoutSeconds");
  const limits = {
    ...defaultWriteProxyLimits,
    idleTimeout:
      idleSeconds > 0 ? Math.min(idleSeconds * second, openSpanMax ?? Number.POSITIVE_INFINITY) : openSpanMax,
  };
  refuseForeignStorageKeys(config, "a write proxy");
  config.check();
  return {
    streams,
    limits,
    sweepInterval,
    host,
    tls,
    access,
    zkTimeoutMs,
    logLevel,
    warnings: config.warnings,
  };
}
