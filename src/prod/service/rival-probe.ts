import type { Probed } from "../../core/restore/rival-guard.ts";
import { callGrpc, unknownHost } from "../report/exchange.ts";
import { parseReport, reportPath } from "../report/report.ts";
import type { TlsContext } from "../tls/tls-context.ts";

const reportTimeoutMs = 2_000;

/** Fetches the report of the node at a peer address. Releases before 0.5 serve it too. */
export async function probePeer(address: string, context: TlsContext | undefined): Promise<Probed> {
  const response = await callGrpc({ address, context, timeoutMs: reportTimeoutMs }, reportPath);
  if (response instanceof Uint8Array)
    return parseReport(new TextDecoder().decode(response))?.raft ?? "absent";
  return response.kind === "silent" && response !== unknownHost ? "silent" : "absent";
}
