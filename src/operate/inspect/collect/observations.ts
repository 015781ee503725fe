import type { GroupId } from "../../../core/base/brand.ts";
import { ByteReader, ByteWriter } from "../../../core/base/bytes.ts";
import type {
  ClientRequest,
  ClientResponse,
  NodeAddress,
  NodeStatus,
} from "../../../core/commitlog/protocol.ts";
import { encodeRequest } from "../../../core/commitlog/request-codec.ts";
import { decodeResponse } from "../../../core/commitlog/response-codec.ts";
import { zookeeperProtocol } from "../../../core/metadata/codes.ts";
import { connectRequest, connectResponse } from "../../../core/metadata/records.ts";
import {
  callGrpc,
  type Exchange,
  noReport,
  sendFrame,
  sendLogFrames,
} from "../../../prod/runtime/status/exchange.ts";
import type { ServerReport } from "../../../prod/runtime/status/report.ts";
import { type Failure, type Observation, observedRelease } from "../snapshot.ts";

/** Servers of release 0.2 give no report, so they are examined with the requests that their clients use. */

/** The version of the client protocol in which a node lists its members. */
const discoveryVersion = 5;
/** The field `code` of a RocketMQ status, with the value OK. */
const statusOk = Buffer.of(0x08, 0xa0, 0x9c, 0x01);

export function observed(observation: Observation): Failure {
  return { kind: "no-report", why: `it runs version ${observedRelease}`, observation };
}

/** A new session proves that the server commits and applies entries. Its id contains that of the server. */
export async function observeMetadata(to: Exchange, summary: string): Promise<Failure> {
  if (!summary.includes("3.8.0-quorumlog-")) return noReport;
  const w = new ByteWriter();
  // The session expires after the server's minimum timeout.
  connectRequest.put(w, {
    protocolVersion: 0,
    lastZxidSeen: 0n,
    timeOut: 1,
    sessionId: 0n,
    passwd: new Uint8Array(16),
  });
  const response = await sendFrame(to, zookeeperProtocol, w.finish());
  const sessionId = "kind" in response ? 0n : connectResponse.get(new ByteReader(response)).sessionId;
  if (sessionId === 0n) return { kind: "silent", why: "it opens no session" };
  const node = `zk${BigInt.asUintN(8, sessionId >> 56n)}`;
  return observed({ role: "metadata", node, isLeader: /^Mode: (leader|standalone)$/m.test(summary) });
}

/**
 * A log node or a peer port states its Raft state, from which a report is derived. A proxy only responds.
 * @param groups the Raft groups that are known: a peer port must be asked for its own by name.
 */
export async function observeGrpc(
  to: Exchange,
  groups: ReadonlySet<string>,
): Promise<{ readonly report?: ServerReport; readonly failure?: Failure }> {
  const [status, write, heartbeat] = await Promise.all([
    callGrpc(to, "/quorumlog.v1.Log/Status"),
    callGrpc(to, "/quorumlog.v1.Streams/Write", 0),
    callGrpc(to, "/apache.rocketmq.v2.MessagingService/Heartbeat"),
  ]);
  if (!("kind" in write)) return { failure: observed({ role: "write-proxy" }) };
  // Apache's proxy rejects a heartbeat without a client id.
  if (!("kind" in heartbeat) && Buffer.from(heartbeat).includes(statusOk))
    return { failure: observed({ role: "broker-proxy" }) };
  const logGroup = "kind" in status ? undefined : groupInStatus(status);
  for (const group of logGroup === undefined ? [...groups] : [logGroup]) {
    const [hello, response] = await askNode(to, group);
    if (hello?.type !== "server-hello" || hello.nodes === undefined || response?.type !== "status-report")
      continue;
    const role = status !== noReport ? "log" : group === "metadata" ? "metadata" : "broker";
    return { report: derivedReport(role, hello.directoryId, response.status, hello.nodes) };
  }
  return { failure: noReport };
}

/** A `StatusResponse` begins with two short strings, each after a tag and a length: the node and the group. */
function groupInStatus(message: Uint8Array): string {
  const r = new ByteReader(message);
  const next = (): Uint8Array => r.raw(r.u16() & 0xff);
  next();
  return new TextDecoder().decode(next());
}

async function askNode(to: Exchange, group: string): Promise<readonly ClientResponse[]> {
  const versions = { versionLow: discoveryVersion, versionHigh: discoveryVersion };
  const requests: readonly ClientRequest[] = [
    {
      type: "client-hello",
      requestId: 0,
      ...versions,
      group: group as GroupId,
      cluster: "",
      name: "status",
      token: "",
    },
    { type: "status", requestId: 1 },
  ];
  const frames = requests.map((request) => {
    const w = new ByteWriter();
    encodeRequest(w, request);
    return w.finish();
  });
  return (await sendLogFrames(to, frames)).map((frame) => decodeResponse(frame));
}

function derivedReport(
  role: string,
  instance: string,
  status: NodeStatus,
  nodes: readonly NodeAddress[],
): ServerReport {
  const { id, group, cluster, standing, intake, term, leader, commitIndex, voters, pid } = status;
  const reasons = [
    ...(standing === "member" ? [] : [{ code: "other", text: `group ${group} is ${standing}` }]),
    ...(leader === "" ? [{ code: "no-leader", text: `group ${group} has no leader` }] : []),
  ];
  return {
    ...{ role, version: observedRelease, machine: "", pid, instance, uptimeSeconds: 0 },
    notReady: reasons.map(({ text }) => text),
    notReadyCodes: reasons.map(({ code }) => code),
    raft: {
      ...{ node: id, group, cluster, role: status.role, standing, intake, term, leader, commitIndex, voters },
      storedIndex: commitIndex - status.lag,
      members: nodes.map((member) => ({
        ...member,
        isVoter: voters.includes(member.node),
        isObserver: false,
        clientAddresses: [],
      })),
    },
  };
}
