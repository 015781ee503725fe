import { LogError } from "../../../core/base/errors.ts";
import { type AccessKeys, signedFields } from "../../../core/broker/access/signatures.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import { looseJson } from "../../../core/broker/protocol/loose-json.ts";
import {
  decodeCommand,
  encodeCommand,
  noBody,
  type RemotingCommand,
  remotingProtocol,
} from "../../../core/broker/protocol/remoting.ts";
import {
  bookieProtocol,
  decodeResponse,
  encodeRequest,
  type OutgoingRequest,
} from "../../../core/ledger/protocol/frames.ts";
import { statusReport } from "../../../core/ledger/protocol/request.ts";
import type { BookieResponse } from "../../../core/ledger/protocol/response.ts";
import { reportWord } from "../../../core/metadata/codes.ts";
import { type ClusterAccess, tlsTo } from "../../../prod/clients/common/cluster-access.ts";
import { hmac } from "../../../prod/clients/queues/hmac.ts";
import { type TlsContext, wireContextOf } from "../../../prod/platform/tls/tls-context.ts";
import {
  callGrpc,
  type Exchange,
  noReport,
  otherServer,
  sendFrame,
  sendWord,
} from "../../../prod/runtime/status/exchange.ts";
import {
  parseReport,
  reportField,
  reportPath,
  type ServerReport,
} from "../../../prod/runtime/status/report.ts";
import type { Cluster } from "../../../prod/servers/broker/admin-responses.ts";
import { canonical, type Failure, type RegisteredBroker } from "../snapshot.ts";

/** How a server is asked. Log nodes, peer ports and both kinds of proxy speak `grpc`. */
export type Protocol = "grpc" | "metadata" | "bookie" | "broker" | "name-server";

export interface Credentials {
  readonly access: ClusterAccess;
  /** For brokers with access control. */
  readonly keys: AccessKeys | undefined;
}

/** A report or a failure. */
export interface Answer {
  readonly protocol: Protocol;
  readonly address: string;
  readonly report?: ServerReport | undefined;
  readonly failure?: Failure | undefined;
  /** From a name server. */
  readonly brokers?: readonly RegisteredBroker[] | undefined;
}

type Result = Omit<Answer, "protocol" | "address">;

const decoder = new TextDecoder();
const otherProtocol: Failure = { kind: "refused", code: "other-protocol", why: "it speaks another protocol" };

/** Addresses are reused, so the report of an unexpected server counts as a failure, and leads nowhere. */
export function onlyFrom(answer: Answer, isExpected: (report: ServerReport) => boolean): Answer {
  const { protocol, address, report } = answer;
  return report === undefined || isExpected(report) ? answer : { protocol, address, failure: otherServer };
}

/** Asks servers for their reports. Within a round, each is asked once. */
export class Prober {
  readonly credentials: Credentials;
  readonly timeoutMs: number;
  private readonly context: TlsContext | undefined;
  /** The addresses that have given a report. */
  private readonly reporting = new Set<string>();
  private readonly answers = new Map<string, Promise<Answer>>();

  constructor(credentials: Credentials, timeoutMs: number) {
    const { tls } = credentials.access;
    this.credentials = credentials;
    this.timeoutMs = timeoutMs;
    this.context = tls && wireContextOf(tls);
  }

  /** With TLS, the peer port of a metadata server or broker admits only other nodes. */
  get mayAskPeerPorts(): boolean {
    return this.context === undefined;
  }

  beginRound(): void {
    this.answers.clear();
  }

  ask(protocol: Protocol, address: string): Promise<Answer> {
    const key = `${protocol} ${canonical(address)}`;
    return this.answers.getOrInsertComputed(key, () => this.askAgain(protocol, address));
  }

  async askAgain(protocol: Protocol, address: string): Promise<Answer> {
    const to = this.exchangeWith(protocol, address);
    try {
      let result = await this.request(protocol, to);
      // A server that exits during the request seems to refuse it.
      if (result.failure?.kind === "refused" && this.reporting.delete(address))
        result = await this.request(protocol, to);
      if (result.report !== undefined) this.reporting.add(address);
      return { protocol, address, ...result };
    } catch (error) {
      if (!(error instanceof LogError || error instanceof SyntaxError)) throw error;
      return { protocol, address, failure: otherProtocol };
    }
  }

  callBookie(address: string, request: OutgoingRequest): Promise<BookieResponse | Failure> {
    return callBookie(this.exchangeWith("bookie", address), request);
  }

  private exchangeWith(protocol: Protocol, address: string): Exchange {
    const hop = protocol === "metadata" ? "metadata" : protocol === "bookie" ? "bookies" : undefined;
    const isPlain = hop !== undefined && tlsTo(hop, this.credentials.access) === undefined;
    return { address, context: isPlain ? undefined : this.context, timeoutMs: this.timeoutMs };
  }

  private async request(protocol: Protocol, to: Exchange): Promise<Result> {
    switch (protocol) {
      case "grpc": {
        const response = await callGrpc(to, reportPath);
        return "kind" in response ? { failure: response } : resultOf(decoder.decode(response));
      }
      case "metadata":
        return await askMetadata(to);
      case "bookie":
        return await askBookie(to);
      case "broker": {
        const response = await this.remoting(to, requests.getBrokerRuntimeInfo);
        if ("kind" in response) return { failure: response };
        const found = looseJson<{ table?: { [name: string]: string } } | null>(decoder.decode(response.body));
        return resultOf(found?.table?.[reportField]);
      }
      case "name-server": {
        const response = await this.remoting(to, requests.getClusterInfo);
        if ("kind" in response) return { failure: response };
        return { ...resultOf(response.fields[reportField]), brokers: brokersIn(response.body) };
      }
    }
  }

  private async remoting(to: Exchange, code: number): Promise<RemotingCommand | Failure> {
    const { keys } = this.credentials;
    const request = { fields: { [reportField]: "1" }, body: noBody };
    const fields = keys === undefined ? request.fields : signedFields(hmac, keys, request);
    const frame = encodeCommand({
      code,
      opaque: 1,
      isResponse: false,
      isOneWay: false,
      fields,
      body: noBody,
    });
    const received = await sendFrame(to, remotingProtocol, frame);
    if ("kind" in received) return received;
    const response = decodeCommand(received);
    if (response.code === responseCodes.success) return response;
    if (response.code === responseCodes.unknownRequest) return otherProtocol;
    return { kind: "refused", why: response.remark ?? `it returned code ${response.code}` };
  }
}

function resultOf(json: string | undefined): Result {
  if (json === undefined) return { failure: noReport };
  const report = parseReport(json);
  return report === undefined ? { failure: otherProtocol } : { report };
}

async function askMetadata(to: Exchange): Promise<Result> {
  const response = await sendWord(to, reportWord);
  const result = "kind" in response ? { failure: response } : resultOf(decoder.decode(response));
  if (result.failure?.kind !== "refused") return result;
  // Other ZooKeeper servers close the connection on a word that they do not know.
  const summary = await sendWord(to, "srvr");
  const text = "kind" in summary ? "" : decoder.decode(summary);
  return /zookeeper/i.test(text) ? { failure: noReport } : result;
}

async function callBookie(to: Exchange, request: OutgoingRequest): Promise<BookieResponse | Failure> {
  const received = await sendFrame(to, bookieProtocol, encodeRequest({ ...request, txnId: 1n }));
  return "kind" in received ? received : decodeResponse(received);
}

async function askBookie(to: Exchange): Promise<Result> {
  const response = await callBookie(to, { type: "bookie-info", requested: statusReport });
  if ("kind" in response) return { failure: response };
  if (response.type === "bookie-info" && response.status === "EOK") return resultOf(response.report);
  const why =
    response.status === "EUA"
      ? "it requires TLS (--cluster-tls) and a certificate with a role"
      : `it responded with ${response.status}`;
  return { failure: { kind: "refused", why } };
}

function brokersIn(body: Uint8Array): readonly RegisteredBroker[] {
  const table = looseJson<Partial<Cluster> | null>(decoder.decode(body))?.brokerAddrTable ?? {};
  return Object.entries(table).flatMap(([group, brokerData]) =>
    Object.entries(brokerData?.brokerAddrs ?? {}).map(([id, address]) => ({
      group,
      address: String(address),
      isLeader: id === "0",
      node: id === "0" ? undefined : `n${Number(id) - 1}`,
    })),
  );
}
