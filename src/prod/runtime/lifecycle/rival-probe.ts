import type { Probed } from "../../../core/restore/rival-guard.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";
import { callGrpc, unknownHost } from "../status/exchange.ts";
import { parseReport, reportPath } from "../status/report.ts";

const reportTimeoutMs = 2_000;

/** Fetches the report of the node at a peer address. Releases before 0.5 serve it too. */
export async function probePeer(address: string, context: TlsContext | undefined): Promise<Probed> {
  const response = await callGrpc({ address, context, timeoutMs: reportTimeoutMs }, reportPath);
  if (response instanceof Uint8Array)
    return parseReport(new TextDecoder().decode(response))?.raft ?? "absent";
  return response.kind === "silent" && response !== unknownHost ? "silent" : "absent";
}
