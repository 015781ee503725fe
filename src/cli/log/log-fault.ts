import { LogError } from "../../core/base/errors.ts";
import { batchEntriesMax } from "../../prod/clients/common/append-all.ts";
import type { InputError } from "../../prod/platform/process/command-fault.ts";
import { defaultGroup } from "../../prod/platform/process/defaults.ts";
import { exitCodes } from "../../prod/platform/process/exit-codes.ts";
import { parseNodes } from "../../prod/platform/process/peer-list.ts";
import { suggestion } from "../../prod/platform/process/suggest.ts";
import { errorJson } from "../command/error-json.ts";
import { faultExitCode, faultReport } from "../command/fault.ts";
import { isStream, type LogRequest } from "./log-options.ts";
import { recoveryHint } from "./log-output.ts";

/** What failed, why, and what to do: a line each. */
export function faultText(request: LogRequest, error: LogError): string {
  return faultReport(`quorumlog log ${request.command}`, error, request.json, advice(request, error));
}

/** The same for entries that cannot be read. */
export function inputFaultText(request: LogRequest, error: InputError): string {
  const { command, json } = request;
  const fault = { code: "unreadable-input", retry: "never", message: error.message } as const;
  if (isStream(request))
    return `quorumlog log ${command}: cannot read the entries\n  ${error.message}\n${json ? errorJson(fault) : ""}`;
  return `quorumlog log append: cannot read the entry\n  ${error.message}\n  Nothing was appended. Specify the entry with --file PATH, --data TEXT, or - for standard input.\n${json ? errorJson(fault) : ""}`;
}

function causeOf({ cause }: LogError): string | undefined {
  return cause instanceof LogError ? cause.code : undefined;
}

const unknownAppend =
  "the entry may or may not be in the log. Check with `quorumlog log tail --last 20` before you append it again.";
const unknownMembers = "the change may be in progress. Check `quorumlog log members` before you try again.";
const unknownOutcomes: { readonly [command in LogRequest["command"]]?: string } = {
  transfer:
    "leadership may have moved, or may still move. Check the leader with `quorumlog log status` before you try again.",
  add: unknownMembers,
  remove: unknownMembers,
  trim: "the trim may still complete. It is safe to run the command again, with a longer --timeout.",
  "accept-loss": "the log's start may have moved. It is safe to run the command again.",
  readonly: "the node's mode may have changed. It is safe to run the command again.",
};

function advice(request: LogRequest, error: LogError): string {
  if (isStream(request))
    return error.code === "outcome-unknown"
      ? `Up to ${batchEntriesMax} more entries may or may not be in the log: check with \`quorumlog log tail --last ${batchEntriesMax}\` before you append the rest.`
      : "The appended entries remain in the log. Fix the problem, then append the rest of the input.";
  if (error.code === "outcome-unknown")
    return `The outcome is unknown: ${unknownOutcomes[request.command] ?? unknownAppend}`;
  if (faultExitCode(error) === exitCodes.unavailable && request.command === "readonly")
    return `Node ${request.node} cannot be reached: is it running, and is --peers right? Nothing was changed.`;
  if (faultExitCode(error) === exitCodes.unavailable)
    return `No node of ${request.peers} can be reached: are they running (quorumlog dev, or quorumlog start), and is --peers right?`;
  if (error.code === "internal-entry")
    return "That entry is internal to the log (a new term or a session); clients can read only client entries.";
  const named = request.command === "transfer" ? request.to : request.command === "readonly" && request.node;
  if (error.code === "unknown-node" && typeof named === "string") {
    const nodes = (parseNodes(request.peers) ?? []).map(({ node }) => node).filter((node) => node !== "");
    return nodes.length === 0
      ? "Nothing was changed. `quorumlog log status` shows the nodes."
      : `Nothing was changed.${suggestion(named, nodes)}`;
  }
  if (error.code === "not-authorised")
    return "Nothing was changed. A client's permissions come from its certificate: --tls-ca, --tls-cert, --tls-key (`quorumlog certs` creates them).";
  if (error.code === "read-only")
    return "Nothing was changed. `quorumlog log status` shows which nodes are read-only; `quorumlog log readonly --node ID off` makes one writable.";
  // Both messages already include advice.
  if (request.command === "remove" && (error.code === "no-quorum" || error.code === "unknown-node"))
    return "Nothing was changed.";
  if (error.code === "unknown-group")
    return `Is --group right? It is the nodes' dLegerGroup: \`${defaultGroup}\` unless they were started with another.`;
  const isSent = error.retry !== "never" || error.code === "cancelled";
  if ((request.command === "add" || request.command === "remove") && isSent)
    return "The change may be in progress: check `quorumlog log members` before you try again.";
  if (error.code === "index-out-of-range" && request.command === "get")
    return `The log has not reached that index yet: \`quorumlog log tail --from ${request.index} --follow\` waits for it.`;
  if (error.retry === "never") return "The same command will fail again.";
  const unchanged =
    request.command === "transfer"
      ? // A leader that aborted a transfer may already have asked the target to campaign.
        "Check the leader with `quorumlog log status`"
      : "Nothing was changed";
  if (causeOf(error) === "no-quorum")
    return `${unchanged}; use \`quorumlog log status\` to find the nodes that do not respond, restart them, and try again. ${recoveryHint}`;
  if (error.code === "timeout" && causeOf(error) === "not-leader")
    return `${unchanged}; there is no leader: \`quorumlog log status\` shows the state of each node. ${recoveryHint}`;
  if (error.code === "timeout")
    return `${unchanged}; try again, or wait longer with --timeout (it was ${request.timeoutMs}ms).`;
  return `${unchanged}; try again.`;
}
