import { ledgerName } from "../../../core/ledger/events.ts";
import type { LedgerCluster } from "../ledger/ledger-cluster.ts";
import type { LedgerRegistry } from "../ledger/model/ledger-registry.ts";
import { ledgerPaths } from "../ledger/rules/client-rules.ts";
import { type MetadataRule, metadataRule } from "../ledger/rules/metadata-rules.ts";
import type { NamespaceModel } from "./namespace-model.ts";
import { parseSegmentNode, segmentNodeName } from "./stream-formats.ts";

const checker = "writer-is-stopped-first";

/**
 * A stream's open ledger is deleted only after its writer was stopped: by a recovery if it is a segment, and otherwise
 * by a change of the segment counter. A stream's deletion goes ahead if the recovery fails, but truncates the segment first.
 */
export function deletionRules(
  cluster: LedgerCluster,
  registry: LedgerRegistry,
  models: NamespaceModel,
): readonly MetadataRule[] {
  return [
    metadataRule("remove", ledgerPaths, checker, ({ path }, { unreachable }) => {
      const ledgerId = cluster.ledgerAt(path);
      const metadata = registry.of(ledgerId);
      if (metadata?.state !== "OPEN" || !metadata.customMetadata.has("stream")) return undefined;
      const owner = models.ownerOf(ledgerId);
      if (owner === undefined ? models.isReservationVoid(ledgerId) : unreachable.has(path)) return undefined;
      const expected = owner
        ? `a recovery of segment ${owner.segment.node.sequence} of stream ${owner.model.name}`
        : "a recovery or a change of the segment counter";
      return {
        expected,
        actual: `the writer of ledger ${ledgerId} can continue`,
        about: ledgerName(ledgerId),
      };
    }),
    // The model does not follow a stream once its deletion has begun, so this reads the znodes.
    metadataRule("remove", ledgerPaths, "retention-is-exact", ({ path }) => {
      const ledgerId = cluster.ledgerAt(path);
      const owner = models.ownerOf(ledgerId);
      const metadata = registry.of(ledgerId);
      if (owner?.model.isDeleted !== true || metadata === undefined) return undefined;
      if (metadata.state === "CLOSED" && metadata.lastEntryId < 0) return undefined;
      const { sequence } = owner.segment.node;
      const name = (["inprogress", "logrecs"] as const)
        .map((prefix) => segmentNodeName(prefix, sequence))
        .find((name) => {
          const text = models.textAt(owner.model.name, `ledgers/${name}`);
          const node = text === undefined ? undefined : parseSegmentNode(text);
          return node?.ledgerId === ledgerId && node.truncation !== 2;
        });
      if (name === undefined) return undefined;
      return {
        expected: `the truncation of segment ${sequence} of stream ${owner.model.name}`,
        actual: `${name} is active`,
        about: ledgerName(ledgerId),
      };
    }),
  ];
}
