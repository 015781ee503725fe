import { type Command, Option } from "commander";
import { isMetadataFault } from "../../core/io/metadata.ts";
import { commandAccess } from "../../prod/clients/common/command-access.ts";
import { type ProtectCounts, protectTree } from "../../prod/clients/metadata/protect-tree.ts";
import { CommandFault } from "../../prod/platform/process/command-fault.ts";
import { zkTimeoutMs } from "../../prod/platform/process/defaults.ts";
import { UsageError } from "../../prod/platform/process/usage-error.ts";
import { withMetadata } from "../../prod/servers/bookie/cluster-tools.ts";
import type { ClientRun } from "./run.ts";

export interface ProtectValues {
  readonly check?: boolean;
  readonly undo?: boolean;
}

const progressMs = 2_000;

export function withProtectOptions(command: Command): Command {
  return command
    .option("--check", "change nothing, and exit with 1 if a znode is not protected")
    .addOption(new Option("--undo", "let every client access the znodes again").conflicts("check"));
}

/** `quorumlog ledger protect` and `quorumlog namespace protect`. */
export async function protect(
  run: ClientRun,
  zkServers: string,
  root: string,
  { check, undo }: ProtectValues,
): Promise<void> {
  const user = commandAccess().login?.user;
  if (user === undefined) throw new UsageError("ACLs name the cluster's SASL user: specify --login FILE");
  const action = check ? "check" : undo ? "open" : "protect";
  let reportedAt = performance.now();
  const progress = ({ znodes }: ProtectCounts): void => {
    if (performance.now() - reportedAt < progressMs) return;
    reportedAt = performance.now();
    process.stderr.write(`${znodes} znodes so far\n`);
  };
  const work = withMetadata({ zkServers, zkTimeoutMs, timeoutMs: run.timeoutMs }, (metadata) =>
    protectTree(metadata, root, { user, action, progress, signal: run.signal }),
  );
  const counts = await run.limit("reads", work, Number.POSITIVE_INFINITY).catch((error: unknown) => {
    throw isMetadataFault(error, "no-node")
      ? new CommandFault("not-found", `there is no znode ${root}`)
      : error;
  });
  const { znodes, changed, denied, firstDenied } = counts;
  const result = { check: "are not protected", open: "were opened", protect: `were restricted to ${user}` }[
    action
  ];
  await run.print({ root, action, ...counts }, `${changed} of ${znodes} znodes in ${root} ${result}`);
  if (denied > 0)
    throw new CommandFault(
      "not-authorised",
      `${user} may not access ${denied} znodes, such as ${firstDenied}: check the certificate's role and their ACLs`,
    );
  if (check && changed > 0)
    throw new CommandFault(
      "unprotected",
      "Enable zkEnableSecurity on every server and client, and run this command without --check.",
    );
}
